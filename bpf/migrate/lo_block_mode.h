/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The directions in which an application's loopback TCP traffic is blocked during a migration. See
 * userland/lib/bpf/network/lo_block.h.
 */
#ifndef SSI_LO_BLOCK_MODE_H
#define SSI_LO_BLOCK_MODE_H

enum lo_block_mode {
	LO_BLOCK_OFF,
	LO_BLOCK_IN,   /* block incoming packets, and outgoing SYNs */
	LO_BLOCK_BOTH, /* block incoming packets, and outgoing ones except SYN-ACKs */
};

/* A socket with this mark sends no packet on any interface, in every mode. */
#define LO_BLOCK_MUTE_MARK 0xC115

#define CRIU_MARK 0xC114 /* SOCCR_MARK, on the packets that CRIU or a supervisor injects */

#endif
