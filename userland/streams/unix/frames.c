// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/frames.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/handover.h"
#include "userland/streams/unix/pipe/flush.h"
#include "userland/streams/unix/reader.h"
#include "userland/streams/unix/route.h"

/* Bulk data waits with its endpoint, so that the small messages of other endpoints are queued behind little of it. */
constexpr size_t BULK_ROOM = 128 << 10;
constexpr size_t SMALL_ROOM = 512 << 10;
constexpr size_t SMALL = 2048;

/* ---- sending ---- */

/* Only the local carrier has both ends of a connection, and the kernel module needs one number for both directions. */
static uint64_t number_for_peer(const struct endpoint *h)
{
	return h->id | (h->by->is_local && !h->side);
}

void frames_tell(const struct endpoint *h, enum frame_kind kind, uint64_t value)
{
	carrier_put(h->by, &(struct frame){.kind = kind, .number = number_for_peer(h), .value = value});
}

static bool has_room(const struct carrier *c, size_t room)
{
	return !c->offload.drains && c->out.len < room;
}

bool frames_have_room(const struct carrier *c)
{
	return has_room(c, BULK_ROOM);
}

/* Return the number of bytes that the next frame may have. */
static size_t announce_author(struct endpoint *h)
{
	size_t len = FRAME_DATA;
	const struct user u = authors_find(&h->out.authors, h->out_author, h->out.base + h->out.sent, &len);
	const uint64_t value = (uint64_t)u.uid << 32 | u.gid;

	if (value != h->told_author && !h->pipe && !h->dgrams)
		frames_tell(h, FRAME_AUTHOR, value);
	h->told_author = value;
	return len;
}

static void put_data(struct endpoint *h)
{
	struct frame f = {.kind = FRAME_DATA_IS, .number = number_for_peer(h)};
	const size_t room = h->out.kept.len - h->out.sent > SMALL ? BULK_ROOM : SMALL_ROOM;
	uint64_t from;

	if (flow_out_next_start(&h->out, &from))
		frames_tell(h, FRAME_START, from);
	if (h->out.urgent != h->told_urgent)
		frames_tell(h, FRAME_URGENT, h->out.urgent);
	h->told_urgent = h->out.urgent;
	while (has_room(h->by, room) && (f.len = flow_out_next(&h->out, &f.data, announce_author(h))) > 0)
		carrier_put(h->by, &f);
	if (!has_room(h->by, room))
		endpoint_wait(h, &h->by->no_room);
	else if (flow_out_ends(&h->out))
		frames_tell(h, FRAME_END, 0);
}

/* Control frames ignore the buffer limit, since each endpoint has at most one of each kind pending. */
void frames_fill(struct endpoint *h)
{
	uint64_t upto;

	if (!h->sends || !endpoint_flows(h->state) || endpoint_rests(h))
		return;
	if (h->out.sent < h->out.kept.len)
		reader_look_before_reply(h);
	if (flow_in_next_ack(&h->in, &upto))
		frames_tell(h, FRAME_TAKEN, upto);
	if (h->in.closed && !h->in.closed_told)
		frames_tell(h, h->was_reset && endpoint_is_connection(h) ? FRAME_RESET : FRAME_CLOSED, 0);
	else if (h->has_shut && !h->shut_told)
		frames_tell(h, FRAME_SHUT, 0);
	h->in.closed_told = h->in.closed;
	h->shut_told = h->has_shut;
	put_data(h);
	if (h->owes_pause && !h->job) {
		frames_tell(h, FRAME_QUIESCED, endpoint_can_peek(h) ? h->consumed : flow_out_have(&h->out));
		h->owes_pause = false;
	}
}

/* ---- receiving ---- */

static int take_data(struct endpoint *h, const struct frame *f)
{
	if (!h->receives) /* it was sent to an earlier endpoint */
		return 0;
	if (f->kind == FRAME_DATA_IS)
		return flow_in_add(&h->in, f->data, f->len);
	flow_in_end(&h->in);
	return 0;
}

static void take_quiesce(struct endpoint *h)
{
	if (h->named) {
		flush_deliver(h);
		return;
	}
	h->is_paused = h->owes_pause = true;
	h->consumes = false;
}

/* An endpoint that is being dumped takes frames too, because its application may resume here. */
static int take_endpoint_frame(struct endpoint *h, const struct frame *f)
{
	if (f->kind == FRAME_DATA_IS || f->kind == FRAME_END || f->kind == FRAME_CLOSED ||
	    f->kind == FRAME_RESET || (f->kind == FRAME_TAKEN && flow_out_have(&h->out)))
		free(take_ptr(h->caller)); /* the server has accepted the connection */
	switch (f->kind) {
	case FRAME_START:
		h->receives = flow_in_resume(&h->in, f->value);
		return 0;
	case FRAME_DATA_IS:
	case FRAME_END:
		return take_data(h, f);
	case FRAME_TAKEN:
		return handover_is_placeholder(h, f->value) ? 0 : flow_out_acked(&h->out, f->value);
	case FRAME_CLOSED:
	case FRAME_RESET:
		h->must_close_out = true;
		h->resets |= f->kind == FRAME_RESET;
		return 0;
	case FRAME_SHUT: /* for both programs, this equals a shutdown of the writing side */
		endpoint_shut(h, SHUT_RD);
		return 0;
	case FRAME_AUTHOR:
		authors_change(&h->in.authors, &h->in_author, h->in.base + h->in.waits.len,
			       (struct user){(uint32_t)(f->value >> 32), (uint32_t)f->value});
		return 0;
	case FRAME_URGENT:
		h->in.urgent = f->value;
		return 0;
	case FRAME_CONSUME:
		h->consumes = h->receives && !h->asked_pause && !h->is_paused;
		return 0;
	case FRAME_QUIESCE:
		take_quiesce(h);
		return 0;
	case FRAME_QUIESCED:
		h->peer_paused = true;
		h->must_read = f->value;
		return 0;
	default:
		return 0; /* a later release may have more kinds */
	}
}

static struct endpoint *find_bound(const struct carrier *c, uint64_t number)
{
	for (int side = 0; side < 2; side++) {
		struct endpoint *h = endpoint_find(number, side);

		if (h && h->by == c && (!c->is_local || side == (int)(number & 1)))
			return h;
	}
	return nullptr;
}

int frames_take(struct carrier *c, const struct frame *f)
{
	struct endpoint *h;

	switch (f->kind) {
	case FRAME_HELLO:
	case FRAME_CALL:
	case FRAME_MOVED:
	case FRAME_RECALL:
	case FRAME_UNKNOWN:
	case FRAME_GONE:
		return route_take(c, f);
	default:
		break;
	}
	h = find_bound(c, f->number);
	if (!h)
		return 0;
	if (h->offload.state == OFFLOAD_ATTACHED)
		offload_take_back(h);
	endpoint_due(h);
	if (take_endpoint_frame(h, f) < 0) /* the other connections are not affected */
		route_abort(h);
	return 0;
}
