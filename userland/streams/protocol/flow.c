// SPDX-License-Identifier: GPL-2.0
/* Sequence numbers, buffers and acknowledgements of relayed connections. */
#include "userland/streams/protocol/flow.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/grow.h"
#include "userland/streams/protocol/messages.h"

/* ---- bytes ---------------------------------------------------------------------------------------- */

/* Moving the data only when more than that has been dropped keeps the cost of each byte constant. */
char *bytes_reserve(struct bytes *b, size_t len)
{
	char *start = b->data ? b->data - b->dropped : nullptr;

	if (b->dropped > b->len && b->size - b->dropped - b->len < len) {
		memcpy(start, b->data, b->len);
		b->dropped = 0;
	}
	start = grow(start, &b->size, b->dropped + b->len, len);
	b->data = start + b->dropped;
	return b->data + b->len;
}

void bytes_add(struct bytes *b, const void *data, size_t len)
{
	if (!len)
		return;
	memcpy(bytes_reserve(b, len), data, len);
	b->len += len;
}

void bytes_drop(struct bytes *b, size_t len)
{
	if (len == b->len) {
		bytes_free(b); /* most connections are idle most of the time */
		return;
	}
	b->data += len;
	b->len -= len;
	b->dropped += len;
}

void bytes_free(struct bytes *b)
{
	if (b->data)
		free(b->data - b->dropped);
	*b = (struct bytes){0};
}

/* ---- out ------------------------------------------------------------------------------------------ */

size_t flow_out_room(const struct flow_out *o)
{
	return o->end || o->closed || o->kept.len >= FLOW_WINDOW ? 0 : FLOW_WINDOW - o->kept.len;
}

void flow_out_add(struct flow_out *o, const void *data, size_t len)
{
	if (o->closed)
		o->base += len;
	else
		bytes_add(&o->kept, data, len);
}

/* The window must cover at least one whole message, because the peer cannot deliver part of one. */
static size_t window(const struct flow_out *o)
{
	size_t first = o->messages ? messages_first(o->kept.data, o->kept.len) : 0;

	return o->sends_all ? SAVED_STATE_PART_MAX : first > FLOW_WINDOW ? first : FLOW_WINDOW;
}

bool flow_out_next_start(struct flow_out *o, uint64_t *from)
{
	const bool is_due = o->has_jumped;

	*from = o->base + o->sent;
	o->has_jumped = false;
	return is_due;
}

/* After a migration, `kept` may exceed the window. The excess is sent later. */
size_t flow_out_next(struct flow_out *o, const char **data, size_t max)
{
	size_t may = window(o), most = o->kept.len < may ? o->kept.len : may;
	size_t len = most > o->sent ? most - o->sent : 0;

	len = len < max ? len : max;
	*data = len ? o->kept.data + o->sent : nullptr;
	o->sent += len;
	return len;
}

bool flow_out_ends(struct flow_out *o)
{
	if (!o->end || o->end_sent || o->closed || o->sent < o->kept.len)
		return false;
	o->end_sent = true;
	return true;
}

int flow_out_acked(struct flow_out *o, uint64_t upto)
{
	size_t len;
	bool end;

	if (o->closed || upto < o->base)
		return 0; /* stale acknowledgement, or one from an earlier endpoint */
	if (upto - o->base > o->kept.len + o->end)
		return -EPROTO;
	end = upto - o->base > o->kept.len;
	o->end_taken |= end;
	len = (size_t)(upto - o->base) - end;
	bytes_drop(&o->kept, len);
	o->base += len;
	o->has_jumped |= len > o->sent; /* an earlier copy of repeated data has arrived */
	o->sent = o->sent > len ? o->sent - len : 0;
	return 0;
}

int flow_out_resume(struct flow_out *o, uint64_t have)
{
	o->has_jumped = false;
	o->sent = 0;
	o->end_sent = false;
	if (o->closed)
		return 0;
	if (have < o->base || have - o->base > o->kept.len + o->end)
		return -EPROTO; /* the peer needs data that is not buffered */
	o->end_sent = have - o->base > o->kept.len;
	o->sent = (size_t)(have - o->base) - o->end_sent;
	return 0;
}

void flow_out_close(struct flow_out *o)
{
	o->base += o->kept.len;
	bytes_free(&o->kept);
	o->sent = 0;
	o->closed = true;
}

uint64_t flow_out_have(const struct flow_out *o)
{
	return o->base + o->kept.len;
}

bool flow_out_over(const struct flow_out *o)
{
	return o->closed || o->end_taken;
}

/* ---- in ------------------------------------------------------------------------------------------- */

uint64_t flow_in_have(const struct flow_in *i)
{
	return i->base + i->waits.len + i->end;
}

bool flow_in_resume(struct flow_in *i, uint64_t from)
{
	if (from > flow_in_have(i))
		return false;
	i->repeated = from < i->base + i->waits.len ? i->base + i->waits.len - from : 0;
	return true;
}

int flow_in_add(struct flow_in *i, const void *data, size_t len)
{
	const size_t most = i->takes_all  ? SAVED_STATE_PART_MAX
			    : i->messages ? MESSAGE_HEAD + MESSAGE_MAX
					  : FLOW_WINDOW;
	const size_t old = i->repeated < len ? (size_t)i->repeated : len;

	i->repeated -= old;
	len -= old;
	if (len && (i->end || len > most || i->waits.len > most - len))
		return -EPROTO;
	if (i->closed)
		i->base += len;
	else
		bytes_add(&i->waits, (const char *)data + old, len);
	return 0;
}

void flow_in_end(struct flow_in *i)
{
	i->end = true;
	i->end_gone |= i->closed;
}

void flow_in_delivered(struct flow_in *i, size_t len)
{
	bytes_drop(&i->waits, len);
	i->base += len;
}

bool flow_in_ends(const struct flow_in *i)
{
	return i->end && !i->end_gone && !i->waits.len;
}

void flow_in_close(struct flow_in *i)
{
	i->base += i->waits.len;
	bytes_free(&i->waits);
	i->closed = true;
	i->end_gone |= i->end;
}

bool flow_in_next_ack(struct flow_in *i, uint64_t *upto)
{
	*upto = i->read + (i->end_gone && i->read == i->base);
	if (*upto <= i->told)
		return false;
	i->told = *upto;
	return true;
}

bool flow_in_over(const struct flow_in *i)
{
	return i->closed || (i->end_gone && i->read == i->base);
}

void flow_reset_carrier(struct flow_out *o, struct flow_in *i)
{
	o->sent = 0;
	o->end_sent = false;
	i->closed_told = false;
	i->told = 0;
}
