// SPDX-License-Identifier: GPL-2.0
/* Cleanup at the end of a migration, when the application runs on another node or has exited. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/datadir/data.h"
#include "ckpt/external/listeners.h"
#include "ckpt/files/paths.h"
#include "ckpt/processes.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/sockets/state.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/appfiles/shadow_copy.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/start/data_gate.h"
#include "userland/run/app/start/node_setup.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/app/localhost/home.h"
#include "userland/run/system/logfile.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/app/setup/app_image.h"

/* ---- Data directories ---- */

/*
 * Closes all inherited fds, so that a process waiting for the supervisor's output to end does not wait for
 * this child.
 */
static void close_inherited_fds(void)
{
	int null = open("/dev/null", O_RDWR);

	for (int i = 0; i < 3; i++)
		dup2(null, i);
	close_range(3, ~0U, 0);
}

void migrate_data_remove(void)
{
	if (!run.opts.n_data || !child_fork_detached())
		return;
	close_inherited_fds();
	data_dirs_sync_to_disk(run.opts.data); /* make the directory swap durable first */
	shadow_copies_sweep();
	data_place_remove(run.opts.data);
	_exit(0);
}

/* netd repeats this step until it succeeds, provided that the directories are in the replicated table. */
static void leave_data(const char *node)
{
	if (!node || !migration.data || !migrate_data())
		return;
	for (int i = 0; i < run.opts.n_data; i++) {
		int err = migration.data[i] ? data_place_leave(run.opts.data[i], migration.data[i], node) : 0;

		if (err < 0)
			log_err("%s: cannot rename the old copy of %s, whose current copy is on %s: %s",
				run.opts.name, run.opts.data[i], node, strerror(-err));
	}
	migrate_data_remove();
}

/* ---- Discarding the local copy ---- */

/*
 * Kills the processes before the CRIU worker. Otherwise CRIU would roll back the dump, and the kernel would
 * send FIN or RST to their peers.
 */
static void destroy_local_copy(const char *went, bool repeated)
{
	_free_ pid_t *frozen = run.state == RUN_DUMPED ? migrate_pids() : nullptr;

	ckpt_set_frozen_app_rt_priority_boost(
		frozen, false); /* closing thousands of sockets must not monopolise a CPU */
	migrate_set_phase(MIGRATE_NONE);
	migrate_rt_priority(false);
	migrate_data_stop();
	worker_stop(&migration.mover);
	made_files_set_covers(home_open_covers());
	app_ns_destroy(&run.ns);
	worker_stop(&migration.holder);
	migrate_memory_stop();
	socket_state_discard_migrated_queue_data();
	if (!repeated) /* ssi-streams would replace the connections to the application's node */
		streams_went(run.opts.name, went);
	home_unregister();
	migrate_network_end();
	if (went) {
		unix_listeners_unlink_unrelayed_paths(migration.dir);
		ckpt_remove_source_runtime_files(migration.dir, run.opts.name, run.home);
	}
	made_files_set_covers(-1);
	node_release_directories();
	migrate_throttle_end();
	migrate_drop_images();
	notice_forget();
	run.pid = run.main_pid = 0;
}

void op_discard(struct supervisor_request rq, const struct discard_request *args, int fd)
{
	bool stays = !run.opts.supervisor && !run.opts.detach;
	bool away = run.state == RUN_DUMPED || run.state == RUN_KILLED;
	bool was_here = run_is_live();
	bool repeated = run.state == RUN_MOVED && migration.phase == MIGRATE_NONE; /* by a restarted netd */
	const char *why = args->why;
	bool ends_shadow = run.state == RUN_MOVED && migration.plan.shadow && !why;

	migrate_answer_error("", "the operation was aborted");
	ckpt_close_held_unaccepted_conns(true);
	if (away)
		relay_leave();
	/*
	 * A takeover has no resume token. The application may then have run already, so keep the data
	 * directories: they may be the only current copy.
	 */
	if (migration.phase == TARGET_RESUMES && !migration.resume_token[0] && !migration.from_checkpoint) {
		app_ns_destroy(&run.ns);
		migrate_data_over(true);
	}
	if (migrate_is_target(migration.phase) || migration.dirs != DIRS_NONE)
		migrate_restore_undone();
	/* Without a node, the application does not run elsewhere. */
	destroy_local_copy(away ? args->node : nullptr, repeated);
	if (away)
		leave_data(args->node);
	data_gate_remove();
	app_image_release();
	relay_freeze(false);
	if (!stays || (!away && run.state != RUN_MOVED)) {
		run_set_state(RUN_EXITED);
		supervisor_ok(rq, nullptr);
		if (why && was_here)
			run_say("%s was terminated by netd: %s", run.opts.name, why);
		else if (!run.user_away && !run.opts.detach)
			run_say("%s was terminated by netd", run.opts.name);
		run_report(); /* it was started on another node; see start_at_data.c */
		run_end(stays ? RUN_EXIT : 0);
		return;
	}
	/*
	 * A drained node takes no application, so netd is stopping all supervisors: the node leaves the
	 * cluster.
	 */
	if (run.drained && !ends_shadow) {
		supervisor_ok(rq, nullptr);
		run_say("error: this node has left the cluster or was cut off; %s writes to `netctl logs` "
			"from now on",
			run.opts.name);
		run_end(RUN_EXIT);
		return;
	}
	run_set_state(RUN_MOVED);
	run.opts.data_node[0] = '\0';
	supervisor_ok(rq, nullptr);
	app_signals_release();
}

void op_moved(struct supervisor_request rq, const struct moved_request *args, int fd)
{
	const char *node = args->node;

	if (fd < 0) {
		supervisor_error(rq, nullptr, "the request has no stream fd");
		return;
	}
	if (node) { /* otherwise the application has exited on the other node */
		snprintf(run.place, sizeof(run.place), "%s", node);
		data_place_point(run.opts.data, node);
	}
	relay_stream_app(fd);
	supervisor_ok(rq, nullptr);
}

void op_stdio(struct supervisor_request rq, const struct empty *args, int fd)
{
	if (!run.user_away || (fd < 0 && !relay_user_lost())) {
		close_fd(&fd);
		supervisor_error(rq, nullptr,
				 "the application's stdio is already connected to a user or a log");
		return;
	}
	if (fd >= 0)
		relay_stream_user(fd);
	else if (relay_output_over() || logfile_open(run.opts.name, !*logfile_path()) == 0)
		relay_user_log();
	supervisor_ok(rq, nullptr);
}

void op_lost(struct supervisor_request rq, const struct lost_request *args, int fd)
{
	supervisor_ok(rq, nullptr);
	run_say("%s was lost: %s", run.opts.name, args->text ?: "its node failed");
	relay_stream_gone(RUN_EXIT << 8);
}

void op_handover(struct supervisor_request rq, const struct handover_request *args, int fd)
{
	supervisor_ok(rq, nullptr);
	/*
	 * A checkpoint has stopped the application. A service manager must not restart it, and the submitter of
	 * a job must not take it for finished.
	 */
	if (args->text) {
		run_say("%s: %s%s", run.opts.name, args->text,
			run.opts.job ? "; the job is unfinished, and after `netctl restore` it writes to "
				       "`netctl logs`"
				     : "");
		run_end(run.opts.job ? RUN_EXIT : 0);
		return;
	}
	if (!run.drained && !args->left)
		run_say("%s continues to run on %s; this node is drained, and relays the output as long as "
			"it is up",
			run.opts.name, args->node ?: run.place);
	run.drained = true;
}

void op_undrain(struct supervisor_request rq, const struct empty *args, int fd)
{
	run.drained = false;
	supervisor_ok(rq, nullptr);
}

void migrate_ended(void)
{
	/*
	 * Do not roll back a migration after `resume`: the undo log is gone, and this node may have the
	 * only copy of the migrated files.
	 */
	bool undo = migrate_is_target(migration.phase) &&
		    (migration.phase != TARGET_RESUMES || migration.from_checkpoint);

	worker_stop(&migration.mover);
	worker_stop(&migration.holder);
	migrate_memory_stop();
	data_gate_remove();
	if (undo || migration.dirs != DIRS_NONE)
		app_ns_destroy(&run.ns); /* stop all users of the directories first */
	if (migration.dirs != DIRS_NONE)
		migrate_data_over(migration.phase == TARGET_RESUMES);
	if (undo)
		made_files_undo(migration.dir);
	/*
	 * A restored application that never ran must return its proxied sockets, or clients on its home
	 * node would wait forever.
	 */
	streams_ask(migrate_is_target(migration.phase) && (undo || !migrate_is_handed_over()) ? STREAMS_UNDONE
											      : STREAMS_STAYS,
		    run.opts.name, 0, nullptr, 0, nullptr);
	migrate_network_end();
	migrate_drop_images();
	migrate_rounds_ended();
	migrate_set_phase(MIGRATE_NONE);
	migration.busy = false;
}
