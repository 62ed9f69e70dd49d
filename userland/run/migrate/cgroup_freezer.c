// SPDX-License-Identifier: GPL-2.0
/*
 * Pauses the application with the cgroup freezer. Unlike SIGSTOP, this is invisible to the application, and
 * a process can neither miss nor undo it. The processes are moved into a child cgroup of the scope, because
 * PID 1 must keep serving requests. Their sockets stay active in the kernel: TCP acknowledges data until
 * the buffers are full.
 */
#include "userland/run/migrate/cgroup_freezer.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/memory/source/pause.h"
#include "ckpt/processes.h"
#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/app/run.h"

#define STEP_US	   5000
#define GATHER_MAX 200		/* maximum scans for newly forked processes */
#define STILL_MAX  400		/* maximum polls until all processes are frozen (2 s) */
#define GENTLE_NS  2000000000LL /* after this time, the remaining processes are frozen without a tracer */
#define SEIZE_US   500
#define SEIZE_MAX  4000 /* maximum polls until CRIU has seized all processes (2 s) */

typedef pid_t *list_fn(const struct app_namespaces *s);

static int write_to(const char *cgroup, const char *file, const char *text)
{
	char dir[1400];

	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), cgroup);
	return cgroup_write(dir, file, text);
}

static int move_to(const char *cgroup, pid_t pid)
{
	char text[16];
	int err;

	snprintf(text, sizeof(text), "%d", pid);
	err = write_to(cgroup, "cgroup.procs", text);
	return err == -ESRCH ? 0 : err; /* the process has exited */
}

static bool has(const pid_t *pids, pid_t pid)
{
	while (pids && *pids && *pids != pid)
		pids++;
	return pids && *pids;
}

/*
 * Moves all processes into the frozen cgroup. Frozen processes cannot fork, so the work is done when a scan
 * finds no new process.
 */
static int move_all_into(const char *cgroup, list_fn *list)
{
	_free_ pid_t *before = nullptr;

	for (int i = 0; i < GATHER_MAX; i++) {
		pid_t *pids = list(&run.ns);
		bool fresh = !before;
		int err = 0;

		for (pid_t *p = pids; p && *p && !err; p++) {
			fresh |= !has(before, *p);
			err = move_to(cgroup, *p);
		}
		free(before);
		before = pids;
		if (err < 0 || !fresh)
			return err;
	}
	return -EBUSY;
}

static bool cgroup_is_frozen(const char *cgroup)
{
	char dir[1400];

	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), cgroup);
	return cgroup_shows(dir, "cgroup.events", "frozen 1");
}

static void thaw_cgroup(const char *cgroup, list_fn *list)
{
	_free_ pid_t *pids = list(&run.ns);
	char path[1400];

	/* A process that ran in this cgroup could leave a child behind, which the next freeze would include. */
	for (pid_t *p = pids; p && *p; p++)
		move_to(run.ns.cgroup, *p);
	write_to(cgroup, "cgroup.freeze", "0");
	snprintf(path, sizeof(path), "%s/%s", cgroup_mount(), cgroup);
	if (rmdir(path) < 0)
		log_debug("%s: %s", path, strerror(errno));
}

static int await_frozen(const char *cgroup)
{
	for (int i = 0; !cgroup_is_frozen(cgroup); i++) {
		if (i >= STILL_MAX)
			return -EBUSY;
		usleep(STEP_US);
	}
	return 0;
}

void freeze_namespace(void)
{
	if (write_to(run.ns.cgroup, "cgroup.freeze", "1") == 0)
		await_frozen(run.ns.cgroup);
}

static const char *frozen_cgroup(void)
{
	static char cgroup[256];

	snprintf(cgroup, sizeof(cgroup), "%s/" SUPERVISOR_FROZEN_GROUP, run.ns.cgroup);
	return cgroup;
}

static void move_to_frozen(pid_t pid)
{
	move_to(frozen_cgroup(), pid);
}

/* A child does this, because the BPF programs that report the calls' deadlines stay attached until their loader exits. */
static void freeze_keeping_calls(list_fn *list)
{
	_free_ pid_t *pids = list(&run.ns);
	const int64_t end_ns = monotonic_ns() + GENTLE_NS;
	const pid_t child = fork();

	if (child > 0)
		TEMP_FAILURE_RETRY(waitpid(child, nullptr, 0));
	if (child)
		return;
	pause_share_tracer(true);
	for (const pid_t *p = pids; p && *p && monotonic_ns() < end_ns; p++)
		pause_process_to_freeze(*p, move_to_frozen);
	pause_share_tracer(false);
	_exit(0);
}

static int freeze_all(const char *cgroup, list_fn *list)
{
	char path[1400];
	int err;

	snprintf(path, sizeof(path), "%s/%s", cgroup_mount(), cgroup);
	if (mkdir(path, 0755) < 0 && errno != EEXIST)
		return -errno;
	err = write_to(cgroup, "cgroup.freeze", "1");
	if (!err)
		freeze_keeping_calls(list);
	err = err ?: move_all_into(cgroup, list) ?: await_frozen(cgroup);
	if (err < 0)
		thaw_cgroup(cgroup, list);
	return err;
}

void op_pause(struct supervisor_request rq, const struct empty *args, int fd)
{
	int err;

	if (run.state == RUN_FROZEN_BY_USER) {
		supervisor_ok(rq, nullptr);
		return;
	}
	if (!migrate_begin(rq))
		return;
	err = freeze_all(frozen_cgroup(), app_ns_list_pids);
	if (err < 0) {
		migrate_refuse(
			KIND_BUSY,
			"the application continues to run; try again, or find processes in state D with `ps "
			"-o pid,stat,wchan,comm`",
			err == -EBUSY ? "not all processes of the application could be frozen"
				      : strerror(-err));
		return;
	}
	run_set_state(RUN_FROZEN_BY_USER);
	migrate_answer_ok(nullptr);
}

static bool unpause(void)
{
	if (run.state != RUN_FROZEN_BY_USER)
		return false;
	thaw_cgroup(frozen_cgroup(), app_ns_list_pids);
	run_set_state(RUN_RUNNING);
	return true;
}

void freeze_over(void)
{
	if (unpause())
		supervisor_event(
			json_pack("{ss ss}", "kind", "unpaused", "state", run_state_name(run.state)));
}

void op_unpause(struct supervisor_request rq, const struct empty *args, int fd)
{
	unpause();
	supervisor_ok(rq, nullptr);
}

/* ---- Brief freeze before a dump ---- */

static bool still;

void op_still(struct supervisor_request rq, const struct empty *args, int fd)
{
	int err;

	if (!migrate_begin(rq))
		return;
	err = freeze_all(frozen_cgroup(), app_ns_list_pids);
	still = err == 0;
	if (still)
		migrate_answer_ok(nullptr);
	else
		migrate_refuse(KIND_BUSY, MIGRATE_TRY_AGAIN, strerror(-err));
}

void freeze_still_end(void)
{
	if (still)
		thaw_cgroup(frozen_cgroup(), app_ns_list_pids);
	still = false;
}

/* CRIU can seize a thread in a frozen cgroup, but the thread must be thawed before it can run CRIU's code. */
void freeze_seized(void)
{
	_free_ pid_t *pids = still ? app_ns_list_pids(&run.ns) : nullptr;

	for (int i = 0; pids && i < SEIZE_MAX && !ckpt_all_threads_are_traced(pids); i++)
		usleep(SEIZE_US);
	freeze_still_end();
}

/* ---- The sessions of `netctl enter`, during a round of a shadow ---- */

static bool has_frozen_sessions;

int freeze_sessions(void)
{
	_free_ pid_t *pids = app_ns_list_session_pids(&run.ns);
	const int err = *pids ? freeze_all(frozen_cgroup(), app_ns_list_session_pids) : 0;

	has_frozen_sessions = *pids && !err;
	return err;
}

void freeze_sessions_end(void)
{
	if (has_frozen_sessions)
		thaw_cgroup(frozen_cgroup(), app_ns_list_session_pids);
	has_frozen_sessions = false;
}
