/* SPDX-License-Identifier: GPL-2.0 */
/* Controls the BPF program that creates a loopback connection from an ACK with LOOPBACK_TAG_HANDSHAKE. */
#ifndef SSI_LOOPBACK_ACCEPT_H
#define SSI_LOOPBACK_ACCEPT_H

/* Loads the program if the kernel supports it. */
void loopback_accept_load(void);
/* Returns true if the program is loaded and the kernel's settings let it work. */
bool loopback_accept_works(void);
/*
 * Attaches the program to lo, or detaches it. Each change waits for an RCU grace period. The program must not
 * stay attached, because the TCP bypass is off while lo has an ingress program.
 */
void loopback_accept_attach(bool on);

#endif
