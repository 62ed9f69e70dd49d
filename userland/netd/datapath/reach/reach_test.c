// SPDX-License-Identifier: GPL-2.0
/*
 * While this node watches its interface, the tester sends two more frames: a probe to this node's own
 * address, and a resolution request. Which of the three arrive shows the cause of a failure. If only the
 * request does, the network filters the probe's IP protocol, which says nothing about clients.
 */
#include "reach_test.h"

#include <unistd.h>

#include <ssi/dip_reasons.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/director/director_tunnel.h"
#include "userland/lib/kernel/net/tcx.h"
#include "userland/netd/datapath/director/director_hooks.h"
#include "userland/netd/system/net/mac.h"
#include "userland/netd/system/vip/vips_frame.h"

#define FILTERED_MS 30000 /* how long missed probes are ignored on a network that filters them */
#define RESOLVERS   3	  /* all nodes answer for the shared MAC, so only the first few test that */

/* A dip module stays loaded while DIP_ABI is unchanged, and may count a probe as any other unknown protocol. */
static uint64_t count_probes(const struct datapath *dp, const struct vip *v)
{
	struct dip_stats stats;
	const __u64 *in = stats.reason[DIP_IN];

	dip_bpf_read_vip_stats(dp->bpf, v->slot, &stats);
	return in[DIP_R_PROBE] + in[DIP_R_PROTO_HOME] + in[DIP_R_PROTO_NOT_HOME] + in[DIP_R_FORWARD_AGAIN] +
	       in[DIP_R_LEASE_EXPIRED];
}

__attribute__((format(printf, 2, 3))) static struct fault_entry fault(enum serve_fault cause, const char *fmt,
								      ...)
{
	struct fault_entry f = {.fault = cause};
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(f.text, sizeof(f.text), fmt, ap);
	va_end(ap);
	return f;
}

static bool is_tunnelled(const struct reach_test *t, const struct vip *v)
{
	return director_tunnel_reaches(v, &t->link);
}

static const uint8_t *mac_for_clients(const struct vip *v)
{
	return v->flags & DIP_VIP_FRONT ? v->link.mac : v->value.mac;
}

/* A network with takeover hooks may filter all three frames, unless a probe has ever arrived. */
static bool is_filtered(const struct reach_test *t, unsigned int seen)
{
	return seen == TAP_RESOLVE || (!seen && t->tap >= 0 && !t->probes && director_hooks_exist());
}

static struct fault_entry explain_missed_probe(const struct reach_test *t, const struct vip *v,
					       unsigned int seen, const char *from)
{
	char name[TCX_NAME_SIZE], mac[MAC_TEXT];

	if (seen & TAP_PROBE && tcx_ahead(v->link.index, false, name))
		return fault(FAULT_TC_ORDER,
			     "the BPF program %s takes the packets on %s before the data path", name,
			     v->link.name);
	if (seen & TAP_PROBE)
		return fault(FAULT_NOT_STEERED, "packets arrive on %s, but the data path does not see them",
			     v->link.name);
	if (is_tunnelled(t, v))
		return fault(FAULT_TUNNEL, "packets from %s do not arrive through the tunnel", from);
	if (seen & TAP_CONTROL)
		return fault(FAULT_SWITCH, "the network does not deliver packets for it with the MAC %s",
			     mac_text(mac_for_clients(v), mac));
	return fault(FAULT_SEGMENT, "no frame from %s arrives on %s", from, v->link.name);
}

/* With a director, a reply from elsewhere alone is that of a proxy, as in virtual networks. */
static struct fault_entry check_resolution(const struct vip *v, bool resolved, const char *other,
					   const char *from)
{
	int ignore;

	if (other && (resolved || !(v->flags & DIP_VIP_FRONT)))
		return fault(FAULT_CONFLICT, "%.17s %sanswers ARP for it", other, resolved ? "also " : "");
	if (resolved || other)
		return (struct fault_entry){};
	ignore = vips_host_read_arp_ignore_sysctl(v);
	if (ignore > 2 || (ignore == 2 && v->outside))
		return fault(FAULT_RESOLUTION, "ARP requests get no answer, because arp_ignore is %d",
			     ignore);
	return fault(FAULT_RESOLUTION, "%s from %s get no answer",
		     v->key.family == DIP_INET ? "ARP requests" : "neighbour solicitations", from);
}

static struct fault_entry evaluate(struct reach_test *t, struct datapath *dp, const struct vip *v,
				   const struct ipaddr *client, const struct vip_reach_reply *reply)
{
	const char *from = datapath_node_name(dp, t->node);
	struct ipaddr addr = vip_ip_address(v);
	unsigned int seen = t->tap >= 0 ? vips_frame_tap_read(t->tap, &addr, t->link.mac) : 0;
	uint64_t now = uv_now(dp->netd->loop);
	bool missed = count_probes(dp, v) == t->probes;

	/* The probes that other nodes send to the shared MAC are counted too. */
	if (t->tap >= 0 && !(v->flags & DIP_VIP_FRONT) && !(seen & ~TAP_PROBE) && !missed)
		return explain_missed_probe(t, v, 0, from);
	if (missed && !is_tunnelled(t, v) && is_filtered(t, seen))
		t->filtered_until_ms = now + FILTERED_MS;
	else if (missed && (t->tap >= 0 || now >= t->filtered_until_ms))
		return explain_missed_probe(t, v, seen, from);
	if (!is_tunnelled(t, v) && !rtnl_route_is_local(dp->rtnl, client, &addr, v->link.index))
		return fault(FAULT_ROUTING, "the kernel's routing does not accept its packets on %s",
			     v->link.name);
	if (!t->resolves)
		return (struct fault_entry){};
	return check_resolution(v, reply->resolved, reply->other, from);
}

bool reach_test_end(struct reach_test *t, struct datapath *dp, const struct vip *v, json_t *answer,
		    struct fault_entry *result)
{
	const struct vip_reach_reply reply = DECODE(vip_reach_reply, answer);
	struct ipaddr client;

	if (!answer || reply.unsent)
		*result = (struct fault_entry){.fault = FAULT_PEER};
	else if (reply.from && ipaddr_parse(reply.from, &client))
		*result = evaluate(t, dp, v, &client, &reply);
	else
		return false;
	return true;
}

/* Takeover hooks mean that the network does not find the director by address resolution. */
static bool must_resolve(const struct reach_test *t, struct datapath *dp, const struct vip *v, size_t rank)
{
	if (is_tunnelled(t, v))
		return false;
	if (!(v->flags & DIP_VIP_FRONT))
		return rank < RESOLVERS;
	return director_entry_get(dp, v).node == datapath_own_node_number(dp) && !director_hooks_exist();
}

json_t *reach_test_begin(struct reach_test *t, struct datapath *dp, const struct vip *v, uint32_t node,
			 size_t rank, bool doubt)
{
	struct ipaddr addr = vip_ip_address(v);
	char mac[MAC_TEXT];

	t->node = node;
	link_entry_get(dp, v, node, &t->link);
	t->resolves = must_resolve(t, dp, v, rank);
	t->probes = count_probes(dp, v);
	if (t->tap >= 0) /* discard earlier frames */
		vips_frame_tap_read(t->tap, &addr, t->link.mac);
	return ENCODE(vip_reach_request, .index = v->value.index, .since_ms = v->value.since_ms,
		      .mac = mac_text(mac_for_clients(v), mac), .resolve = t->resolves || t->tap >= 0,
		      .control = t->tap >= 0 ? ipaddr_text(&v->own) : nullptr, .doubt = doubt);
}

void reach_test_watch(struct reach_test *t, const struct vip *v, bool on)
{
	if (on && t->tap < 0)
		t->tap = vips_frame_tap(v->link.index);
	if (on || t->tap < 0)
		return;
	close(t->tap);
	t->tap = -1;
}
