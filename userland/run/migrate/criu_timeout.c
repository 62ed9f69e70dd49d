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
#include "userland/run/base/cgroup.h"
#include "userland/run/migrate/migrate_int.h"

#define POLL_MS 250
#define WAKE_MS 1000 /* SIGCONT is sent this long before SIGKILL */

static struct {
	unsigned int limit_ms; /* 0: the watchdog is off */
	bool gives_up;	       /* the operation is being aborted */
	unsigned int idle_ms;
	unsigned long long worked; /* CRIU's CPU time in clock ticks */
} stuck;

/* Returns CRIU's CPU time, which increases as long as CRIU makes progress. */
static unsigned long long cpu_ticks(pid_t criu)
{
	struct procfs_stat stat = procfs_stat(criu);

	return criu ? stat.user_ticks + stat.system_ticks : 0;
}

static void check_progress(struct timer *t)
{
	_free_ pid_t *pids = stuck.limit_ms && migration.holder.busy ? migrate_pids() : NULL;
	unsigned long long ticks;
	pid_t criu;

	if (!pids) {
		stuck.limit_ms = 0;
		return;
	}
	criu = ckpt_tracer(pids);
	ticks = cpu_ticks(criu);
	stuck.idle_ms = ticks == stuck.worked && (criu || stuck.gives_up) ? stuck.idle_ms + POLL_MS : 0;
	if (stuck.idle_ms && cgroup_is_fenced(run.space.cgroup)) /* CRIU is frozen too */
		stuck.idle_ms = 0;
	stuck.worked = ticks;
	loop_timer(t, POLL_MS);
	if (stuck.idle_ms + WAKE_MS == stuck.limit_ms)
		space_kill_workers(&run.space, SIGCONT);
	if (stuck.idle_ms < stuck.limit_ms)
		return;
	log_err("%s: CRIU has made no progress for %.1f s; killing it", run.opts.name,
		(double)stuck.idle_ms / 1000);
	stuck.limit_ms = 0;
	space_kill_workers(&run.space, SIGKILL);
}

void migrate_set_watchdog(unsigned int limit_ms, bool gives_up)
{
	static struct timer timer = {.fn = check_progress};

	if (limit_ms && stuck.limit_ms && stuck.gives_up)
		return;
	stuck.gives_up = gives_up;
	stuck.limit_ms = limit_ms / POLL_MS * POLL_MS;
	stuck.idle_ms = 0;
	stuck.worked = 0;
	loop_timer(&timer, POLL_MS);
}
