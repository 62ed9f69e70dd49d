// SPDX-License-Identifier: GPL-2.0
/*
 * Watchdog for a hung CRIU. If CRIU is stopped, or waits forever for a lock or a disk, the application
 * stays frozen too. The watchdog sends SIGCONT first and SIGKILL later. The application then resumes,
 * because CRIU's parasite code exits when its connection to CRIU closes, as after a dump.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/processes.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/migrate/migrate_int.h"

#define POLL_MS 250
#define WAKE_MS 1000 /* SIGCONT is sent this long before SIGKILL */

static struct {
	unsigned int limit_ms; /* 0: the watchdog is off */
	bool gives_up;	       /* the operation is being aborted */
	unsigned int idle_ms;
	unsigned long long worked; /* CRIU's CPU time in clock ticks */
	char verdict[160];	   /* why the watchdog has killed CRIU, or "" */
} stuck;

/* Returns CRIU's CPU time, which increases as long as CRIU makes progress. */
static unsigned long long cpu_ticks(pid_t criu)
{
	struct procfs_stat stat = procfs_stat(criu);

	return criu ? stat.user_ticks + stat.system_ticks : 0;
}

/* The kernel function tells a hung disk from a lock or from a thread that does not stop. */
static void kill_criu(pid_t criu)
{
	_procfs_ struct procfs wchan = procfs_open(criu, "wchan");
	const bool known = criu && procfs_next_line(&wchan) && strcmp(wchan.line, "0") != 0;

	snprintf(stuck.verdict, sizeof(stuck.verdict),
		 "CRIU made no progress for %.1f s%s%.64s, and was killed", (double)stuck.idle_ms / 1000,
		 known ? " in the kernel function " : "", known ? wchan.line : "");
	log_err("%s: %s", run.opts.name, stuck.verdict);
	stuck.limit_ms = 0;
	app_ns_kill_workers(&run.ns, SIGKILL);
}

static void check_progress(struct timer *t)
{
	_free_ pid_t *pids = stuck.limit_ms && migration.holder.busy ? migrate_pids() : nullptr;
	unsigned long long ticks;
	pid_t criu;

	if (!pids) {
		stuck.limit_ms = 0;
		return;
	}
	criu = ckpt_find_tracer(pids);
	ticks = cpu_ticks(criu);
	stuck.idle_ms = ticks == stuck.worked && (criu || stuck.gives_up) ? stuck.idle_ms + POLL_MS : 0;
	if (stuck.idle_ms && cgroup_is_fenced(run.ns.cgroup)) /* CRIU is frozen too */
		stuck.idle_ms = 0;
	stuck.worked = ticks;
	loop_timer(t, POLL_MS);
	if (stuck.idle_ms + WAKE_MS == stuck.limit_ms)
		app_ns_kill_workers(&run.ns, SIGCONT);
	if (stuck.idle_ms >= stuck.limit_ms)
		kill_criu(criu);
}

const char *migrate_why_criu_ended(void)
{
	return *stuck.verdict ? stuck.verdict : "CRIU exited unexpectedly";
}

void migrate_set_watchdog(unsigned int limit_ms, bool gives_up)
{
	static struct timer timer = {.fn = check_progress};

	if (limit_ms && stuck.limit_ms && stuck.gives_up)
		return;
	if (limit_ms)
		stuck.verdict[0] = '\0';
	stuck.gives_up = gives_up;
	stuck.limit_ms = limit_ms / POLL_MS * POLL_MS;
	stuck.idle_ms = 0;
	stuck.worked = 0;
	loop_timer(&timer, POLL_MS);
}
