// SPDX-License-Identifier: GPL-2.0
/* Packet queues with a per-queue packet limit and a global byte limit. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/state/packet_queue.h"

#include <stdlib.h>
#include <string.h>

#define QUEUED_BYTES_MAX (64 << 20) /* maximum bytes in all queues together */

struct waiting {
	struct waiting *next;
	struct packet_frame frame; /* the packet data follows this struct */
	bool by_lo;
};

static size_t bytes;

void packet_queue_keep(struct packet_queue *q, const struct packet_frame *f, bool by_lo)
{
	struct waiting *w;

	if (q->n >= PACKET_QUEUE_MAX || bytes + f->len > QUEUED_BYTES_MAX)
		return;
	w = must(malloc(sizeof(*w) + f->len));
	*w = (struct waiting){.frame = *f, .by_lo = by_lo};
	w->frame.data = memcpy(w + 1, f->data, f->len);
	*(q->last ?: &q->first) = w;
	q->last = &w->next;
	q->n++;
	bytes += f->len;
}

void packet_queue_release(struct packet_queue *q, void (*fn)(const struct packet_frame *f, bool by_lo))
{
	struct waiting *w = q->first, *next;

	*q = (struct packet_queue){0};
	for (; w; w = next) {
		next = w->next;
		bytes -= w->frame.len;
		if (fn)
			fn(&w->frame, w->by_lo);
		free(w);
	}
}
