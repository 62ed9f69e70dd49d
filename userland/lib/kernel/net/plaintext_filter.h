/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Drops the plaintext of traffic that ipsec.h has encrypted. Some VPN services flush the kernel's IPsec
 * policies, and the traffic would then continue unencrypted. The rules are in an nftables table that belongs to the
 * calling process, so `nft flush ruleset` leaves them alone. From Linux 6.9 on, the table also outlives that process.
 */
#ifndef SSI_PLAINTEXT_FILTER_H
#define SSI_PLAINTEXT_FILTER_H

#include <stdint.h>

enum plaintext_filter {
	PLAINTEXT_VOLUMES, /* TCP, in both directions */
	PLAINTEXT_TUNNEL,  /* outgoing UDP */
};

/* Sets whether the packets with `peer` that have `port` at either end are covered. Returns 0 or -errno. */
int plaintext_filter_set(enum plaintext_filter which, bool on, int family, const void *peer, uint16_t port);
/* Returns true if this process has written the table. */
bool plaintext_filter_is_owned(enum plaintext_filter which);
/* Removes the table of this process, or of one that has exited. */
void plaintext_filter_remove(enum plaintext_filter which);

#endif
