// SPDX-License-Identifier: GPL-2.0
/*
 * Source side of a migration, up to the freeze. CRIU is started while the application runs, and then
 * freezes it. dump_state.c writes the remaining state, and thaw.c handles aborts.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/datadir/data.h"
#include "ckpt/events/events.h"
#include "ckpt/images/images.h"
#include "ckpt/job.h"
#include "ckpt/files/paths.h"
#include "ckpt/outside.h"
#include "ckpt/proc/fds.h"
#include "ckpt/processes.h"
#include "ckpt/refusals.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/bpf/inspect/aio_requests.h"
#include "userland/lib/bpf/network/lo_block.h"
#include "userland/lib/bpf/inspect/task_state.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/migrate/cgroup_freezer.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/app/setup/local_tcp.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/app/lifecycle/lifecycle.h"

#define BACKLOG_TRIES	100
#define BACKLOG_STEP_US 5000
#define READY_MS	30000 /* a prepared CRIU is stopped if no `dump` arrives in this time */

/* Steps that follow a request, in order. */
static void start_dump(const struct migration_plan *plan, enum migrate_phase phase);
static int launch_criu(const pid_t *pids, const pid_t *redundant, bool may_leave_init);
static void on_dump_message(const struct worker_report *report);
static void on_dump_exit(void);
static void dump_failed(const char *error, enum error_kind kind);
static void freeze(void);

/* ---- Request handlers ---- */

void op_notice(struct supervisor_request rq, const struct notice_request *args, int fd)
{
	notice_tell(rq, args);
}

void op_ready(struct supervisor_request rq, const struct plan_request *args, int fd)
{
	if (!migrate_begin(rq))
		return;
	migrate_unready();
	start_dump(&args->plan, SOURCE_STARTS);
}

void op_dump(struct supervisor_request rq, const struct plan_request *args, int fd)
{
	_close_ int stream = fd;

	if (!migrate_begin(rq))
		return;
	migration.stream = take_fd(stream);
	if (migration.phase == SOURCE_READY)
		freeze();
	else
		start_dump(&args->plan, SOURCE_STARTS_FOR_DUMP);
}

void migrate_stream_close(void)
{
	if (migration.stream >= 0)
		close(migration.stream);
	migration.stream = -1;
}

/* ---- Starting CRIU ---- */

static void refuse_dump(json_t *list)
{
	char text[PATH_MAX + 256];
	const char *remedy = ckpt_format_first_refusal(list, text, sizeof(text));

	migrate_refuse(KIND_INTERRUPTED, remedy, text);
}

/*
 * The images would have to include ssi-init or the IPC namespace, but the target has started its own. Tells
 * netd to retry the migration without "alone".
 */
static void refuse_needs_init(const char *error)
{
	migrate_refuse(KIND_NEEDS_INIT, MIGRATE_TRY_AGAIN, error);
}

/* `phase` is SOURCE_STARTS, or SOURCE_STARTS_FOR_DUMP to freeze as soon as CRIU is ready. */
static void start_dump(const struct migration_plan *plan, enum migrate_phase phase)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	_verdicts_ verdicts = migrate_examine_workers(pids, plan->workers && !plan->shadow);
	const bool may_leave_init = plan->without_init;
	json_t *list;
	int err;

	if (plan->workers && !plan->shadow)
		migrate_memory_catch_up();
	list = migrate_refusals(plan, verdicts.redundant.at);
	if (!plan->memory_stream) /* it may be left over from an earlier migration */
		migrate_memory_stop();
	if (json_array_size(list) > 0) {
		migrate_stream_close();
		notice_stayed();
		refuse_dump(list);
		json_decref(list);
		return;
	}
	json_decref(list);
	migrate_note_stopped(pids);
	app_find_pids();
	migrate_adopt_plan(plan);
	migration.plan.without_init = may_leave_init && lifecycle_can_omit_init(pids);
	if (!plan->data_stream) /* it may be left over from an earlier migration */
		migrate_data_stop();
	migrate_set_phase(phase);
	if ((phase == SOURCE_STARTS_FOR_DUMP || plan->memory_stream) && may_leave_init &&
	    !migration.plan.without_init) {
		migrate_thawed();
		refuse_needs_init("the application has started a background process");
		return;
	}
	err = launch_criu(pids, verdicts.redundant.at, may_leave_init);
	if (err < 0) {
		migrate_thawed();
		migrate_answer_error("use a directory under /run", strerror(-err));
	}
}

/* The tracker learns of the worker only afterwards, so that it does not take it for a part of the application. */
static int start_with_tracker(json_t *order)
{
	int ends[2], err;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0) {
		json_decref(order);
		return -EMFILE;
	}
	err = worker_inside(&migration.holder, &run.ns, nullptr, migrate_dump_inside, order,
			    (int[]){lo_block_fd(), ends[0]}, 2);
	if (!err)
		migrate_memory_follow(ends[1]);
	close(ends[0]);
	close(ends[1]);
	return err;
}

/* These steps share one listing of the open files, which a worker must not inherit. */
static int prepare_files(const pid_t *pids, const pid_t *redundant, bool *plain_fds)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin_without(pids, redundant);
	const struct ckpt_supervisor_context o = migrate_outside();
	char *const *data = data_dirs_resolve_symlinks(run.opts.data);

	ckpt_remove_criu_link_remap_files(pids, data); /* a killed supervisor may have left some */
	*plain_fds = !ckpt_events_need_fds(pids);
	return ckpt_dump_prepare(&o, pids, data);
}

/* Starts CRIU, which does as much as it can while the application is still running. */
static int launch_criu(const pid_t *pids, const pid_t *redundant, bool may_leave_init)
{
	char parent[16] = "";
	bool plain_fds;
	json_t *order;
	int err = migrate_take_dir(&migration.plan);

	migrate_untracked();
	if (err < 0)
		return err;
	limits_suspend_throttle(true);
	inner_spare_connections(migration.plan.shadow);
	err = prepare_files(pids, redundant, &plain_fds)
		      ?: lo_block_begin(cgroup_mount(), run.ns.cgroup, false);
	inner_spare_connections(false);
	if (err < 0)
		return err;
	migration.holder.on_message = on_dump_message;
	migration.holder.ended = on_dump_exit;
	/* Iterations shared with the previous checkpoint have memory images even without dirty tracking. */
	if (migrate_tracks() && precopy_round_has_memory_images(migration.dir, migration.rounds))
		precopy_round_build_parent_path(parent, sizeof(parent), migration.rounds, false);
	/* netd retries with ssi-init if an IPC object appears just before the freeze. */
	order = ENCODE(job_order, .plan = migration.plan, .tcp = migrate_tcp(), .copy_data = migrate_data(),
		       .fresh_ipc = migration.plan.awaits && !run.opts.ipc_host && may_leave_init,
		       .parent = *parent ? parent : nullptr, .aio_counter = aio_requests_load(),
		       .flags_reader = migration.plan.memory_stream ? task_flags_reader() : 0,
		       .hides_conns = ckpt_dump_uses_fastpath(), .plain_fds = plain_fds);
	if (migration.plan.memory_stream)
		return start_with_tracker(order);
	return worker_inside(&migration.holder, &run.ns, nullptr, migrate_dump_inside, order,
			     (int[]){lo_block_fd()}, 1);
}

/* ---- CRIU is ready ---- */

/* Stops a prepared CRIU, which has not touched the application yet. */
void migrate_unready(void)
{
	freeze_still_end();
	if (migration.phase != SOURCE_READY)
		return;
	migrate_set_phase(MIGRATE_NONE);
	worker_stop(&migration.holder);
	migrate_memory_stop();
	migrate_rt_priority(false);
	migrate_drop_images();
	migrate_network_end();
}

static void on_ready_timeout(struct timer *t)
{
	migrate_unready();
}

static void criu_is_ready(void)
{
	static struct timer timer = {.fn = on_ready_timeout};
	json_auto_t *pipes = nullptr;

	if (migration.phase == SOURCE_ABORTED) {
		worker_stop(&migration.holder);
		migrate_thawed();
		migrate_answer_error("", "the operation was aborted");
		return;
	}
	if (migration.phase == SOURCE_STARTS_FOR_DUMP) {
		freeze();
		return;
	}
	migrate_set_phase(SOURCE_READY);
	limits_suspend_throttle(false);
	migrate_rt_priority(true);
	loop_timer(&timer, READY_MS);
	pipes = migrate_pipes_json(migration.plan.checkpoint || migration.plan.shadow);
	migrate_answer_ok(ENCODE(ready_reply, .pipes = pipes, .notes = migrate_round_notes(),
				 .without_init = migration.plan.without_init));
}

/* ---- Freezing ---- */

/*
 * Gives the application time to accept pending connections that cannot be migrated. Returns how many
 * remain.
 */
static int drain_backlog(void)
{
	_free_ pid_t *pids = migrate_pids();
	int n = ckpt_count_unaccepted_connections(pids);

	for (int i = 0; i < BACKLOG_TRIES && n > 0; i++) {
		usleep(BACKLOG_STEP_US);
		n = ckpt_count_unaccepted_connections(pids);
	}
	return n;
}

static void freeze(void)
{
	_free_ pid_t *pids = migrate_pids();

	migrate_set_phase(SOURCE_FREEZES);
	if (migration.plan.memory_stream && migrate_memory_error()) {
		dump_failed(migrate_memory_error(), migrate_memory_error_kind());
		return;
	}
	app_signals_hold();
	migrate_note_stopped(pids);
	relay_freeze(true);
	limits_suspend_throttle(true);
	local_tcp_end();
	if (!migration.plan.queues && !migration.plan.shadow && drain_backlog() > 0 &&
	    !migration.plan.closed) {
		worker_stop(&migration.holder);
		migrate_thawed();
		migrate_refuse(KIND_INTERRUPTED, "try again when the application is less busy",
			       "the application does not accept its pending connections");
		return;
	}
	if (migration.plan.streams)
		streams_leaves(run.opts.name, migration.plan.to ?: "");
	migrate_rt_priority(true);
	migrate_memory_hurry(true);
	if (migration.plan.awaits)
		ckpt_set_frozen_app_rt_priority_boost(pids, true);
	migrate_parent_begin_dump(pids);
	migration.frozen_ns = clock_read_ns(CLOCK_BOOTTIME);
	if (worker_tell(&migration.holder, "go") == 0) {
		freeze_seized();
		if (migration.stream >= 0)
			migrate_send_early(migration.stream);
		migration.stream = -1;
		return;
	}
	migrate_thawed();
	migrate_answer_busy("CRIU exited unexpectedly");
}

/* ---- Messages from the CRIU worker ---- */

static void dump_failed(const char *error, enum error_kind kind)
{
	char remedy[PATH_MAX + 32] =
		"the application continues to run; `netctl migrate --dry-run` lists what blocks migration";

	if (kind == KIND_NO_SPACE)
		snprintf(remedy, sizeof(remedy), "the application continues to run; free some space in %.*s",
			 (int)(strrchr(migration.dir, '/') - migration.dir), migration.dir);
	worker_stop(&migration.holder);
	migrate_thawed();
	if (kind == KIND_NEEDS_INIT)
		refuse_needs_init(error);
	else
		migrate_refuse(kind, remedy, error);
}

static void on_dump_message(const struct worker_report *report)
{
	if (report->ready) {
		criu_is_ready();
	} else if (report->frozen) {
		migrate_collect_state();
	} else if (report->held) {
		migrate_held(report);
	} else if (report->unlocked) {
		migrate_locks_released(report->unlocked);
	} else if (report->error.text) {
		dump_failed(report->error.text, report->error.kind);
	} else if (report->done && (run.state == RUN_DUMPED || migration.phase == SOURCE_UNDOES)) {
		worker_stop(&migration.holder);
		migrate_thawed();
		migrate_answer_ok(nullptr);
	}
}

/*
 * The worker has exited. Either it reported an error first, or it was killed, in which case the processes
 * that it held are now stopped.
 */
static void on_dump_exit(void)
{
	if (migration.phase == SOURCE_UNDOES) {
		migrate_thaw_after_kill();
		migrate_answer_ok(nullptr);
	} else if (run.state == RUN_DUMPED) {
		log_err("%s: CRIU was killed while the application was frozen; the application remains "
			"stopped",
			run.opts.name);
		migrate_locks_released("CRIU exited unexpectedly");
	} else if (migrate_is_source(migration.phase)) {
		migrate_thaw_after_kill();
		migrate_answer_busy("CRIU exited unexpectedly");
	}
}
