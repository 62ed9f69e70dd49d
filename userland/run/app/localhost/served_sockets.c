// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/localhost/served_sockets.h"

#include <errno.h>
#include <sys/mman.h>

#include "ckpt/external/own_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/cpu_budget.h"
#include "userland/run/app/run.h"
#include "userland/run/system/loop.h"

constexpr int RETRY_MS = 20; /* until a migration has ended */

static void on_timer(struct timer *t);

static struct timer timer = {.fn = on_timer};
static int64_t earliest_ms; /* the search reads every fd */

static void schedule(int64_t delay_ms)
{
	int64_t pause_ms = earliest_ms - loop_now_ms();

	loop_timer(&timer, (int)(pause_ms > delay_ms ? pause_ms : delay_ms));
}

static size_t count_pids(const pid_t *pids)
{
	size_t n = 0;

	while (pids[n])
		n++;
	return n;
}

/* The sessions of `netctl enter` share the application's sockets. */
static pid_t *list_pids(void)
{
	_free_ pid_t *sessions = app_ns_list_session_pids(&run.ns);
	pid_t *all = app_ns_list_pids(&run.ns);
	const size_t n = count_pids(all), more = count_pids(sessions) + 1;

	all = must(reallocarray(all, n + more, sizeof(*all)));
	memcpy(all + n, sessions, more * sizeof(*all));
	return all;
}

void served_sockets_send(void)
{
	_close_ int file = memfd_create("sockets", MFD_CLOEXEC);
	json_t *list = app_unix_sockets_list_served(list_pids, run.ns.init);

	if (list && json_dumpfd(list, file, JSON_COMPACT) == 0 && lseek(file, 0, SEEK_SET) == 0)
		streams_ask(STREAMS_SERVES, run.opts.name, 0, &file, 1, nullptr);
	json_decref(list);
}

static void on_timer(struct timer *t)
{
	const int64_t began = cpu_budget_begin();
	int err = run_is_live() ? streams_ask(STREAMS_SERVES, run.opts.name, 0, nullptr, 0, nullptr)
				: -EAGAIN;

	if (err == -EAGAIN)
		schedule(RETRY_MS);
	if (err)
		return;
	served_sockets_send();
	earliest_ms = cpu_budget_charge(earliest_ms, loop_now_ms(), began);
}

void served_sockets_report(void)
{
	schedule(0);
}

void served_sockets_stop(void)
{
	loop_timer(&timer, -1);
}
