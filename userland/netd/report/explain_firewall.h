/* SPDX-License-Identifier: GPL-2.0 */
/* Finds nftables chains on this node that may drop incoming packets. */
#ifndef SSI_EXPLAIN_FIREWALL_H
#define SSI_EXPLAIN_FIREWALL_H

#include <stdint.h>

/*
 * A prerouting or input chain that drops or rejects packets by default. The strings are valid only during
 * the callback.
 */
struct firewall_chain {
	const char *table, *name;
};

/*
 * Call `fn` for each such chain that applies to `family` (DIP_INET or DIP_INET6). Individual rules are not
 * evaluated, and iptables-legacy rules are not visible. Returns the number of chains or -errno; errors such
 * as -EOPNOTSUPP mean that the kernel lacks nf_tables.
 */
int firewall_chains(uint8_t family, void (*fn)(void *arg, const struct firewall_chain *chain), void *arg);

#endif
