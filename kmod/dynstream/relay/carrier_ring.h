/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Ring buffer for one direction of a stream, addressed by stream offset. The caller provides locking and
 * must stay within the window.
 */
#ifndef DYNSTREAM_CARRIER_RING_H
#define DYNSTREAM_CARRIER_RING_H

#include <linux/minmax.h>
#include <linux/uio.h>
#include <ssi/carrier.h>

struct ring {
	u8 *data; /* one window in size; NULL if this direction is not relayed */
	u64 base; /* stream offset of the first byte */
	u32 len;
};

/* A byte range of the ring, in two parts if it wraps around. */
struct span {
	struct kvec part[2];
	size_t len;
};

static inline u64 ring_next(const struct ring *r)
{
	return r->base + r->len;
}

static inline u32 ring_room(const struct ring *r)
{
	return SSI_CARRIER_WINDOW - r->len;
}

static inline void ring_drop(struct ring *r, u32 len)
{
	r->base += len;
	r->len -= len;
}

static inline struct span ring_span(const struct ring *r, u64 from, size_t len)
{
	size_t at = from & (SSI_CARRIER_WINDOW - 1);
	size_t first = min_t(size_t, len, SSI_CARRIER_WINDOW - at);

	return (struct span){{{r->data + at, first}, {r->data, len - first}}, len};
}

static inline void ring_read(const struct ring *r, u64 from, void *to, size_t len)
{
	struct span s = ring_span(r, from, len);

	memcpy(to, s.part[0].iov_base, s.part[0].iov_len);
	memcpy(to + s.part[0].iov_len, s.part[1].iov_base, s.part[1].iov_len);
}

static inline void ring_add(struct ring *r, const void *data, size_t len)
{
	struct span s = ring_span(r, ring_next(r), len);

	memcpy(s.part[0].iov_base, data, s.part[0].iov_len);
	memcpy(s.part[1].iov_base, data + s.part[0].iov_len, s.part[1].iov_len);
	r->len += len;
}

#endif
