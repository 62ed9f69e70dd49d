/* SPDX-License-Identifier: GPL-2.0 */
/*
 * If two nodes miss each other, only a third host can show whose switch port has failed. While tests fail,
 * each node therefore resolves its gateways and some hosts of its neighbour table, such as recent clients.
 */
#ifndef SSI_REACH_OUTSIDE_H
#define SSI_REACH_OUTSIDE_H

#include "userland/netd/datapath/serve/serve_rules.h"
#include "userland/netd/system/net/ipaddr.h"

struct datapath;
struct vip;

#define OUTSIDE_HOSTS 8

struct reach_outside {
	int fd;		    /* -1 while no host is being asked */
	size_t n, gateways; /* the gateways come first */
	struct ipaddr hosts[OUTSIDE_HOSTS];
	unsigned int unanswered, without_gateway; /* consecutive trials */
};

/* Evaluates the replies to the previous call, and sends the next requests. */
enum serve_outside reach_outside_ask(struct reach_outside *o, struct datapath *dp, const struct vip *v);
void reach_outside_end(struct reach_outside *o);

#endif
