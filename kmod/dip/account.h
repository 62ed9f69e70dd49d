/* SPDX-License-Identifier: GPL-2.0 */
/* What became of a packet is counted, and told where its flow is watched. */
#ifndef DIP_ACCOUNT_H
#define DIP_ACCOUNT_H

#include "packet.h"

static __always_inline bool dip_is_watching(const struct dip_conf *c)
{
	return unlikely(READ_ONCE(c->vip_pick) & DIP_PICK_TRACE);
}

/* By its reason, by its port, and told. */
void dip_account(const struct dip_packet *p, struct dip_result r, enum dip_where where);
/* What reaches a socket, now or out of the queue, and what that answers; else nothing. */
void dip_count_port(const struct dip_packet *p, struct dip_result r, enum dip_dir dir);
void dip_tell(const struct dip_packet *p, struct dip_result r, enum dip_where where);

#endif
