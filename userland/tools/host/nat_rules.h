/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the nftables rules, including those of iptables-nft, that change the destination of a VIP's incoming
 * connections or the source of its outgoing ones. Steering precedes NAT, so such a connection does not follow its application.
 */
#ifndef SSI_NAT_RULES_H
#define SSI_NAT_RULES_H

#include <stdint.h>

struct nat_rule {
	const char *family, *table, *chain;
	const char *action; /* "REDIRECT", "DNAT", "MASQUERADE" or "SNAT" */
	uint64_t handle;
	bool is_outgoing;
};

typedef void nat_rule_fn(void *arg, const struct nat_rule *rule);
/* Calls `fn` for each rule that can match a packet to or from `vip` on the interface `dev`. Returns 0 or -errno. */
int nat_rules_for_vip(const char *vip, const char *dev, nat_rule_fn *fn, void *arg);

#endif
