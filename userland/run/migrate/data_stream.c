// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the two ends of the stream of the data directories (ckpt/datastream/stream.h). Each is a worker that lives
 * for one migration or one epoch of a shadow, beside the workers of the other requests.
 *
 * The sender is told "round", "frozen" and "last". The sender of a shadow then begins again, as it does after "abort".
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/prctl.h>

#include "ckpt/criu/oom_score.h"
#include "ckpt/datadir/data.h"
#include "ckpt/datastream/stream.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/files/runfiles_stream.h"
#include "ckpt/images/images.h"
#include "ckpt/processes.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/appfiles/shadow_copy.h"
#include "userland/lib/util/cleanup.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/migrate/migrate_int.h"

#define IDLE_COLLECT_MS 50 /* between the rounds of a shadow; an overflow only causes a comparison */

/* TRANSFER_SKIPPED: a round of a shadow has failed, but its sender can make the next one. */
enum transfer {
	TRANSFER_NONE,
	TRANSFER_RUNS,
	TRANSFER_COMPLETE,
	TRANSFER_SKIPPED,
	TRANSFER_FAILED,
	TRANSFER_KILLED
};

static struct {
	enum transfer state;
	enum { FOR_MIGRATION, SENDS_SHADOW, KEEPS_SHADOW } role;
	unsigned int awaited,
		obsolete; /* the sender's outstanding answers, and those of them for aborted rounds */
	struct worker worker;
	char error[CKPT_ERROR_MAX];
	unsigned int conn;		 /* of the netd that has started the sender */
	struct supervisor_request round; /* awaits the sender's answer */
	void (*then)(void);		 /* awaits the end of the transfer */
	bool stays_frozen;		 /* the round has waited for that end, so no thaw has preceded it */
} data;

/* ---- code that runs in the workers ---- */

static void tell_complete(void)
{
	REPORT(.complete = true);
}

/* An exit takes time, especially with the tracking, and the application is still frozen. */
static int await_kill(void)
{
	return pause();
}

static void tell_event(const struct data_transfer_stats *stats, struct transfer_progress event)
{
	json_auto_t *encoded = nullptr;

	if (data.role == SENDS_SHADOW)
		return;
	event.what = "data";
	event.bytes = stats->sent;
	event.of = stats->sent + stats->left;
	event.changed = stats->changed;
	encoded = message_encode_call(&progress_event_call, &event);
	REPORT(.event = encoded);
}

static void tell_progress(const struct data_transfer_stats *stats)
{
	static uint64_t told;
	const uint64_t work = stats->sent + stats->summed + stats->examined;

	tell_event(stats, (struct transfer_progress){.stalled = work == told});
	told = work;
}

static pid_t *application_pids(void)
{
	return app_ns_list_pids(&run.ns);
}

struct sending {
	struct data_stream_sender *sender;
	bool verify, follows, complete, has_temporary;
	uint64_t reported; /* data_transfer_stats.sent in the last reply */
	struct data_transfer_stats before_freeze;
	char error[CKPT_ERROR_MAX];
};

/* The frozen application has the same list of files as its images. */
static void select_temporary_files(struct sending *s)
{
	_free_ pid_t *pids = s->has_temporary ? application_pids() : nullptr;
	json_auto_t *paths = nullptr;

	if (!pids)
		return;
	paths = runtime_files_list_migratable_closed_files(
		&(struct migration_check){.pids = pids, .data = data_dirs_resolve_symlinks(run.opts.data)});
	data_sender_select_paths(s->sender, paths);
}

static int send_round(struct sending *s, bool may_pause)
{
	struct data_transfer_stats stats;
	int err;

	select_temporary_files(s);
	data_sender_wait_for_aio_writes(s->sender, may_pause ? AIO_PAUSE : AIO_WAIT);
	err = data_sender_run_sync_pass(s->sender, DATA_PASS_ROUND, s->error);
	if (err)
		return err;
	stats = data_sender_get_transfer_stats(s->sender);
	tell_progress(&stats);
	worker_reply(ENCODE(data_round_reply, .bytes = stats.sent - s->reported, .left = stats.left,
			    .compared = stats.compared, .walked = stats.walked));
	s->reported = stats.sent;
	return 0;
}

static int send_last(struct sending *s)
{
	int err = data_sender_run_sync_pass(s->sender, DATA_PASS_LAST, s->error);
	const struct data_transfer_stats stats = data_sender_get_transfer_stats(s->sender);
	const struct data_transfer_stats *before = &s->before_freeze;

	tell_event(&stats, (struct transfer_progress){.followed = before->sent - s->reported,
						      .frozen = stats.sent - before->sent,
						      .compared = stats.summed - before->summed,
						      .examined = stats.examined - before->examined});
	err = err ?: data_sender_finish_transfer(s->sender, s->verify, s->error);
	s->complete = !err;
	return err;
}

static int finish_shadow_round(struct sending *s)
{
	const int err = data_sender_finish_round(s->sender, s->verify, s->error);

	if (err && err != -EBUSY)
		return err;
	return REPORT(.complete = true, .error.text = err ? s->error : nullptr);
}

static int obey(struct sending *s, struct worker_command command)
{
	s->follows |= command.follow;
	if (!strcmp(command.what, "round"))
		return send_round(s, command.may_pause);
	if (!strcmp(command.what, "last"))
		return data.role == SENDS_SHADOW ? finish_shadow_round(s) : send_last(s);
	s->follows = false;
	if (!strcmp(command.what, "abort")) {
		data_sender_abort_round(s->sender);
		return 0;
	}
	select_temporary_files(s);
	s->before_freeze = data_sender_get_transfer_stats(s->sender);
	return data_sender_run_sync_pass(s->sender, DATA_PASS_FROZEN, s->error);
}

static int send_step(struct sending *s)
{
	const int wait_ms = data.role == SENDS_SHADOW && !s->follows ? IDLE_COLLECT_MS : DATA_COLLECT_MS;
	json_t *command;
	int err = jsonline_next(&worker_line, &command);

	if (err > 0) {
		err = obey(s, DECODE(worker_command, command));
		json_decref(command);
	} else if (poll(&(struct pollfd){.fd = worker_line.fd, .events = POLLIN}, 1, wait_ms) > 0) {
		err = jsonline_fill(&worker_line) > 0 ? 0 : -EPIPE;
	} else if (s->follows) {
		err = data_sender_run_sync_pass(s->sender, DATA_PASS_FOLLOW, s->error);
	} else {
		data_sender_collect_file_changes(s->sender);
	}
	return err;
}

/* Returns the data directories, and then the roots of the temporary files. The worker never frees them. */
static char **list_directories(json_t *temporary)
{
	const size_t n = (size_t)run.opts.n_data;
	char **dirs = must(calloc(n + json_array_size(temporary) + 1, sizeof(*dirs)));

	for (size_t i = 0; i < n + json_array_size(temporary); i++)
		dirs[i] = i < n ? run.opts.data[i]
				: runtime_stream_root(json_string_value(json_array_get(temporary, i - n)));
	return dirs;
}

static int send_worker(json_t *order, int fd)
{
	const struct migration_plan plan = DECODE(migration_plan, order);
	char cgroup[PATH_MAX];
	const struct data_sender_config source = {.dirs = list_directories(plan.temporary),
						  .cgroup = cgroup,
						  .pids = application_pids,
						  .progress = tell_progress,
						  .settle_aio = wait_for_aio_requests,
						  .one_way = data.role == SENDS_SHADOW,
						  .partial = (unsigned int)json_array_size(plan.temporary)};
	struct sending s = {.verify = plan.verify, .has_temporary = source.partial};
	int err = 0;

	prctl(PR_SET_NAME, "ssi-data");
	snprintf(cgroup, sizeof(cgroup), "%s/%s", cgroup_mount(), run.ns.cgroup);
	s.sender = data_sender_new(&source, fd, s.error);
	while (s.sender && !err && !s.complete)
		err = send_step(&s);
	if (!s.complete)
		return migrate_report(-EIO, 0, s.error);
	tell_complete();
	return await_kill();
}

static struct shadow_copy *shadow_copies; /* one for each directory, or NULL in a migration */

static int make_copy(struct data_receiver_target_dir *t)
{
	t->copy = data_copy_make(t->name);
	t->spare = t->copy < 0 ? t->copy : data_copy_make_spare(t->name);
	t->old = data_copy_open_old(t->name);
	return t->spare < 0 ? t->spare : 0;
}

static int open_target(struct data_receiver_target_dir *t, int i, const char *dir, json_t *temporary,
		       char error[CKPT_ERROR_MAX])
{
	int err;

	*t = (struct data_receiver_target_dir){.name = dir, .old = -1};
	if (i >= run.opts.n_data)
		err = runtime_stream_make_staging(
			json_string_value(json_array_get(temporary, (size_t)(i - run.opts.n_data))), &t->copy,
			&t->spare);
	else if (shadow_copies)
		err = shadow_copy_make(&shadow_copies[i], run.opts.name, dir, &t->copy, &t->spare);
	else
		err = make_copy(t);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot create the target node's copy of %.800s: %s%s", dir,
			 strerror(-err), data_place_remedy(err));
	return err;
}

static void on_received(void)
{
	char error[CKPT_ERROR_MAX];

	for (int i = 0; shadow_copies && i < run.opts.n_data; i++) {
		const int err = shadow_copy_stage(&shadow_copies[i], run.opts.data[i]);

		if (!err)
			continue;
		snprintf(error, sizeof(error), "cannot use the shadow's copy of %.800s: %s", run.opts.data[i],
			 strerror(-err));
		_exit(migrate_report(-EIO, 0, error));
	}
	tell_complete();
}

static int receive_worker(json_t *order, int fd)
{
	json_t *temporary = DECODE(migration_plan, order).temporary;
	const int n = run.opts.n_data + (int)json_array_size(temporary);
	_free_ struct data_receiver_target_dir *targets = must(calloc((size_t)n, sizeof(*targets)));
	char **dirs = list_directories(temporary);
	char error[CKPT_ERROR_MAX] = "";
	int err = 0;

	prctl(PR_SET_NAME, "ssi-data");
	oom_score_volunteer();
	shadow_copies_release(run.opts.name);
	shadow_copies_sweep(); /* frees disk space for the new copy */
	if (data.role == KEEPS_SHADOW)
		shadow_copies = must(calloc((size_t)run.opts.n_data, sizeof(*shadow_copies)));
	for (int i = 0; !err && i < n; i++)
		err = open_target(&targets[i], i, dirs[i], temporary, error);
	if (err)
		data_stream_refuse_with_error(fd, error);
	else
		err = data_stream_receive_directories(targets, (unsigned int)n, fd, on_received, error);
	return err ? migrate_report(-EIO, 0, error) : await_kill();
}

/* ---- code that runs in the supervisor ---- */

void migrate_data_hurry(void)
{
	migrate_worker_rt_priority(&data.worker, true);
}

static void answer_round(json_t *fields)
{
	const struct supervisor_request rq = data.round;

	data.round = (struct supervisor_request){0};
	if (fields)
		supervisor_ok(rq, json_copy(fields));
	else
		supervisor_refuse(rq, migrate_data_error_kind(), MIGRATE_UNHARMED, "%s",
				  migrate_data_error());
}

static void end_transfer(enum transfer state, const char *error)
{
	void (*then)(void) = take_ptr(data.then);

	data.state = state;
	snprintf(data.error, sizeof(data.error), "%s", error);
	answer_round(nullptr);
	if (then)
		then();
}

static int write_end_file(void)
{
	_close_ int dir = open(migration.dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	_close_ int fd = dir < 0 ? -1
				 : openat(dir, CKPT_DATA_END, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : data_stream_write_end(fd);
}

static void on_shadow_answer(const struct worker_report *report)
{
	data.awaited--;
	if (data.obsolete)
		data.obsolete--;
	else if (!report->complete)
		answer_round(report->json);
	else if (report->error.text || write_end_file() < 0)
		end_transfer(TRANSFER_SKIPPED, report->error.text ?: "cannot write to the image directory");
	else
		end_transfer(TRANSFER_COMPLETE, "");
}

static bool can_send_rounds(void)
{
	return data.role == SENDS_SHADOW && data.state >= TRANSFER_RUNS && data.state <= TRANSFER_SKIPPED;
}

static void on_message(const struct worker_report *report)
{
	if (report->event)
		supervisor_event(json_incref(report->event));
	else if (data.role == SENDS_SHADOW && (report->complete || !report->error.text))
		on_shadow_answer(report);
	else if (report->error.text)
		end_transfer(TRANSFER_FAILED, report->error.text);
	else if (report->complete)
		end_transfer(TRANSFER_COMPLETE, "");
	else
		answer_round(report->json);
}

static void on_exit_of_worker(void)
{
	if (data.state == TRANSFER_RUNS || can_send_rounds())
		end_transfer(TRANSFER_KILLED, "the process that copies the data directories was killed");
}

/* Closes `fd`. */
static void start_worker(struct supervisor_request rq, json_t *args, int fd, worker_fn *fn)
{
	int err;

	migrate_data_stop();
	data.worker.on_message = on_message;
	data.worker.ended = on_exit_of_worker;
	data.conn = rq.conn;
	data.awaited = data.obsolete = 0;
	data.stays_frozen = false;
	if (DECODE(migration_plan, args).shadow)
		data.role = fn == send_worker ? SENDS_SHADOW : KEEPS_SHADOW;
	err = worker_fork(&data.worker, fn, json_incref(args), fd);
	data.state = err < 0 ? TRANSFER_NONE : TRANSFER_RUNS;
	if (err < 0)
		supervisor_refuse(rq, KIND_BUSY, "try again", "%s", strerror(-err));
	else
		supervisor_ok(rq, nullptr);
}

static bool fits(struct supervisor_request rq, bool is_prepared, json_t *plan, int fd)
{
	if (is_prepared && fd >= 0 &&
	    ((migrate_data() && run.opts.n_data) || DECODE(migration_plan, plan).temporary))
		return true;
	close_fd(&fd);
	supervisor_error(rq, nullptr, "the data directories cannot be streamed in the state %s",
			 run_state_name(run.state));
	return false;
}

void op_data_send(struct supervisor_request rq, const struct plan_request *args, int fd)
{
	if (fits(rq, true, args->json, fd))
		start_worker(rq, args->json, fd, send_worker);
}

/* A pre-dump of CRIU fails if it finds the processes stopped. None runs beside the tracker or the last round. */
static bool may_pause_application(const struct data_round_request *args)
{
	return args->follow || !migrate_tracks() || !migrate_memory_error();
}

void op_data_round(struct supervisor_request rq, const struct data_round_request *args, int fd)
{
	close_fd(&fd);
	answer_round(nullptr);
	data.round = rq;
	if (data.state != TRANSFER_RUNS)
		answer_round(nullptr);
	else
		data.awaited += !worker_tell(&data.worker, "round", .follow = args->follow,
					     .may_pause = may_pause_application(args));
}

void op_data_recv(struct supervisor_request rq, const struct plan_request *args, int fd)
{
	if (!fits(rq, migration.dirs <= DIRS_STAGED && app_prepare() == 0, args->json, fd))
		return;
	migration.before = run.state;
	migration.dirs = DIRS_STAGED;
	start_worker(rq, args->json, fd, receive_worker);
}

bool migrate_data_streams(void)
{
	return data.state != TRANSFER_NONE;
}

const char *migrate_data_error(void)
{
	if (data.state == TRANSFER_COMPLETE)
		return "";
	return *data.error ? data.error : "the transfer of the data directories was aborted";
}

enum error_kind migrate_data_error_kind(void)
{
	return data.state == TRANSFER_FAILED ? KIND_FAILED : KIND_BUSY;
}

void migrate_data_frozen(void)
{
	if (data.state != TRANSFER_RUNS)
		return;
	migrate_data_hurry();
	worker_tell(&data.worker, "frozen");
}

void migrate_data_last(void)
{
	if (data.state == TRANSFER_RUNS)
		data.awaited += !worker_tell(&data.worker, "last");
}

void migrate_data_next_round(void)
{
	data.then = nullptr;
	if (!can_send_rounds())
		return;
	migrate_worker_rt_priority(&data.worker, false);
	if (data.state != TRANSFER_COMPLETE || !data.stays_frozen)
		worker_tell(&data.worker, "abort");
	data.stays_frozen = false;
	data.obsolete = data.awaited;
	data.round = (struct supervisor_request){0};
	end_transfer(TRANSFER_RUNS, "");
}

bool migrate_data_is_shadow(void)
{
	return data.role == KEEPS_SHADOW && data.state != TRANSFER_COMPLETE;
}

void migrate_data_then(void (*then)(void))
{
	data.stays_frozen = true;
	if (data.state == TRANSFER_RUNS)
		data.then = then;
	else
		then();
}

/* The caller may remove the staging directories next, so a receiver that is at work must have exited. */
void migrate_data_stop(void)
{
	if (data.state == TRANSFER_RUNS && migration.dirs == DIRS_STAGED)
		worker_stop(&data.worker);
	else
		worker_dismiss(&data.worker);
	data.then = nullptr;
	data.role = FOR_MIGRATION;
	end_transfer(TRANSFER_NONE, "");
}

void migrate_data_requester_gone(unsigned int conn)
{
	if (data.role == FOR_MIGRATION && data.conn == conn && run.state == RUN_RUNNING)
		migrate_data_stop();
}
