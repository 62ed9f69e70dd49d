// SPDX-License-Identifier: GPL-2.0
/*
 * Resumes the application on the source node after an aborted migration or a checkpoint, and removes all of
 * CRIU's changes.
 */
#include <signal.h>
#include <stdlib.h>

#include "ckpt/datadir/data.h"
#include "ckpt/memory/memory.h"
#include "ckpt/files/paths.h"
#include "ckpt/outside.h"
#include "ckpt/processes.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/migrate/cgroup_freezer.h"
#include "userland/run/app/setup/local_tcp.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/stdio/relay.h"

/* ---- Stopped processes ---- */

static pid_t *stopped; /* processes that were stopped before the freeze and must stay stopped */

void migrate_note_stopped(const pid_t *pids)
{
	size_t n = 0, room = 1;

	for (const pid_t *p = pids; p && *p; p++)
		room++;
	free(stopped);
	stopped = must(calloc(room, sizeof(*stopped)));
	for (const pid_t *p = pids; stopped && p && *p; p++)
		if (ckpt_thread_state_letter(*p) == 'T')
			stopped[n++] = *p;
}

/*
 * A pending SIGSTOP keeps the processes from running if CRIU is killed while it holds them. ssi-init is
 * skipped, because it would forward the later SIGCONT to processes that were already stopped.
 */
void migrate_stop_all(const pid_t *pids, int sig)
{
	if (migration.plan.shadow)
		return;
	for (const pid_t *p = pids; p && *p; p++) {
		const pid_t *s = stopped;

		while (s && *s && *s != *p)
			s++;
		if ((!s || !*s) && (*p != run.pid || run.ns.nested))
			kill(*p, sig);
	}
}

/* ---- Aborting ---- */

/* Returns true while CRIU is starting or is freezing the application. */
static bool dump_in_progress(void)
{
	return migration.phase == SOURCE_STARTS || migration.phase == SOURCE_STARTS_FOR_DUMP ||
	       migration.phase == SOURCE_FREEZES;
}

/* Aborts the dump. `rq` is answered when the application has resumed. */
static void abort_dump(struct supervisor_request rq)
{
	migrate_set_watchdog(MIGRATE_UNDO_MS, true);
	migrate_set_phase(SOURCE_ABORTED);
	migration.gave_up = rq;
	migrate_memory_stop(); /* the worker may be waiting for it */
}

void migrate_requester_gone(unsigned int conn)
{
	migrate_memory_requester_gone(conn);
	migrate_throttle_requester_gone(conn);
	migrate_data_requester_gone(conn);
	if (migration.rq.conn != conn)
		return;
	if (migration.busy && dump_in_progress()) {
		abort_dump(migration.rq);
	} else if (run.state == RUN_DUMPED && migration.plan.checkpoint && migration.phase != SOURCE_UNDOES) {
		op_thaw(migration.rq, &(struct thaw_request){0}, -1);
	} else if (run.state == RUN_MOVED && !migration.plan.shadow &&
		   (migration.phase == TARGET_STARTS || migration.phase == TARGET_STARTED)) {
		/*
		 * The requester of the migration back to this node is gone. Roll it back, or signals would
		 * be held forever. The next netd continues a takeover.
		 */
		worker_stop(&migration.mover);
		migrate_restore_undone();
	}
}

static void release_processes(void)
{
	_free_ pid_t *pids = migrate_pids();
	const struct ckpt_supervisor_context o = migrate_outside();
	const bool held = ckpt_first_process_is_traced(pids);

	if (!held && migration.plan.shadow) /* the files may be newer than the memory */
		migration.keep_images = false;
	if (migration.keep_images && migration.rounds)
		ckpt_mark(pids);
	ckpt_dump_resume_conns_after_abort(&o, pids);
	if (held && migration.locks == LOCKS_HELD)
		migrate_stop_all(pids, SIGCONT); /* cancels the pending SIGSTOP while CRIU still holds them */
	migrate_set_phase(SOURCE_UNDOES);
	migrate_set_watchdog(MIGRATE_UNDO_MS, true);
	/* If CRIU was killed, the worker has nothing to undo and would wait forever, so stop it below. */
	if (worker_tell(&migration.holder, "undo") == 0 && held)
		return;
	worker_stop(&migration.holder);
	ckpt_tcp_repair_disable_on_all_conns(pids);
	migrate_thawed();
	migrate_answer_ok(nullptr);
}

void op_thaw(struct supervisor_request rq, const struct thaw_request *args, int fd)
{
	migrate_sockets_stay();
	if (run.state == RUN_KILLED) {
		supervisor_ok(rq, nullptr);
		app_killed_here();
		return;
	}
	if (dump_in_progress() || migration.phase == SOURCE_ABORTED) {
		abort_dump(rq);
		return;
	}
	/* a failed dump has already resumed the application */
	if (run_is_live()) {
		migrate_unready();
		migrate_memory_stop();
		notice_stayed();
		migrate_rounds_end(rq);
		return;
	}
	worker_stop(&migration.mover);
	migrate_data_stop();
	migrate_answer_error(
		"", "the operation was aborted"); /* fails the request that waited for the transfer */
	if (!migrate_begin_if(rq, run.state == RUN_DUMPED, "a frozen application"))
		return;
	migration.keep_images = (migration.keep_images || migrate_images_complete()) && args->keep;
	release_processes();
}

void migrate_thaw_round(struct supervisor_request rq)
{
	migration.gave_up = rq;
	if (dump_in_progress()) {
		abort_dump(rq);
	} else if (migration.phase == SOURCE_WRITTEN) {
		migration.keep_images = true;
		release_processes();
	} else if (migration.phase == MIGRATE_NONE) {
		migrate_answer_gave_up();
	}
}

/* ---- Resuming ---- */

/* Resumes the application after CRIU was killed without cleaning up. */
void migrate_thaw_after_kill(void)
{
	_free_ pid_t *pids = migrate_pids();

	if (!migration.plan.conns_apart)
		ckpt_tcp_repair_disable_on_all_conns(pids);
	migrate_thawed();
}

void migrate_thawed(void)
{
	_free_ pid_t *pids = migrate_pids();

	migration.thawed_ns = clock_read_ns(CLOCK_BOOTTIME);
	migrate_set_watchdog(0, false);
	migrate_sockets_stay();
	freeze_still_end();
	if (!migrate_locks_take_back())
		return;
	if (migration.dir[0])
		ckpt_thread_restore_cpu_affinity(pids, migration.dir);
	ckpt_restore_sched_attrs_after_resume(pids, migration.dir);
	ckpt_close_held_unaccepted_conns(true);
	streams_ask(STREAMS_STAYS, run.opts.name, 0, nullptr, 0, nullptr);
	local_tcp_begin();
	migrate_stop_all(pids, SIGCONT);
	migrate_rt_priority(false);
	worker_stop(&migration.mover);
	migrate_stream_close();
	if (migration.plan.shadow) {
		migrate_memory_hurry(false);
	} else {
		migrate_memory_stop();
		migrate_data_stop();
	}
	migrate_throttle_end();
	if (migration.phase == SOURCE_UNDOES && migration.keep_images) {
		migrate_set_phase(SOURCE_KEPT);
		migrate_await_next();
	} else {
		migrate_set_phase(MIGRATE_NONE);
		migrate_drop_images();
	}
	migrate_network_end();
	relay_freeze(false);
	run_set_state(RUN_RUNNING);
	app_signals_release();
	notice_stayed();
	inner_spare_connections(migration.plan.shadow);
	ckpt_remove_criu_link_remap_files(pids, data_dirs_resolve_symlinks(run.opts.data));
	inner_spare_connections(false);
	migrate_answer_gave_up();
}
