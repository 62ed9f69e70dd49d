/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Resolves a localhost port as an application sees it. The port leads to an application with the same home,
 * wherever that runs, or else to a listener on the home node. The home is normally the node where the
 * application was first started. It can also be a name shared by a group of applications; then, as when the
 * home node is down, there is no node to fall back to.
 */
#ifndef SSI_NETD_HOMES_H
#define SSI_NETD_HOMES_H

#include <stdint.h>

#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/tables/records/objects.h"

struct netd;

static const struct ipaddr localhost_addresses[] = {{DIP_INET, {127, 0, 0, 1}}, {DIP_INET6, {[15] = 1}}};

struct localhost_port {
	struct ipaddr address; /* without a family, either address of localhost */
	uint8_t proto;
	uint16_t port;
};

/* The destination of a connection to a localhost port. */
struct homes_route {
	uint32_t node;		/* 0 if the connection is refused */
	bool moves;		/* the listening application is migrating */
	char app[APP_NAME_MAX]; /* "" if the destination is the home node itself */
};

struct homes_route homes_route(struct netd *n, const char *home, struct localhost_port to);

/* Return 0 or -errno. */
int homes_start(struct netd *n);
/* Reset the state after this node has left its cluster. */
void homes_leave(void);
/* Does any application run away from its home node, with this node as either its home or its current node? */
bool homes_away(struct netd *n);

#endif
