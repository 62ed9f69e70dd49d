// SPDX-License-Identifier: GPL-2.0
/* Polls the socket event ring buffer from the event loop. Overflows are detected through a counter. */
#include "sockevents.h"

#include <bpf/libbpf.h>
#include <errno.h>
#include <stdlib.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/system/bpf/dip_bpf.h"

#define LOST_MS 1000

struct sockevents {
	struct ring_buffer *ring;
	struct dip_bpf *bpf;
	const struct sockevents_ops *ops;
	void *arg;
	uint64_t lost; /* overflow counter at the last check */
	bool closing;
	uv_poll_t poll;
	struct beat look;
};

static int on_sample(void *ctx, void *data, size_t size)
{
	struct sockevents *h = ctx;

	if (size >= sizeof(struct dip_event) && !h->closing)
		h->ops->event(h->arg, data);
	return 0;
}

static uint64_t lost_count(struct sockevents *h)
{
	struct dip_stats s;

	return dip_bpf_read_vip_stats(h->bpf, DIP_STATS_NO_VIP, &s) ? h->lost : s.events_lost;
}

static void check_overflow(void *arg)
{
	struct sockevents *h = arg;
	uint64_t lost = lost_count(h);

	if (lost == h->lost)
		return;
	h->lost = lost;
	h->ops->lost(h->arg);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct sockevents *h = poll->data;

	ring_buffer__consume(h->ring);
	if (h->closing)
		return;
	h->ops->burst_done(h->arg);
}

int sockevents_open(struct sockevents **out, uv_loop_t *loop, struct dip_bpf *bpf,
		    const struct sockevents_ops *ops, void *arg)
{
	struct sockevents *h = must(calloc(1, sizeof(*h)));
	int err;

	h->bpf = bpf;
	h->ops = ops;
	h->arg = arg;
	h->ring = ring_buffer__new(dip_bpf_event_ringbuf_fd(bpf), on_sample, h, nullptr);
	if (!h->ring) {
		err = -errno;
		free(h);
		return err;
	}
	err = uv_poll_init(loop, &h->poll, ring_buffer__epoll_fd(h->ring));
	if (err) {
		ring_buffer__free(h->ring);
		free(h);
		return err;
	}
	h->poll.data = h;
	h->lost = lost_count(h);
	uv_poll_start(&h->poll, UV_READABLE, on_readable);
	h->look = (struct beat){.every_ms = LOST_MS, .due = check_overflow, .arg = h};
	beat_start(&h->look);
	*out = h;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct sockevents *h = handle->data;

	ring_buffer__free(h->ring);
	free(h);
}

void sockevents_close(struct sockevents *h)
{
	if (!h)
		return;
	h->closing = true;
	beat_stop(&h->look);
	uv_close((uv_handle_t *)&h->poll, on_closed);
}
