/* SPDX-License-Identifier: GPL-2.0 */
/* Host checks for `netctl explain`, run on the node that accepts the packet. */
#ifndef SSI_EXPLAIN_HOST_H
#define SSI_EXPLAIN_HOST_H

#include <jansson.h>
#include <stdint.h>

#include "userland/netd/system/net/ipaddr.h"

struct netd;
struct vip;

/*
 * Returns an array of {"what","ok","text","remedy"}, where "ok" is null if the check is inconclusive.
 * `home` means that this node is only the default responder for an unclaimed port, so no listener is
 * expected.
 */
json_t *explain_host(struct netd *n, const struct vip *v, const struct ipaddr *client, uint8_t proto,
		     uint16_t port, bool home);

#endif
