// SPDX-License-Identifier: GPL-2.0
/*
 * Garbage collection of the file store. Files for a migration or restore are stored before their program
 * runs. Therefore nothing is removed while an application is arriving, and a file is kept for a while after
 * it was last requested.
 */
#include "program_sweep.h"

#include <stdlib.h>

#include "userland/netd/migration/migration_int.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/netd/system/store/file_store.h"
#include "userland/netd/system/store/layer_sweep.h"

#define SWEEP_INTERVAL_MS (5 * 60 * 1000)
#define IDLE_S		  (10 * 60)

struct sweep {
	uv_timer_t timer;
	uv_work_t work;
	struct netd *netd;
	bool runs;
};

static void sweep_work(uv_work_t *work)
{
	file_store_sweep(NETD_FILES_DIR, IDLE_S);
}

static void swept(uv_work_t *work, int status)
{
	struct sweep *s = work->data;

	s->runs = false;
}

static void sweep_due(uv_timer_t *t)
{
	struct sweep *s = t->data;

	layer_sweep(t->loop);
	if (s->runs || !s->netd->moves || s->netd->moves->targets || s->netd->moves->takes ||
	    app_any_is_being_restored())
		return;
	s->runs = uv_queue_work(s->netd->loop, &s->work, sweep_work, swept) == 0;
}

void program_sweep_start(struct netd *n)
{
	static struct sweep s; /* lives as long as netd */

	layer_sweep(n->loop);
	s.netd = n;
	s.timer.data = s.work.data = &s;
	uv_timer_init(n->loop, &s.timer);
	uv_timer_start(&s.timer, sweep_due, SWEEP_INTERVAL_MS, SWEEP_INTERVAL_MS);
	uv_unref((uv_handle_t *)&s.timer);
}
