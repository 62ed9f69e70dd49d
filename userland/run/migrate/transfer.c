// SPDX-License-Identifier: GPL-2.0
/* Transfers images and pre-copy iterations between the source and target supervisors, in a child process. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "ckpt/criu/oom_score.h"
#include "ckpt/images/images.h"
#include "ckpt/processes.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/run/migrate/migrate_int.h"

#define PROGRESS_MS 250 /* time-based, so that netd sees progress even on a slow network */

void migrate_report_progress(const char *what, uint64_t bytes, uint64_t of)
{
	static int64_t told_ms;
	json_auto_t *event = nullptr;

	told_ms = told_ms ?: monotonic_ms();
	if (monotonic_ms() - told_ms < PROGRESS_MS)
		return;
	told_ms = monotonic_ms();
	event = EVENT_OF(progress, .what = what, .bytes = bytes, .of = of);
	REPORT(.event = event);
}

static void progress(void *what, uint64_t bytes, uint64_t of)
{
	migrate_report_progress(what, bytes, of);
}

int migrate_report(int err, uint64_t bytes, const char *error)
{
	worker_reply(err < 0 ? error_new(error_kind_of_errno(err), REMEDY_BY_CALLER, error)
			     : ENCODE(bytes_reply, .bytes = bytes));
	return err;
}

static int send_worker(json_t *order, int fd)
{
	const char *dir = DECODE(migration_plan, order).dir;
	char error[CKPT_ERROR_MAX] = "";

	return migrate_report(ckpt_send_images(fd, dir, nullptr, progress, (void *)"send", error),
			      ckpt_image_dir_count_bytes_to_send(dir), error);
}

static int recv_worker(json_t *order, int fd)
{
	const char *dir = DECODE(migration_plan, order).dir;
	char error[CKPT_ERROR_MAX] = "";
	uint64_t bytes = 0;
	int err;

	oom_score_volunteer();
	err = ckpt_receive_images(fd, dir, progress, (void *)"recv", &bytes, error);
	return migrate_report(err, bytes, error);
}

static migrate_done_fn *mover_done;

static void on_transfer_message(const struct worker_report *report)
{
	const char *error = report->error.text;

	if (report->event) {
		supervisor_event(json_incref(report->event));
		return;
	}
	if (!error && !mover_done) { /* the restore waits for this reply */
		migrate_answer_ok(json_copy(report->json));
		worker_dismiss(&migration.mover);
		migrate_sockets_sent();
		return;
	}
	/* Stop the worker now, or its exit would be mistaken for a failure of the next request. */
	worker_stop(&migration.mover);
	if (error)
		migrate_answer_error(mover_done ? "" : "check the network between the nodes, then try again",
				     error);
	else if (!mover_done(report->json))
		migrate_answer_ok(json_copy(report->json));
}

static void on_transfer_exit(void)
{
	migrate_answer_busy("the transfer process was killed");
}

void migrate_mover(worker_fn *fn, json_t *order, int fd, migrate_done_fn *done)
{
	int err;

	mover_done = done;
	migration.mover.on_message = on_transfer_message;
	migration.mover.ended = on_transfer_exit;
	err = worker_fork(&migration.mover, fn, order, fd);
	if (err < 0)
		migrate_answer_busy(strerror(-err));
}

void migrate_send_dir(const char *dir, int fd, migrate_done_fn *done)
{
	migrate_mover(send_worker, ENCODE(migration_plan, .dir = dir), fd, done);
}

/* ---- Early send: all but the end of the transfer is sent before the `send` request ---- */

/* "go" means that CRIU's images are ready, "others" that all files are, and "end" that `send` was requested. */
static bool await_next_stage(void *arg, enum ckpt_pause before)
{
	static const char *const commands[] = {
		[CKPT_IMAGES] = "go", [CKPT_OTHERS] = "others", [CKPT_END] = "end"};
	json_auto_t *line = nullptr;

	return jsonline_recv(&worker_line, &line) > 0 &&
	       !strcmp(DECODE(worker_command, line).what, commands[before]);
}

static int early_send_worker(json_t *order, int fd)
{
	const char *dir = DECODE(migration_plan, order).dir;
	char error[CKPT_ERROR_MAX] = "";
	int err;

	ckpt_prefault_own_stack_and_heap();
	err = ckpt_send_images(fd, dir, &(struct ckpt_image_send_gate){await_next_stage, worker_line.fd},
			       progress, (void *)"send", error);
	return migrate_report(err, ckpt_image_dir_count_bytes_to_send(dir), error);
}

/* A result that arrives before the `send` request is saved as its reply. */
static void on_early_message(const struct worker_report *report)
{
	if (migration.phase == SOURCE_SENDS || report->event) {
		on_transfer_message(report);
		return;
	}
	worker_stop(&migration.mover);
	json_decref(migration.sent);
	migration.sent = json_incref(report->json);
}

static void on_early_exit(void)
{
	if (migration.phase == SOURCE_SENDS)
		on_transfer_exit();
}

void migrate_send_early(int fd)
{
	json_decref(migration.sent);
	migration.sent = nullptr;
	mover_done = nullptr;
	migration.mover.on_message = on_early_message;
	migration.mover.ended = on_early_exit;
	if (worker_fork(&migration.mover, early_send_worker, ENCODE(migration_plan, .dir = migration.dir),
			fd) < 0)
		log_err("%s: cannot start the image transfer: %s", run.opts.name, strerror(errno));
}

static void complete_images(void)
{
	if (worker_tell(&migration.mover, "end") < 0)
		migrate_answer_busy("there is no image stream, or the sending process was killed");
}

/* Complete images let the target restore the application, so the data directories must have arrived before. */
static void end_early_send(void)
{
	if (migration.plan.data_stream && *migrate_data_error())
		migrate_refuse(migrate_data_error_kind(), MIGRATE_UNHARMED, migrate_data_error());
	else if (migration.sender)
		migration.sender();
	else if (migration.sent)
		on_transfer_message(&DECODE(worker_report, migration.sent));
	else
		migrate_locks_release(complete_images);
}

void op_send(struct supervisor_request rq, const struct plan_request *args, int fd)
{
	if (!migrate_begin_if(rq, migrate_images_complete(), "a completed dump")) {
		close_fd(&fd);
		return;
	}
	if (fd >= 0) {
		migrate_send_dir(migration.dir, fd, nullptr);
		return;
	}
	migrate_set_phase(SOURCE_SENDS);
	migrate_data_then(end_early_send);
}

static struct {
	unsigned int upto;
	json_t *answer;
} unpack;

static void unpacked(const struct worker_report *report)
{
	const char *error = report->error.text;

	worker_stop(&migration.mover);
	if (error) {
		migrate_answer_error("check the data directories and their free space on the target", error);
		return;
	}
	migration.rounds = unpack.upto;
	migrate_answer_ok(json_incref(unpack.answer));
}

static void unpack_lost(void)
{
	migrate_answer_busy("the process that unpacks the data directories was killed");
}

void migrate_unpack(unsigned int upto, json_t *answer)
{
	int err;

	json_decref(unpack.answer);
	unpack.answer = json_copy(answer);
	unpack.upto = upto;
	migration.dirs = DIRS_STAGED;
	migration.mover.on_message = unpacked;
	migration.mover.ended = unpack_lost;
	err = app_prepare();
	if (err == 0)
		err = worker_inside(&migration.mover, &run.ns, nullptr, migrate_take_inside,
				    ENCODE(job_order, .plan.dir = migration.dir,
					   .plan.rounds = migration.rounds, .upto = upto),
				    nullptr, 0);
	if (err < 0)
		migrate_answer_busy(strerror(-err));
}

/* Assembles the data directories next to their final paths as each iteration arrives. */
static bool on_round_received(json_t *answer)
{
	if (run.opts.n_data && !migrate_data_streams()) {
		migrate_unpack(migration.rounds + 1, answer);
		return true;
	}
	migration.rounds++;
	return false;
}

/*
 * Prepares the directory for the incoming data: another pre-copy iteration if `more` is set, otherwise the
 * final images.
 */
static int recv_place(char *path, size_t size, bool more)
{
	int err = migrate_take_dir(&migration.plan);

	precopy_round_build_dir_path(path, size, migration.dir, more ? migration.rounds + 1 : 0);
	if (err == 0 && more && mkdir(path, 0700) < 0)
		err = -errno;
	if (err == 0 && precopy_round_has_memory_images(migration.dir, migration.rounds))
		err = precopy_round_create_parent_symlink(migration.dir, more ? migration.rounds + 1 : 0,
							  migration.rounds);
	return err;
}

/*
 * This can take seconds on a busy node, so the receiver must be running already: a stream that nobody reads times out.
 */
static void start_criu_ahead(void)
{
	int err;

	if (migrate_memory_arrives()) {
		migration.memory = MEMORY_COMPLETES;
		migrate_report_restorer();
		return;
	}
	migrate_rt_priority(false);
	err = migrate_prestart(migration.plan.criu, migration.hints.pipes, TARGET_STARTS, -1);
	migrate_rt_priority(true);
	if (err == 0)
		return;
	worker_stop(&migration.mover);
	migrate_answer_error("use a directory under /run", strerror(-err));
}

/* Closes `fd` if the request is refused. */
static bool begin_recv(struct supervisor_request rq, const struct recv_request *args, int fd)
{
	if (!migrate_begin_if(rq, run.ns.init >= 0, "a supervisor that is waiting for images")) {
		close_fd(&fd);
		return false;
	}
	if (fd < 0) {
		migrate_answer_error(nullptr, "the request has no stream fd");
		return false;
	}
	migrate_adopt_plan(&args->plan);
	migration.before = run.state;
	return true;
}

static void take_hints(const struct recv_request *args)
{
	json_decref(migration.hints.json);
	json_incref(args->json);
	migration.hints = args->hints;
	json_decref(migration.program);
	migration.program = json_incref(args->program);
}

void op_memory_recv(struct supervisor_request rq, const struct recv_request *args, int fd)
{
	int err;

	if (!begin_recv(rq, args, fd))
		return;
	err = migrate_is_target(migration.phase) || !args->plan.criu ? -EINVAL
								     : migrate_take_dir(&migration.plan);
	take_hints(args);
	err = err ?: migrate_prestart(migration.plan.criu, migration.hints.pipes, TARGET_STARTS, fd);
	close(fd);
	if (err < 0)
		migrate_answer_error("use a directory under /run", strerror(-err));
	else
		migrate_answer_ok(nullptr);
}

void op_recv(struct supervisor_request rq, const struct recv_request *args, int fd)
{
	bool more = args->more;
	char path[PATH_MAX];
	int err;

	if (!begin_recv(rq, args, fd))
		return;
	err = recv_place(path, sizeof(path), more);
	take_hints(args);
	migrate_rt_priority(!more);
	if (!more)
		migrate_data_hurry();
	if (err < 0) {
		close(fd);
		migrate_answer_error("use a directory under /run", strerror(-err));
		return;
	}
	migrate_mover(recv_worker, ENCODE(migration_plan, .dir = path), fd,
		      more ? on_round_received : nullptr);
	if (migration.mover.busy && args->plan.criu && !more && args->hints.pipes)
		start_criu_ahead();
}
