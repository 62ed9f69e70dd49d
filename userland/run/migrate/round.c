// SPDX-License-Identifier: GPL-2.0
/*
 * Pre-copy iterations on the source node. Memory is dumped while the application runs, and is then sent or
 * kept for a checkpoint. CRIU must always be allowed to finish first, because its parasite code briefly
 * runs inside the processes.
 */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/images/images.h"
#include "ckpt/memory/memory.h"
#include "userland/lib/bpf/inspect/aio_requests.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/migrate/migrate_int.h"

#define HELD_MS 30000  /* how long CRIU may hold the application without progress */
#define END_MS	2000   /* the same limit during an abort */
#define NEXT_MS 660000 /* images are dropped after this idle time; exceeds all step timeouts */

static int target = -1; /* stream to the target node; -1 for a checkpoint */

/* Ends the iteration after CRIU has finished or failed to start. */
static void finish(void)
{
	migrate_set_phase(MIGRATE_NONE);
	migrate_set_watchdog(0, false);
	limits_suspend_throttle(false);
	if (target >= 0)
		close(target);
	target = -1;
}

static void drop(void)
{
	migrate_drop_images();
	migrate_network_end();
}

static void on_idle_timeout(struct timer *t)
{
	if (!migration.busy && migration.dir[0] && run.state == RUN_RUNNING && !migration.holder.busy)
		drop();
}

void migrate_await_next(void)
{
	static struct timer timer = {.fn = on_idle_timeout};

	loop_timer(&timer, NEXT_MS);
}

static void fail_round(enum error_kind kind, const char *remedy, const char *text)
{
	finish();
	drop();
	migrate_refuse(kind, remedy, text);
	migrate_answer_gave_up();
}

static bool on_round_sent(json_t *answer)
{
	migration.rounds++;
	precopy_round_truncate_sent_data(migration.dir, migration.rounds);
	migrate_await_next();
	return false;
}

static void on_round_written(void)
{
	char path[PATH_MAX];
	int stream = target;

	target = -1;
	finish();
	precopy_round_build_dir_path(path, sizeof(path), migration.dir, migration.rounds + 1);
	if (stream >= 0) {
		migrate_send_dir(path, stream, on_round_sent);
		return;
	}
	migration.rounds++;
	migrate_await_next();
	migrate_answer_ok(ENCODE(bytes_reply, .bytes = ckpt_image_dir_count_bytes_to_send(path)));
}

static void on_round_message(const struct worker_report *report)
{
	const char *error = report->error.text;

	worker_stop(&migration.holder);
	if (migration.phase == SOURCE_ABORTED)
		fail_round(KIND_FAILED, "`netctl moves` shows the cause", "the operation was aborted");
	else if (report->error.kind == KIND_INTERRUPTED)
		fail_round(KIND_INTERRUPTED, MIGRATE_TRY_AGAIN, error);
	else if (error)
		fail_round(KIND_FAILED,
			   target < 0 ? "the application continues to run; free some space in the directory"
				      : "the application continues to run; free some memory: the images are "
					"stored in /run",
			   error);
	else
		on_round_written();
}

static void on_round_exit(void)
{
	if (migration.phase != MIGRATE_NONE)
		fail_round(KIND_BUSY, "try again",
			   migration.phase == SOURCE_ABORTED ? "the operation was aborted"
							     : migrate_why_criu_ended());
}

static int start_round(const struct round_request *args)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	bool builds = false;
	char path[PATH_MAX], parent[16];
	json_t *order;
	int err = migrate_take_dir(&args->plan);

	precopy_round_build_dir_path(path, sizeof(path), migration.dir, migration.rounds + 1);
	if (err == 0 && mkdir(path, 0700) < 0)
		err = -errno;
	if (err < 0)
		return err;
	if (args->memory) {
		migrate_untracked();
		builds = migrate_parent_begin(pids);
		log_debug("%s: %u huge pages split", run.opts.name, ckpt_split_huge(pids));
	}
	if (builds)
		precopy_round_build_parent_path(parent, sizeof(parent), migration.rounds, true);
	/* The rest of the plan describes the final dump. */
	order = ENCODE(job_order, .plan.dir = path, .plan.criu = args->plan.criu,
		       .plan.rounds = migration.rounds,
		       .plan.data_stream = !args->keep && migrate_data_streams(), .base = migration.dir,
		       .memory = args->memory, .parent = builds ? parent : nullptr,
		       .aio_counter = aio_requests_load());
	migration.holder.on_message = on_round_message;
	migration.holder.ended = on_round_exit;
	migrate_set_phase(SOURCE_ROUND);
	limits_suspend_throttle(true);
	migrate_set_watchdog(args->limit_ms ?: HELD_MS, false);
	return worker_inside(&migration.holder, &run.ns, nullptr, migrate_round_inside, order, nullptr, 0);
}

void op_round(struct supervisor_request rq, const struct round_request *args, int fd)
{
	int err;

	if (!migrate_begin(rq)) {
		close_fd(&fd);
		return;
	}
	if (fd < 0 && !args->keep) {
		migrate_answer_error(nullptr, "the request has no stream fd");
		return;
	}
	migrate_unready();
	target = fd;
	err = start_round(args);
	if (err < 0)
		fail_round(KIND_FAILED, "use a directory under /run", strerror(-err));
}

void migrate_rounds_end(struct supervisor_request rq)
{
	migrate_data_stop();
	migrate_throttle_end();
	if (migration.phase == SOURCE_ROUND) {
		migrate_set_phase(SOURCE_ABORTED);
		migration.gave_up = rq;
		migrate_set_watchdog(END_MS, true);
		worker_tell(&migration.holder, "end");
		return;
	}
	if (migration.mover.busy || (migration.dir[0] && !migration.holder.busy)) {
		worker_stop(&migration.mover);
		fail_round(KIND_FAILED, "`netctl moves` shows the cause", "the operation was aborted");
	}
	supervisor_ok(rq, nullptr);
}

void migrate_rounds_ended(void)
{
	migrate_data_stop();
	migrate_throttle_end();
	finish();
	migration.gave_up = (struct supervisor_request){0};
}
