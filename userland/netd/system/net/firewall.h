/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the parts of this node's firewall that matter to connection tracking entries which netlink has created. The rules of
 * iptables-legacy cannot be read, so a loaded extension counts as a rule for all connections. Event loop thread only.
 */
#ifndef SSI_FIREWALL_H
#define SSI_FIREWALL_H

#include <linux/types.h>
#include <stdint.h>

#include "userland/lib/util/vector.h"

/* A rule that assigns a timeout policy. A field is 0 unless the rule compares it with a single value. */
struct firewall_policy {
	uint8_t proto;
	__be16 port; /* of either end */
};

struct firewall {
	VECTOR(struct firewall_policy) policies; /* the caller frees it */
	bool has_synproxy;
};

struct firewall firewall_read(void);
/* Returns true if a connection with this port at either end may get a timeout policy. */
bool firewall_has_policy_for(const struct firewall *f, uint8_t proto, __be16 port);
/* Returns true if a chain makes the kernel translate the packets of this family (DIP_INET or DIP_INET6). */
bool firewall_has_nat(uint8_t family);

#endif
