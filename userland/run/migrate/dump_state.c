// SPDX-License-Identifier: GPL-2.0
/*
 * Source side of a migration while the application is frozen. Collects and writes the state that CRIU does
 * not handle, during and after CRIU's dump.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/images/images.h"
#include "ckpt/outside.h"
#include "ckpt/processes.h"
#include "ckpt/refusals.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/cleanup.h"
#include "userland/run/app/start/data_gate.h"
#include "userland/run/app/localhost/descriptors.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/system/logfile.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/app/health/health.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/app/written/written.h"

/* ---- During CRIU's dump ---- */

static pid_t *frozen_pids; /* from the worker's "frozen" to its "held" */
static json_t *cpu;	   /* migrate_cpu() at the freeze */
static json_t *programs;   /* migrate_cpu_programs(), if the target cannot see all processes in time */

/*
 * Collects state in parallel with CRIU's dump, which takes long enough to inspect thousands of connections.
 */
void migrate_collect_state(void)
{
	struct ckpt_supervisor_context o = migrate_outside();
	_free_ pid_t *of_criu = nullptr;

	migrate_data_frozen();
	free(frozen_pids);
	frozen_pids = migrate_pids();
	of_criu = ckpt_dump_list_pids_for_criu(&o, frozen_pids);
	ckpt_dump_inspect_frozen_processes(&o, of_criu);
	migrate_sockets_frozen();
	written_add_late_temporary_files(migrate_round_notes(), frozen_pids);
	written_add_losses(migrate_round_notes());
	json_decref(cpu);
	cpu = migrate_cpu();
	json_decref(programs);
	programs = migration.plan.workers ? migrate_cpu_programs(frozen_pids) : nullptr;
}

/* ---- Validating the images ---- */

static void note_data(void)
{
	free(migration.data);
	migration.data = must(calloc((size_t)run.opts.n_data + 1, sizeof(*migration.data)));
	for (int i = 0; i < run.opts.n_data; i++)
		migration.data[i] = data_place_identity(run.opts.data[i]);
}

static int refuse(int err, const char *text, char error[CKPT_ERROR_MAX])
{
	snprintf(error, CKPT_ERROR_MAX, "%s", text);
	return err;
}

/*
 * Checks whether anything since `check` has invalidated the images. Returns 0, or -errno and sets `remedy`
 * and `error`.
 */
static int validate_images(const pid_t *pids, const char **remedy, char error[CKPT_ERROR_MAX])
{
	const struct ckpt_supervisor_context o = migrate_outside();
	int err;

	if (migration.phase == SOURCE_ABORTED) {
		*remedy = "";
		return refuse(-ECANCELED, "the operation was aborted", error);
	}
	/*
	 * The data directories were on another node (see start_at_data.c) but have since appeared here, and
	 * the program now uses them.
	 */
	if (run.opts.data_node[0] && !data_gate_is_closed() && migration.data && migration.data[0]) {
		*remedy = "try again";
		return refuse(-EAGAIN, "the application's data directories are now on this node", error);
	}
	*remedy = "the application continues to run; see `netctl migrate --dry-run` for details";
	err = ckpt_dump_recheck_blockers(&o, pids, error);
	if (err < 0)
		return err;
	/* Remapped pages are not marked dirty, so they would be missing from the images. */
	if (!migrate_parent_stale(pids))
		return 0;
	*remedy = MIGRATE_TRY_AGAIN;
	return refuse(-EAGAIN, "the application remapped a large memory area during the dump", error);
}

/* ---- State that CRIU does not handle ---- */

static json_t *app_json(json_t *stdio, const uint64_t inodes[3], const int n[3])
{
	json_t *pipes = json_array(), *users = json_array();

	for (int i = 0; i < 3; i++) {
		json_array_append_new(pipes, json_integer((json_int_t)inodes[i]));
		json_array_append_new(users, json_integer(n[i]));
	}
	return json_pack("{so so so sI so so si}", "pipes", pipes, "users", users, "stdio", stdio,
			 "frozen_at_ms", (json_int_t)migration.frozen_at_ms, "notices", notice_export(),
			 "cpu", json_incref(cpu), "free_pids",
			 migration.plan.checkpoint ? app_ns_find_free_pids(&run.ns) : 0);
}

static int write_log(void)
{
	char path[PATH_MAX + 16];
	_close_ int fd = -1;

	if (!run.opts.detach)
		return 0;
	snprintf(path, sizeof(path), "%s/" MIGRATE_LOG_FILE, migration.dir);
	fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return fd < 0 ? -EIO : logfile_export(fd);
}

/* Writes the stdio pipes with their reference counts, and the supervisor's own state. */
static int write_app(const uint64_t pipes[3], const int users[3])
{
	json_t *stdio, *app;
	char path[PATH_MAX + 16];
	int err;

	notify_drain();
	stdio = relay_export(migration.dir);
	if (!stdio)
		return -EIO;
	app = app_json(stdio, pipes, users);
	json_object_set(app, "programs", programs);
	json_object_set(app, "written", run.opts.written);
	json_object_set_new(app, "descriptors", descriptors_export());
	json_object_set_new(app, "health", health_export());
	snprintf(path, sizeof(path), "%s/" MIGRATE_APP_FILE, migration.dir);
	err = json_dump_file(app, path, JSON_COMPACT) < 0 ? -EIO : 0;
	json_decref(app);
	return err ?: start_record_export(migration.dir) ?: lifecycle_export(migration.dir) ?: write_log();
}

/* Returns the number of connections in the images, or -errno and sets `error` and possibly `remedy`. */
static int write_rest(const pid_t *pids, const char **remedy, char error[CKPT_ERROR_MAX])
{
	struct ckpt_supervisor_context o = migrate_outside();
	uint64_t pipes[3];
	int users[3], n;

	migrate_pipes(pipes, migration.plan.checkpoint || migration.plan.shadow);
	n = ckpt_dump_verify_and_save_non_criu_state(&o, pids, pipes, users, error);
	if (n >= 0 && write_app(pipes, users) < 0) {
		ckpt_dump_resume_conns_after_abort(&o, pids);
		n = refuse(-ENOSPC, "cannot write the supervisor's state to the image directory", error);
	}
	if (n == -ENOSPC)
		*remedy = "free some memory: the images are stored in /run";
	return n;
}

/* ---- After CRIU's dump ---- */

void migrate_held(const struct worker_report *held)
{
	_free_ pid_t *pids = take_ptr(frozen_pids);
	const struct ckpt_supervisor_context o = migrate_outside();
	_free_ pid_t *of_criu = ckpt_dump_list_pids_for_criu(&o, pids);
	char error[CKPT_ERROR_MAX] = "";
	const char *remedy;
	int n;

	migration.frozen_at_ms = (int64_t)held->frozen_at_ms;
	migrate_stop_all(pids, SIGSTOP);
	if (!migration.plan.shadow)
		run_set_state(RUN_DUMPED);
	if (migration.phase != SOURCE_ABORTED) {
		migrate_set_phase(SOURCE_FROZEN);
		worker_tell(&migration.mover, "go");
		migrate_data_last();
	}
	note_data();
	n = validate_images(of_criu, &remedy, error) ?: migrate_locks_select(of_criu, error) ?: write_rest(pids, &remedy, error);
	if (n >= 0) {
		struct dump_reply reply = {.frozen_at_ms = held->frozen_at_ms, .sockets = n};
		json_auto_t *in_freeze = ckpt_load_notes_of_checks_in_freeze(migration.dir);

		migrate_set_phase(SOURCE_WRITTEN);
		worker_tell(&migration.mover, "others");
		reply.fast_sockets = ckpt_dump_count_fastpath_sockets();
		reply.bytes = ckpt_image_dir_count_bytes_to_send(migration.dir);
		blockers_merge(migrate_round_notes(), in_freeze);
		reply.notes = json_incref(migrate_round_notes());
		migrate_answer_ok(migrate_memory_count(held, pids, reply));
		if (!migration.plan.shadow)
			migrate_sockets_dumped(pids); /* the `send` request waits for this */
		return;
	}
	migrate_stop_all(pids, SIGCONT);
	migrate_set_phase(SOURCE_UNDOES);
	migrate_set_watchdog(MIGRATE_UNDO_MS, true);
	worker_tell(&migration.holder, "undo"); /* the worker's reply returns the state to running */
	if (n == -EISCONN || n == -EBUSY || n == -EAGAIN || n == -EPERM) /* state that is new since `check` */
		migrate_refuse(KIND_INTERRUPTED, remedy, error);
	else
		migrate_answer_error(remedy, error);
}
