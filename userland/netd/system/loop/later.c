// SPDX-License-Identifier: GPL-2.0
#include "later.h"

#include "userland/lib/util/cleanup.h"

struct later {
	uv_timer_t timer; /* first, so that the handle's address is that of the allocation */
	later_fn *fn;
};

static void on_closed(uv_handle_t *timer)
{
	free(timer);
}

static void on_due(uv_timer_t *timer)
{
	uv_close((uv_handle_t *)timer, on_closed);
	((struct later *)timer)->fn(timer->data);
}

struct later *deferred_call_schedule(uv_loop_t *loop, uint64_t ms, later_fn *fn, void *arg)
{
	struct later *l = must(malloc(sizeof(*l)));

	uv_timer_init(loop, &l->timer);
	l->timer.data = arg;
	l->fn = fn;
	uv_timer_start(&l->timer, on_due, ms, 0);
	uv_unref((uv_handle_t *)&l->timer);
	return l;
}

void deferred_call_cancel(struct later **l)
{
	if (*l)
		uv_close((uv_handle_t *)take_ptr(*l), on_closed);
}
