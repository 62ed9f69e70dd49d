// SPDX-License-Identifier: GPL-2.0
/* Parses the flow argument of `explain` and `trace`. */
#include "flow_arg.h"

#include <netinet/in.h>
#include <string.h>

#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/vips/vips.h"

const char *flow_arg_parse(json_t *args, struct flow_arg *out)
{
	const struct flow_arguments given = DECODE(flow_arguments, args);
	const char *proto = given.proto ?: "tcp";

	*out = (struct flow_arg){
		.client_port = (uint16_t)given.client_port.value,
		.port = (uint16_t)given.port,
		.proto = strcmp(proto, "udp") ? IPPROTO_TCP : IPPROTO_UDP,
	};
	return !ipaddr_parse(given.client ?: "", &out->client) ? "the client's address"
	       : !ipaddr_parse(given.vip ?: "", &out->vip)     ? "the VIP"
	       : out->client.family != out->vip.family	      ? "a flow that mixes IPv4 and IPv6 addresses"
	       : !out->port				      ? "a port"
	       : strcmp(proto, "tcp") && strcmp(proto, "udp") ? "the protocol"
							      : nullptr;
}

json_t *flow_arg_json(const struct flow_arg *q)
{
	return ENCODE(flow_arguments, .client = ipaddr_text(&q->client),
		      .client_port = {true, q->client_port}, .vip = ipaddr_text(&q->vip), .port = q->port,
		      .proto = q->proto == IPPROTO_UDP ? "udp" : "tcp");
}

bool flow_arg_take(struct datapath *dp, struct ctl_request *ctl, json_t *args, const char *usage,
		   struct flow_arg *out)
{
	const char *what = flow_arg_parse(args, out);

	if (what)
		ctl_fail(ctl, CTL_USAGE, usage, "cannot parse %s", what);
	else if (!vips_find_by_address(dp, &out->vip))
		ctl_fail(ctl, CTL_FAILED, "`netctl vips` lists the VIPs", "%s is not a VIP",
			 ipaddr_text(&out->vip));
	else
		return true;
	return false;
}
