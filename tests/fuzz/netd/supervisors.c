// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz netd's handling of a supervisor's hello, replies and events, delivered in pieces. The source file is
 * #included to reach its static symbols.
 */
#include "userland/netd/apps/supervisor/supervisors.c"

#include "tests/fuzz/fuzz.h"

static int n_completed; /* completed calls; each must complete once, unless netd stops */

static void on_hello(void *arg, struct supervisor *k)
{
	fuzz_check(*supervisor_state_name(supervisor_get_lifecycle_state(k)));
	fuzz_check(supervisors_find_by_app_name(arg, supervisor_get_app_name(k)) == k);
}

static void on_event(void *arg, struct supervisor *k, enum supervisor_event what, json_t *event)
{
	fuzz_check(json_is_object(supervisor_get_status_json(k)));
	fuzz_check(*event_names[what] || what == SUPERVISOR_EVENT_UNKNOWN);
}

static void on_gone(void *arg, struct supervisor *k)
{
	fuzz_check(!supervisors_find_by_app_name(arg, supervisor_get_app_name(k)));
}

static void on_done(void *arg, int status, json_t *ok, json_t *error)
{
	fuzz_check(!status == (ok || error));
	n_completed++;
}

static void on_unheard(void *arg, const char *name)
{
	fuzz_check(!arg && !name); /* no search for a supervisor is pending */
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct supervisor_event_callbacks events = {on_hello, on_event, on_gone, on_unheard};
	struct supervisors *ks = calloc(1, sizeof(*ks));
	struct fuzz_stream s;
	struct netd netd = {};
	uv_loop_t loop;
	bool gone;

	if (fuzz_open(&s, data, size, 1) < 0)
		return 0;
	uv_loop_init(&loop);
	netd.loop = &loop;
	ks->netd = &netd;
	ks->events = &events;
	ks->arg = ks;
	ks->stopping = true; /* do not search for another supervisor with this name */
	uv_fs_event_init(&loop, &ks->dir);
	ks->dir.data = ks;
	n_completed = 0;
	supervisor_add(ks, "app", s.fd);
	for (int i = 0; i < 3; i++)
		supervisor_send_request(LIST_FIRST(&ks->list), json_object(), -1, 100000, on_done, NULL);
	while (!LIST_EMPTY(&ks->list) && fuzz_next(&s)) {
		uv_run(&loop, UV_RUN_NOWAIT);
		fuzz_drain(&s);
	}
	gone = LIST_EMPTY(&ks->list);
	supervisors_close_all_connections(ks); /* pending calls are dropped without a callback */
	fuzz_check(gone ? n_completed == 3 : n_completed <= 3);
	fuzz_close(&s);
	uv_run(&loop, UV_RUN_DEFAULT);
	fuzz_check(uv_loop_close(&loop) == 0);
	return 0;
}
