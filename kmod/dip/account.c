// SPDX-License-Identifier: GPL-2.0
#include <linux/netdevice.h>

#include "account.h"
#include "netlink.h"

#define TCP_FLAGS_AT 13

void dip_count_port(const struct dip_packet *p, struct dip_result r, enum dip_dir dir)
{
	const struct dip_flow *f = &p->flow;
	u32 slot = DIP_SLOT_INDEX(r.vip, f->proto == DIP_PROTO_UDP, ntohs(f->lport));
	struct dip_port_stats *stats;

	if ((r.verdict != DIP_ACCEPT && r.verdict != DIP_HOLD) ||
	    (f->proto != DIP_PROTO_TCP && f->proto != DIP_PROTO_UDP) ||
	    f->flags & (DIP_F_LATER | DIP_F_ERROR))
		return;
	stats = dip_map_lookup(p->maps, SSI_DIP_A_PORT_STATS, &slot);
	if (!stats)
		return;
	stats->packets[dir] += skb_shinfo(p->skb)->gso_segs ?: 1;
	stats->bytes[dir] += dip_frame_len(p);
}

/* Return the ID of the trace that matches this flow, or 0. */
static u32 find_trace(const struct dip_wants *wants, const struct dip_flow *f)
{
	for (const struct dip_want *w = wants->want; w < wants->want + DIP_WANTS_MAX; w++) {
		u32 on = smp_load_acquire(&w->on); /* netd writes this field last */

		if (on && w->family == f->family && w->proto == f->proto && w->lport == f->lport &&
		    (!w->rport || w->rport == f->rport) && addr_equal(&w->raddr, &f->raddr) &&
		    addr_equal(&w->laddr, &f->laddr))
			return on;
	}
	return 0;
}

static noinline void emit_trace(const struct dip_packet *p, struct dip_result r, enum dip_where where,
				u32 want)
{
	const struct tcphdr *th = dip_tcp(p);
	struct dip_trace trace = {
		.time = ktime_get_mono_fast_ns(),
		.want = want,
		.len = dip_frame_len(p),
		.ifindex = p->skb->dev->ifindex,
		.seq = th ? ntohl(th->seq) : 0,
		.rport = p->flow.rport,
		.lport = p->flow.lport,
		.node = r.node,
		.where = where,
		.verdict = r.verdict,
		.reason = r.reason,
		.tcp_flags = th ? ((const u8 *)th)[TCP_FLAGS_AT] : 0,
		.flags = p->flow.flags,
	};

	dip_netlink_trace(dev_net(p->skb->dev), &trace);
}

void dip_trace_packet(const struct dip_packet *p, struct dip_result r, enum dip_where where)
{
	u32 want = dip_is_tracing(dip_conf_of(p)) ? find_trace(p->maps->wants, &p->flow) : 0;

	if (want)
		emit_trace(p, r, where, want);
}

void dip_account(const struct dip_packet *p, struct dip_result r, enum dip_where where)
{
	enum dip_dir dir = where == DIP_WHERE_TC_OUT ? DIP_OUT : DIP_IN;

	dip_count(p->maps, dir, r.reason, r.verdict == DIP_PASS ? DIP_STATS_NO_VIP : r.vip);
	dip_count_port(p, r, dir);
	dip_trace_packet(p, r, where);
}
