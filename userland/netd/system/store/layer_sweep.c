// SPDX-License-Identifier: GPL-2.0
#include "layer_sweep.h"

#include "userland/lib/image/layers.h"

/* Only one sweep runs at a time, because the same threads write the Raft log. */
static enum { IDLE, RUNS, RUNS_AGAIN } state;

static void work(uv_work_t *w)
{
	image_scratch_sweep();
}

static void on_done(uv_work_t *w, int status)
{
	bool again = state == RUNS_AGAIN && status == 0;

	state = IDLE;
	if (again)
		layer_sweep(w->loop);
}

void layer_sweep(uv_loop_t *loop)
{
	static uv_work_t request;

	if (state != IDLE)
		state = RUNS_AGAIN;
	else if (uv_queue_work(loop, &request, work, on_done) == 0)
		state = RUNS;
}
