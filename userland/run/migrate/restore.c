// SPDX-License-Identifier: GPL-2.0
/*
 * Target side of a migration: restores the processes from the images and keeps them stopped until netd
 * confirms that this node owns the application.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/task/tasks.h"
#include "ckpt/datadir/data.h"
#include "ckpt/external/loopback.h"
#include "ckpt/files/paths.h"
#include "ckpt/outside.h"
#include "ckpt/sockets/sockets.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fault_point.h"
#include "userland/lib/bpf/network/lo_block.h"
#include "userland/lib/bpf/inspect/worker_state.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/start/data_gate.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/app/localhost/descriptors.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/app/localhost/home.h"
#include "userland/run/app/setup/local_tcp.h"
#include "userland/run/app/setup/scope_filters.h"
#include "userland/run/app/loss.h"
#include "userland/run/system/logfile.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/system/history.h"
#include "userland/run/app/written/written.h"

/* The preparation grows with the application, but the start of CRIU does not, so it has a short limit. */
#define CRIU_START_MS 2000

static void on_criu_late(struct timer *t);
static struct timer criu_late = {.fn = on_criu_late};

static int early_exit_status =
	-1; /* wait status if the application exited before CRIU reported "running", or -1 */

void migrate_ended_early(int status)
{
	if (migration.phase == TARGET_RESUMES) /* in other phases the worker reports the failure */
		early_exit_status = status;
}

static int load_app(void)
{
	char path[PATH_MAX + 16];

	snprintf(path, sizeof(path), "%s/" MIGRATE_APP_FILE, migration.dir);
	json_decref(migration.app);
	migration.app = json_load_file(path, JSON_REJECT_DUPLICATES, nullptr);
	migration.frozen_at_ms = field_int(migration.app, "frozen_at_ms");
	return json_array_size(json_object_get(migration.app, "pipes")) == 3 ? 0 : -EPROTO;
}

/* Verifies the stdio pipes, because CRIU silently creates new pipes if an inode does not match. */
static bool pipes_are_ours(const struct ckpt_fd_list *all)
{
	json_t *wanted = json_object_get(migration.app, "users");
	uint64_t ino[3];
	int users[3];

	migrate_pipes(ino, false);
	ckpt_count_fds_per_stdio_pipe(all, ino, users);
	for (size_t i = 0; i < 3; i++)
		if (users[i] != json_integer_value(json_array_get(wanted, i)))
			return false;
	return true;
}

void migrate_data_over(bool stays)
{
	/* netd commits or rolls back the directories that are in doubt, but not an image's writable layer. */
	char *const *dirs = run.opts.data + (migration.dirs == DIRS_IN_DOUBT ? opts_n_volumes(&run.opts) : 0);

	if (migrate_data_is_shadow()) /* DIR.netssi may belong to another application */
		dirs = nullptr;
	migrate_data_stop();
	if (migration.dirs < DIRS_IN_PLACE)
		data_place_forget(dirs);
	else if (stays)
		data_place_commit(dirs);
	else
		data_place_roll_back(dirs);
	migrate_data_remove();
	migration.dirs = DIRS_NONE;
}

bool migrate_is_returning(void)
{
	return run.state == RUN_MOVED && migrate_is_target(migration.phase) &&
	       migration.memory != MEMORY_PRECOPIED;
}

/* Returns the text that tells the user the outcome of a failed restore. */
static const char *failure_outcome(void)
{
	return migration.from_checkpoint ? "nothing was started"
					 : "the application continues to run on the source node";
}

/* The data directories have been unpacked next to their final paths. Swaps them into place. */
static void restore_unpacked(void)
{
	int err = migration.from_checkpoint ? data_place_mark_restored(run.opts.data) : 0;
	char error[CKPT_ERROR_MAX] = "";

	if (err < 0)
		snprintf(error, sizeof(error), "cannot replace the data directories: %s", strerror(-err));
	if (migrate_data_streams() && *migrate_data_error()) {
		snprintf(error, sizeof(error), "%s", migrate_data_error());
		err = -EIO;
	}
	migration.dirs = !err && data_place_swap(run.opts.data, error, sizeof(error)) == 0 ? DIRS_IN_PLACE
											   : DIRS_STAGED;
	if (migration.dirs == DIRS_IN_PLACE && worker_tell(&migration.holder, "go") == 0)
		return;
	migrate_restore_undone();
	migrate_answer_error(failure_outcome(), error);
}

void migrate_restore_undone(void)
{
	migrate_rt_priority(false);
	loop_timer(&criu_late, -1);
	run_set_state(migration.before);
	if (migrate_is_target(migration.phase))
		relay_leave();
	notice_forget();
	home_unregister();
	relay_unload();
	relay_freeze(false);
	migrate_silence_copy();
	made_files_set_covers(home_open_covers());
	app_ns_destroy(&run.ns);
	migrate_orphan_unwatch();
	worker_stop(&migration.holder);
	streams_ask(STREAMS_UNDONE, run.opts.name, 0, nullptr, 0, nullptr);
	migrate_data_over(false);
	made_files_undo(migration.dir);
	made_files_set_covers(-1);
	ckpt_remove_leftover_unix_socket_files(migration.dir);
	migrate_set_phase(MIGRATE_NONE);
	migrate_network_end();
	run.pid = run.main_pid = 0;
	app_signals_release();
}

/* Aborts a restore whose result does not match the dumped application. */
static void reject_restore(const char *remedy, const char *text)
{
	worker_tell(&migration.holder, "undo");
	migrate_restore_undone();
	migrate_answer_error(remedy, text);
}

static json_t *restored_reply(const char *home, unsigned int precopied)
{
	json_auto_t *identities = run.state == RUN_RESTORED && run.opts.n_data ? json_object() : nullptr;

	for (int i = 0; identities && i < run.opts.n_data; i++)
		json_object_set_new(identities, run.opts.data[i],
				    json_integer((json_int_t)data_place_identity(run.opts.data[i])));
	return ENCODE(restore_reply, .pid = run.pid, .main_pid = run.main_pid, .cgroup = run.ns.cgroup,
		      .cgroup_id = run.ns.cgroup_id, .home = home, .precopied = precopied,
		      .data_identities = identities);
}

static int load_stdio(char error[CKPT_ERROR_MAX])
{
	const int err = relay_load(migration.dir, json_object_get(migration.app, "stdio"));

	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot read the buffered standard input and output: %s",
			 strerror(-err));
	return err ?: fault_point("stdio", error, CKPT_ERROR_MAX);
}

static void restore_held(unsigned int precopied)
{
	_free_ pid_t *with_init = app_ns_list_pids(&run.ns), *pids = migrate_pids_of(with_init);
	struct ckpt_supervisor_context o = migrate_outside();
	struct ckpt_fd_list *all = ckpt_list_fds_except_exported_conns(&o, pids);
	char error[CKPT_ERROR_MAX] = "";

	if (!pipes_are_ours(all)) {
		reject_restore("use the same CRIU version on both nodes",
			       "CRIU did not connect the application's stdio");
	} else if (migration.streams_expected && home_await_relay(error, sizeof(error)) < 0) {
		reject_restore("see `netctl check` on that node", error);
	} else if (load_stdio(error) ?: ckpt_restore_verify_and_import_conns(&o, pids, all, error) ?: fault_point("comparison", error, sizeof(error))) {
		reject_restore(failure_outcome(), error);
	} else {
		app_set_pids(with_init);
		run_set_state(RUN_RESTORED);
		migrate_set_phase(TARGET_RESTORED);
		if (migration.dirs == DIRS_IN_PLACE && migration.data_recorded)
			migration.dirs = DIRS_IN_DOUBT;
		migrate_answer_ok(restored_reply(nullptr, precopied));
		/* Do the remaining work while the cluster commits the switchover. */
		home_register(migration.streams_expected);
		ckpt_restore_sockopts_and_tcp_clocks(&o, pids, all);
		descriptors_begin(json_object_get(migration.app, "descriptors"));
		notice_import(json_object_get(migration.app, "notices"));
		/* before the processes can exec other programs */
		migrate_cpu_import(with_init, json_object_get(migration.app, "cpu"),
				   json_object_get(migration.app, "programs"));
	}
	ckpt_fd_list_free(all);
}

static void restore_scheduling(void)
{
	_free_ pid_t *pids = migrate_pids();

	ckpt_restore_sched_attrs_after_resume(pids, migration.dir);
}

static void on_resumed(void)
{
	worker_stop(&migration.holder);
	migrate_orphan_unwatch();
	run_set_state(RUN_RUNNING);
	migrate_set_phase(MIGRATE_NONE);
	run.place[0] = '\0';
	data_gate_open();
	/* A migration replies first, because packets stay queued until netd knows that the application runs. */
	if (migration.from_checkpoint)
		restore_scheduling();
	migrate_answer_ok(restored_reply(run.home, 0));
	if (!migration.from_checkpoint)
		restore_scheduling();
	migrate_rt_priority(false); /* not earlier, or the application's boosted threads would preempt us */
	history_note(migration.plan.shadow	 ? "resumed from its shadow on %s"
		     : migration.from_checkpoint ? "restored on %s"
						 : "migrated to %s",
		     run.here);
	scope_filters_admit_volume(false);
	app_arrived(migration.dir, json_object_get(migration.app, "health"), migration.from_checkpoint);
	app_signals_release();
	notice_arrived(migration.from_checkpoint);
	migrate_network_end();
	migrate_drop_images();
	if (migration.dirs >= DIRS_IN_PLACE) {
		migration.dirs = DIRS_IN_PLACE;
		migrate_data_over(true);
	} else {
		migrate_data_stop(); /* the stream may have had temporary files only */
	}
	migration.dirs = DIRS_NONE;
	if (early_exit_status >= 0)
		app_child_ended(&run.ns, run.ns.first, early_exit_status);
}

/* Starts the restore once the images have arrived and CRIU is waiting. */
static void begin_restore(void)
{
	char error[CKPT_ERROR_MAX] = "";
	int err = load_app() ?: scope_filters_admit_volume(true);

	if (!err && field_true(run.opts.settings, SETTING_SANDBOX))
		err = start_record_import(migration.dir, &run.opts);
	migrate_set_phase(TARGET_REBUILDS);
	migrate_rt_priority(true);
	/*
	 * Block loopback traffic only now, because on its first run CRIU probes the kernel with a
	 * connection to itself.
	 */
	err = err ?: loopback_conns_queue_packets_on_target(run.opts.name, migration.dir, error) ?: lo_block_set(lo_block_fd(), LO_BLOCK_IN);
	err = err
		      ?: worker_tell(&migration.holder, "go", .rounds = migration.rounds,
				     .sandbox = app_sandbox.text, .without_shadow = !migration.plan.shadow);
	if (err == 0) {
		written_begin(json_object_get(migration.app, "written")); /* while CRIU restores */
		return;
	}
	migrate_restore_undone();
	migrate_answer_error(*error ? failure_outcome() : "send the images again",
			     *error ? error : strerror(-err));
}

void migrate_report_restorer(void)
{
	loop_timer(&criu_late, -1);
	supervisor_event(EVENT_OF(restorer));
}

static void on_criu_late(struct timer *t)
{
	if (migration.phase == TARGET_STARTS)
		migrate_report_restorer();
}

static void criu_is_ready(void)
{
	if (migration.phase == TARGET_STARTS_WITH_IMAGES) {
		begin_restore();
		return;
	}
	migrate_set_phase(TARGET_STARTED);
	migrate_report_restorer();
}

static const char *restore_remedy(enum error_kind kind)
{
	if (kind == KIND_PORT_TAKEN)
		return "`netctl ports` shows who owns the port";
	if (kind == KIND_LOCK)
		return migration.from_checkpoint
			       ? "nothing was started; end the program that holds the lock"
			       : "the application continues to run on the source node; see `netctl "
				 "migrate --dry-run` "
				 "for details";
	if (kind == KIND_FILE_TOO_LARGE)
		return migration.from_checkpoint
			       ? "nothing was started; move the file away so that it can be recreated"
			       : "the application continues to run on the source node; move the file "
				 "away so that it "
				 "can be recreated";
	if (migration.from_checkpoint)
		return "nothing was started; files must have the same path and content as when the "
		       "checkpoint was written";
	return "the application continues to run on the source node; files must have the same path "
	       "and content on both nodes";
}

/*
 * The processes died after netd was told that the restore succeeded. They never ran, even if `resume` had
 * already been sent.
 */
static void restore_died(const char *error, enum error_kind kind)
{
	bool asked = migration.phase == TARGET_RESUMES;
	json_auto_t *cause = error_new(kind, REMEDY_BY_CALLER, error);

	migrate_restore_undone();
	supervisor_event(EVENT_OF(unrestored, .error = error, .cause = cause));
	if (asked)
		migrate_refuse(kind, failure_outcome(), error);
}

/* Consumes the resume token, because a killed CRIU may already have resumed some of the processes. */
static void take_resume_token(void)
{
	if (migration.resume_token[0])
		unlink(migration.resume_token);
}

/* An aborted migration must leave the local log unchanged. */
static void import_log(void)
{
	char path[PATH_MAX + 16];
	_close_ int fd = -1;
	int err;

	if (!run.opts.detach)
		return;
	snprintf(path, sizeof(path), "%s/" MIGRATE_LOG_FILE, migration.dir);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	err = logfile_open(run.opts.name, 1) ?: fd < 0 ? 0 : logfile_import(fd);
	if (err < 0)
		run_loss(KIND_STDIO,
			 "the application's output is discarded, because its log file cannot be written", err,
			 "repair the log directory on this node, and migrate the application again");
}

/*
 * The processes are complete, and no step that can fail remains. Nothing here can be undone: the relays drop the
 * data that they have kept for the source, and end their connections to it.
 */
static void hand_over(void)
{
	const struct ckpt_supervisor_context o = migrate_outside();
	int err;

	migrate_orphan_resuming();
	fault_trace("hand-over");
	err = relay_import(json_object_get(migration.app, "stdio"), migration.plan.shadow);
	if (err < 0)
		run_loss(KIND_STDIO, "buffered standard input or output was lost", err,
			 "check the application's input and output for a gap");
	relay_freeze(false);
	migrate_sockets_arrive();
	ckpt_restore_activate_connections(&o);
	streams_ask(STREAMS_RUNS, run.opts.name, 0, nullptr, 0, nullptr);
	worker_tell(&migration.holder, "go"); /* on_exit_during_resume() replaces a killed worker */
	import_log(); /* new output comes after the imported log, because only we read it */
}

static void on_restore_message(const struct worker_report *report)
{
	const char *error = report->error.text;
	const enum error_kind kind = error_cause(report->json);

	if (report->prepared) {
		loop_timer(&criu_late, CRIU_START_MS);
	} else if (report->ready) {
		criu_is_ready();
	} else if (report->unpacked) {
		restore_unpacked();
	} else if (report->held) {
		migrate_orphan_watch(jsonline_take_fd(&migration.holder.line));
		restore_held(report->precopied);
	} else if (report->resuming) {
		hand_over();
	} else if (report->running) {
		on_resumed();
	} else if (error && (migration.phase == TARGET_RESTORED || report->never_ran)) {
		restore_died(error, kind);
		/* the failure came after the command to resume */
	} else if (error && migration.phase == TARGET_RESUMES) {
		take_resume_token();
		migrate_answer_error("see the CRIU log in the error message", error);
		app_ended(early_exit_status < 0 ? SIGKILL : early_exit_status);
	} else if (error) {
		migrate_restore_undone();
		migrate_refuse(kind, restore_remedy(kind), error);
	}
}

static void on_exit_during_resume(void)
{
	switch (migrate_orphan_settle()) {
	case COPY_NEVER_RAN:
		restore_died("the restore worker was killed", KIND_BUSY);
		break;
	case COPY_RUNS:
		on_resumed();
		break;
	case COPY_MAY_HAVE_RUN:
		take_resume_token();
		migrate_answer_busy("CRIU was killed");
		app_ended(SIGKILL);
	}
}

static void on_restore_exit(void)
{
	if (migration.phase == TARGET_RESTORED) {
		restore_died("CRIU was killed", KIND_BUSY);
	} else if (migration.phase == TARGET_RESUMES) {
		on_exit_during_resume();
	} else if (migration.phase == TARGET_STARTS || migration.phase == TARGET_STARTED) {
		migrate_set_phase(TARGET_STARTS); /* `restore` starts another CRIU */
		if (migration.plan.without_init)
			app_ns_destroy(&run.ns); /* the old ssi-init would conflict with the new one */
		migrate_report_restorer();
	} else {
		migrate_restore_undone();
		migrate_answer_busy("CRIU exited unexpectedly");
	}
}

static int write_program(void)
{
	char path[PATH_MAX + 16];

	snprintf(path, sizeof(path), "%s/" MIGRATE_PROGRAM, migration.dir);
	return migration.program && json_dump_file(migration.program, path, JSON_COMPACT) < 0 ? -EIO : 0;
}

int migrate_prestart(const char *criu, json_t *pipes, enum migrate_phase phase, int memory)
{
	struct job_order order = {.plan = migration.plan,
				  .hints = migration.hints,
				  .tcp = migrate_tcp(),
				  .copy_data = migrate_data(),
				  .from_checkpoint = migration.from_checkpoint};
	int child[4] = {-1, -1, -1, memory}, err;

	migration.memory = memory < 0 ? MEMORY_IN_IMAGES : MEMORY_PRECOPIED;
	order.plan.criu = criu;
	order.plan.rounds = migration.rounds;
	order.hints.pipes = pipes;
	if (phase == TARGET_STARTS_WITH_IMAGES) /* the freeze has begun */
		order.hints.executed = nullptr;
	run.ns.free_pids = migration.from_checkpoint ? (pid_t)field_int(migration.app, "free_pids")
						     : migration.hints.free_pids;
	early_exit_status = -1;
	migration.holder.on_message = on_restore_message;
	migration.holder.ended = on_restore_exit;
	relay_freeze(true);
	open_sockets_prepare();
	ckpt_tasks_load_bpf_programs();
	if (order.hints.forks_workers)
		worker_readers_load();
	err = write_program() ?: app_prepare() ?: lo_block_begin(cgroup_mount(), run.ns.cgroup, false);
	if (err == 0)
		err = app_pipes(child);
	local_tcp_begin();
	if (err == 0)
		migrate_set_phase(phase);
	if (err == 0)
		err = worker_inside(&migration.holder, &run.ns,
				    migration.plan.without_init ? app_root_for_restore : nullptr,
				    migrate_restore_inside, message_encode(job_order_fields, &order), child,
				    memory < 0 ? 3 : 4);
	for (int i = 0; i < 3; i++)
		close_fd(&child[i]);
	return err;
}

void op_restore(struct supervisor_request rq, const struct restore_request *args, int fd)
{
	const char *dir = args->plan.dir;
	int err = 0;

	if (!migrate_begin(rq))
		return;
	if (!dir || !*dir || strcmp(dir, migration.dir) != 0) {
		migrate_answer_error("use the directory that was given to recv",
				     "no images were received in this directory");
		return;
	}
	migration.reconnect = args->reconnect;
	migration.data_recorded = args->data_recorded;
	migration.streams_expected = args->streams_expected;
	if (args->node)
		snprintf(run.here, sizeof(run.here), "%s", args->node);
	if (migration.phase == TARGET_STARTED)
		begin_restore();
	else if (migration.holder.busy)
		migrate_set_phase(TARGET_STARTS_WITH_IMAGES);
	else if (migrate_memory_arrives() || migrate_sockets_are_precopied())
		err = -ECHILD; /* the pages were lost with CRIU, or its worker's closed sockets are in the way */
	else
		err = load_app()
			      ?: migrate_prestart(args->plan.criu, json_object_get(migration.app, "pipes"),
						  TARGET_STARTS_WITH_IMAGES, -1);
	if (err < 0) {
		migrate_restore_undone();
		migrate_answer_busy(err == -ECHILD ? "CRIU exited unexpectedly" : strerror(-err));
	}
}

bool migrate_rejoin_restore(struct supervisor_request rq)
{
	if (!migration.plan.shadow || (migration.phase < TARGET_STARTS_WITH_IMAGES && !run_is_live()))
		return false;
	if (migration.phase == TARGET_STARTS_WITH_IMAGES || migration.phase == TARGET_REBUILDS)
		migration.rq = rq;
	else
		supervisor_ok(rq, restored_reply(nullptr, 0));
	return true;
}

void op_resume(struct supervisor_request rq, const struct resume_request *args, int fd)
{
	struct ckpt_supervisor_context o = migrate_outside();
	int err;

	if (run.state == RUN_RUNNING) {
		supervisor_ok(rq, restored_reply(run.home, 0));
		return;
	}
	if (migration.phase == TARGET_RESUMES) { /* repeated by a restarted netd */
		migration.rq = rq;
		return;
	}
	if (!migrate_begin(rq))
		return;
	migrate_set_phase(TARGET_RESUMES);
	if (migration.dirs >= DIRS_IN_PLACE)
		data_place_settle(run.opts.data);
	snprintf(run.here, sizeof(run.here), "%s", args->node ?: "");
	if (!*run.home)
		memcpy(run.home, run.here, sizeof(run.home));
	ckpt_restore_after_switchover(&o);
	snprintf(migration.resume_token, sizeof(migration.resume_token), "%s", args->token ?: "");
	err = worker_tell(&migration.holder, "go", .token = migration.resume_token);
	if (err < 0 && err != -EPIPE) /* -EPIPE: the worker has exited; its last message is read next */
		restore_died(strerror(-err), KIND_FAILED);
}
