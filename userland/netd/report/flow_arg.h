/* SPDX-License-Identifier: GPL-2.0 */
/* Parses the flow argument of a command: a client, and a port on a VIP. Runs on the event loop thread. */
#ifndef SSI_FLOW_ARG_H
#define SSI_FLOW_ARG_H

#include <jansson.h>
#include <stdint.h>

#include "userland/netd/system/net/ipaddr.h"
#include "userland/lib/proto/messages/report.h"

struct ctl_request;
struct datapath;

struct flow_arg {
	struct ipaddr client, vip;  /* same address family */
	uint16_t client_port, port; /* host byte order; a client_port of 0 matches any */
	uint8_t proto;		    /* IPPROTO_TCP, IPPROTO_UDP */
};

/*
 * Parse the arguments of a command or of the corresponding peer request. Returns NULL on success. Otherwise
 * returns the name of the invalid part and leaves *out partly filled.
 */
const char *flow_arg_parse(json_t *args, struct flow_arg *out);
/* Returns the flow as a message, without any other fields that the client sent. */
json_t *flow_arg_json(const struct flow_arg *q);
/*
 * Parse the arguments of a command and check that the address is a VIP. On error, fails `ctl` and returns
 * false.
 */
bool flow_arg_take(struct datapath *dp, struct ctl_request *ctl, json_t *args, const char *usage,
		   struct flow_arg *out);

#endif
