/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Drops the plaintext of TCP connections that ipsec_port_open() has encrypted. Some VPN services flush the kernel's IPsec
 * policies, and the connections would then continue unencrypted. The rules are in an nftables table that belongs to the
 * calling process, so `nft flush ruleset` leaves them alone. From Linux 6.9 on, the table also outlives that process.
 */
#ifndef SSI_PLAINTEXT_FILTER_H
#define SSI_PLAINTEXT_FILTER_H

#include <stdint.h>

/* Covers the connections with `peer` that have `port` at either end. Returns 0 or -errno. */
int plaintext_filter_add(int family, const uint8_t peer[16], uint16_t port);
/* Removes the table of a process that has exited. */
void plaintext_filter_remove(void);

#endif
