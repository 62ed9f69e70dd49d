/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The routing rules of the VIPs. A VIP is in table `local`, but only packets that arrive on its interface
 * have been steered. All others, from local programs, containers or a second interface, must be routed to
 * that interface. Each address family with a VIP has these rules:
 *
 *   0:  not to COVER lookup local      replaces the kernel's first rule
 *   P:  to VIP iif DEV lookup local    for each VIP and each of its interfaces
 *   P:  fwmark MARK iif lo lookup 7947 selects the source of applications (source_route.h)
 *   P:  fwmark CHOICE iif lo lookup T  the same for `--source VIP`; for each VIP, if there are several
 *   P:  to VIP lookup 7946             for each VIP
 *   P:  to VIP unreachable             for each VIP, in case the previous rule or its route is deleted
 *   P:  to COVER lookup local          unless COVER is the only VIP
 *
 * COVER is the longest prefix that contains all VIPs. The first rule must be a single one: the kernel puts
 * a rule that is added without a preference directly before the second rule. P is the highest preference
 * that precedes all rules of other software, so their order and their defaults do not change.
 *
 * While another program's rule follows the first one at preference 0, the first rule is not replaced. COVER
 * then stays as it is, even without VIPs.
 *
 * If other software has moved the rule for `local`, as Cilium does, it stays where it is.
 *
 * The functions return 0 or -errno. Event loop thread only.
 */
#ifndef SSI_VIP_RULES_H
#define SSI_VIP_RULES_H

#include <stddef.h>

#include "userland/netd/system/net/rtnl.h"

#define VIP_RULES_MAX (DIP_VIPS_MAX * 9)

/* A VIP with several interfaces has consecutive entries. */
struct vip_rule {
	struct ipaddr addr;
	char dev[IFNAMSIZ];
	int slot; /* in the BPF tables */
};

/*
 * Installs the rules for at most VIP_RULES_MAX entries and removes all others of netd. Packets are routed
 * correctly at every step. Returns -EADDRINUSE if another program's rule at preference 0 would get ahead of
 * table `local`.
 */
int vip_rules_set(struct rtnl *r, const struct vip_rule *vips, size_t n);
/* Moves the installed rules ahead of those that other software has added since. */
int vip_rules_keep_first(struct rtnl *r);

#endif
