/* SPDX-License-Identifier: GPL-2.0 */
/* Packet counters and trace events of the netfilter data path. */
#ifndef DIP_ACCOUNT_H
#define DIP_ACCOUNT_H

#include "packet.h"

static __always_inline bool dip_is_tracing(const struct dip_conf *c)
{
	return unlikely(READ_ONCE(c->vip_pick) & DIP_PICK_TRACE);
}

/* Count the packet by reason and by port, and emit a trace event if its flow is traced. */
void dip_account(const struct dip_packet *p, struct dip_result r, enum dip_where where);
/* Update the port's counters. Only TCP and UDP packets that are accepted, queued or sent are counted. */
void dip_count_port(const struct dip_packet *p, struct dip_result r, enum dip_dir dir);
void dip_trace_packet(const struct dip_packet *p, struct dip_result r, enum dip_where where);

#endif
