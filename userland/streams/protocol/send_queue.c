// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/protocol/send_queue.h"

#include <netinet/in.h>
#include <string.h>

/* All datagrams are one flow, because the probes that keep their order follow them. */
static size_t flow_of(const struct packet_frame *f)
{
	struct loopback_pair pair;
	const size_t at = packet_transport_offset(f->data, f->len, IPPROTO_TCP, &pair);
	uint32_t ports;

	if (!at || f->len < at + sizeof(ports))
		return 0;
	memcpy(&ports, f->data + at, sizeof(ports));
	return 1 + ports % (SEND_QUEUE_FLOWS - 1);
}

void send_queue_add(struct send_queue *q, const struct packet_frame *f)
{
	const bool is_large = f->len > SEND_QUEUE_SMALL;
	uint64_t *flow_end = is_large || q->large.len ? &q->flow_ends[flow_of(f)] : nullptr;
	const bool waits = is_large || (flow_end && *flow_end > q->large_added - q->large.len);
	struct bytes *to = waits ? &q->large : &q->small;
	const size_t most = PACKET_FRAME_MAX - PACKET_MAX + f->len;
	size_t len;

	if (to->len + most > SEND_QUEUE_ROOM)
		return;
	len = packet_frame_write(bytes_reserve(to, most), f);
	to->len += len;
	if (waits)
		*flow_end = q->large_added += len;
}
