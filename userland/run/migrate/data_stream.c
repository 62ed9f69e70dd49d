// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the two ends of the stream of the data directories (ckpt/datastream/stream.h). Each is a worker that lives
 * for one migration, beside the workers of the other requests.
 *
 * The sender is told "round", "frozen" and "last".
 */
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/prctl.h>

#include "ckpt/criu/oom_score.h"
#include "ckpt/datastream/stream.h"
#include "ckpt/processes.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/cleanup.h"
#include "userland/run/base/cgroup.h"
#include "userland/run/migrate/migrate_int.h"

enum transfer { TRANSFER_NONE, TRANSFER_RUNS, TRANSFER_COMPLETE, TRANSFER_FAILED, TRANSFER_KILLED };

static struct {
	enum transfer state;
	struct worker worker;
	char error[CKPT_ERROR_MAX];
	unsigned int conn;		 /* of the netd that has started the sender */
	struct supervisor_request round; /* awaits the sender's answer */
	void (*then)(void);		 /* awaits the end of the transfer */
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
	json_auto_t *encoded = NULL;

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
	bool verify, follows, complete;
	uint64_t reported; /* data_transfer_stats.sent in the last reply */
	struct data_transfer_stats before_freeze;
	char error[CKPT_ERROR_MAX];
};

static int send_round(struct sending *s, bool may_pause)
{
	struct data_transfer_stats stats;
	int err;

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

static int obey(struct sending *s, struct worker_command command)
{
	s->follows |= command.follow;
	if (!strcmp(command.what, "round"))
		return send_round(s, command.may_pause);
	if (!strcmp(command.what, "last"))
		return send_last(s);
	s->follows = false;
	s->before_freeze = data_sender_get_transfer_stats(s->sender);
	return data_sender_run_sync_pass(s->sender, DATA_PASS_FROZEN, s->error);
}

static int send_step(struct sending *s)
{
	json_t *command;
	int err = jsonline_next(&worker_line, &command);

	if (err > 0) {
		err = obey(s, DECODE(worker_command, command));
		json_decref(command);
	} else if (poll(&(struct pollfd){.fd = worker_line.fd, .events = POLLIN}, 1, DATA_COLLECT_MS) > 0) {
		err = jsonline_fill(&worker_line) > 0 ? 0 : -EPIPE;
	} else if (s->follows) {
		err = data_sender_run_sync_pass(s->sender, DATA_PASS_FOLLOW, s->error);
	} else {
		data_sender_collect_file_changes(s->sender);
	}
	return err;
}

static int send_worker(json_t *order, int fd)
{
	char cgroup[PATH_MAX];
	const struct data_sender_config source = {run.opts.data, cgroup, application_pids, tell_progress,
						  wait_for_aio_requests};
	struct sending s = {.verify = DECODE(migration_plan, order).verify};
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

static int open_target(struct data_receiver_target_dir *t, const char *dir, char error[CKPT_ERROR_MAX])
{
	const int copy = data_copy_make(dir), spare = copy < 0 ? copy : data_copy_make_spare(dir);

	*t = (struct data_receiver_target_dir){dir, copy, spare, data_copy_open_old(dir)};
	if (spare < 0)
		snprintf(error, CKPT_ERROR_MAX, "cannot create the target node's copy of %.800s: %s", dir,
			 strerror(-spare));
	return spare < 0 ? spare : 0;
}

static int receive_worker(json_t *order, int fd)
{
	_free_ struct data_receiver_target_dir *targets =
		must(calloc((size_t)run.opts.n_data, sizeof(*targets)));
	char error[CKPT_ERROR_MAX] = "";
	int err = 0;

	prctl(PR_SET_NAME, "ssi-data");
	oom_score_volunteer();
	for (int i = 0; !err && i < run.opts.n_data; i++)
		err = open_target(&targets[i], run.opts.data[i], error);
	if (err)
		data_stream_refuse_with_error(fd, error);
	else
		err = data_stream_receive_directories(targets, (unsigned int)run.opts.n_data, fd,
						      tell_complete, error);
	return err ? migrate_report(-EIO, 0, error) : await_kill();
}

/* ---- code that runs in the supervisor ---- */

void migrate_data_hurry(void)
{
	if (data.worker.busy)
		sched_setscheduler(data.worker.pid, SCHED_RR, &(struct sched_param){CKPT_RT_PRIORITY});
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
	answer_round(NULL);
	if (then)
		then();
}

static void on_message(const struct worker_report *report)
{
	if (report->event)
		supervisor_event(json_incref(report->event));
	else if (report->error.text)
		end_transfer(TRANSFER_FAILED, report->error.text);
	else if (report->complete)
		end_transfer(TRANSFER_COMPLETE, "");
	else
		answer_round(report->json);
}

static void on_exit_of_worker(void)
{
	if (data.state == TRANSFER_RUNS)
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
	err = worker_fork(&data.worker, fn, json_incref(args), fd);
	data.state = err < 0 ? TRANSFER_NONE : TRANSFER_RUNS;
	if (err < 0)
		supervisor_refuse(rq, KIND_BUSY, "try again", "%s", strerror(-err));
	else
		supervisor_ok(rq, NULL);
}

static bool fits(struct supervisor_request rq, bool state_fits, int fd)
{
	if (state_fits && fd >= 0 && migrate_data() && run.opts.n_data)
		return true;
	close_fd(&fd);
	supervisor_error(rq, NULL, "the data directories cannot be streamed in the state %s",
			 run_state_name(run.state));
	return false;
}

void migrate_data_send(struct supervisor_request rq, const struct plan_request *args, int fd)
{
	if (fits(rq, run.state == RUN_RUNNING, fd))
		start_worker(rq, args->json, fd, send_worker);
}

/* A pre-dump of CRIU fails if it finds the processes stopped. None runs beside the tracker or the last round. */
static bool may_pause_application(const struct data_round_request *args)
{
	return args->follow || !migrate_tracks() || !migrate_memory_error();
}

void migrate_data_round(struct supervisor_request rq, const struct data_round_request *args, int fd)
{
	close_fd(&fd);
	answer_round(NULL);
	data.round = rq;
	if (data.state != TRANSFER_RUNS)
		answer_round(NULL);
	else
		worker_tell(&data.worker, "round", .follow = args->follow,
			    .may_pause = may_pause_application(args));
}

void migrate_data_recv(struct supervisor_request rq, const struct empty *args, int fd)
{
	const bool waits = (run.state == RUN_WAITING || run.state == RUN_MOVED) &&
			   migration.dirs <= DIRS_STAGED;

	if (!fits(rq, waits && app_prepare() == 0, fd))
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
		worker_tell(&data.worker, "last");
}

void migrate_data_then(void (*then)(void))
{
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
	data.then = NULL;
	end_transfer(TRANSFER_NONE, "");
}

void migrate_data_requester_gone(unsigned int conn)
{
	if (data.conn == conn && run.state == RUN_RUNNING)
		migrate_data_stop();
}
