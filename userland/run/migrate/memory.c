// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the memory tracker (ckpt/tracker.h) on the source node. The tracker lives from `memory-track` to the
 * end of the migration. Its requests are independent of the others, so they can overlap with `round`.
 */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>

#include "ckpt/datadir/data.h"
#include "ckpt/memory/source/survey.h"
#include "ckpt/tracker.h"
#include "ckpt/processes.h"
#include "ckpt/workers/workers.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/write_tracking.h"
#include "userland/lib/bpf/inspect/task_state.h"
#include "userland/lib/proto/supervisor/workers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/lib/bpf/inspect/worker_state.h"

static pid_t ipc_init(void)
{
	return run.opts.ipc_host ? 0 : run.ns.init;
}

/* ---- In the tracker ---- */

static void progress(uint64_t bytes, uint64_t of)
{
	migrate_report_progress("memory", bytes, of);
}

static pid_t *list_pids(void)
{
	return app_ns_list_pids(&run.ns);
}

/* The supervisor may have started workers since it forked the tracker. */
static void note_workers(json_t *workers)
{
	for (size_t i = 0; i < APP_NS_WORKERS; i++)
		run.ns.workers[i] = (pid_t)json_integer_value(json_array_get(workers, i));
}

static int run_round(char error[CKPT_ERROR_MAX])
{
	const int64_t began_ms = monotonic_ms();
	struct memory_tracker_round_stats round;
	const int err = memory_tracker_run_precopy_round(&round, error);

	if (!err)
		worker_reply(ENCODE(memory_round_reply, .bytes = round.bytes, .left = round.left,
				    .untracked = round.untracked, .comparison_due = round.comparison_due,
				    .lanes = round.lanes, .ms = (uint64_t)(monotonic_ms() - began_ms)));
	else if (memory_tracker_recover())
		return REPORT(.error = {error, .kind = KIND_INTERRUPTED}, .done = true);
	return err;
}

/* The dump worker reports a failure that the tracker survives. */
static int serve_dump(const struct migration_plan *plan, char error[CKPT_ERROR_MAX])
{
	_close_ int worker = jsonline_take_fd(&worker_line);
	const int err = memory_tracker_run_rounds_and_serve_dump(worker, plan->dir, plan->verify, error);

	return memory_tracker_recover() ? 0 : err;
}

/* After its work the tracker waits to be killed, because ending the protection would lengthen the freeze. */
static int track(json_t *json, int stream)
{
	const struct job_order order = DECODE(job_order, json);
	const struct migration_plan *plan = &order.plan;
	char error[CKPT_ERROR_MAX] = "";
	struct jsonline *to = &worker_line;
	json_t *line;
	int err = 0;

	prctl(PR_SET_NAME, "ssi-tracker");
	if (plan->shadow)
		memory_tracker_serve_shadow(plan->overcommits);
	memory_tracker_start(stream, ipc_init(), order.flags_reader,
			     &(struct memory_tracker_hooks){.pids = list_pids, .progress = progress});
	if (plan->workers)
		workers_init_migration_source(
			&(struct worker_migration_options){plan->fastpath, plan->same_kernel, plan->verify,
							   data_dirs_resolve_symlinks(run.opts.data)},
			run.ns.init);
	while (!err && jsonline_recv(to, &line) > 0) {
		const struct worker_command command = DECODE(worker_command, line);

		note_workers(command.workers);
		if (!strcmp(command.what, "round"))
			err = run_round(error);
		else if (!strcmp(command.what, "finish"))
			err = serve_dump(plan, error);
		else if (to->start == to->len) /* a command that has been read could not interrupt it */
			memory_tracker_catch_up(to->fd);
		json_decref(line);
		if (!err && plan->shadow && to->start == to->len)
			memory_tracker_idle(to->fd);
	}
	return err ? migrate_report(err, 0, error) : 0;
}

/* ---- In the supervisor ---- */

static struct {
	struct worker worker;
	struct supervisor_request rq; /* the pending `memory-round` */
	bool asked;
	uint64_t bytes;		    /* sent in the requested rounds */
	char error[CKPT_ERROR_MAX]; /* why the tracker has ended */
	enum error_kind kind;
} tracker;

static json_t *command_for(const char *what)
{
	json_auto_t *workers = json_array();

	for (size_t i = 0; i < APP_NS_WORKERS; i++)
		json_array_append_new(workers, json_integer(run.ns.workers[i]));
	return ENCODE(worker_command, what, .workers = workers);
}

static void end_tracker(const char *why)
{
	if (tracker.worker.busy || !*tracker.error)
		snprintf(tracker.error, sizeof(tracker.error), "%s", why);
	if (tracker.rq.conn ==
	    SUPERVISOR_SELF) /* the next tracker may start at once, and needs the mappings */
		worker_stop(&tracker.worker);
	worker_dismiss(&tracker.worker);
	if (tracker.asked)
		supervisor_refuse(tracker.rq, tracker.kind, MIGRATE_UNHARMED, "%s", tracker.error);
	tracker.asked = false;
}

void migrate_memory_stop(void)
{
	end_tracker("the operation was aborted");
}

static void on_tracker_exit(void)
{
	end_tracker("the memory tracker was killed");
}

static void on_tracker_message(const struct worker_report *report)
{
	if (report->event) {
		if (tracker.rq.conn != SUPERVISOR_SELF)
			supervisor_event(json_incref(report->event));
	} else if (report->done) { /* only this round has failed */
		tracker.asked = false;
		supervisor_refuse(tracker.rq, KIND_INTERRUPTED, MIGRATE_UNHARMED, "%s", report->error.text);
	} else if (report->error.text) {
		tracker.kind = error_cause(report->json);
		end_tracker(report->error.text);
	} else if (tracker.asked) {
		tracker.asked = false;
		tracker.bytes += DECODE(memory_round_reply, report->json).bytes;
		supervisor_ok(tracker.rq, json_copy(report->json));
	}
}

static json_t *stream_offer(const pid_t *pids, uint64_t untracked)
{
	json_auto_t *pipes = migrate_pipes_json(false);

	return ENCODE(memory_offer, .ready.pipes = pipes, .untracked = untracked,
		      .ready.without_init = lifecycle_can_omit_init(pids));
}

static json_t *workers_offer(const struct worker_eligibility_verdicts *verdicts, const pid_t *pids)
{
	json_t *offer = worker_verdicts_summary_to_json(verdicts, pids);

	json_object_set_new(offer, "format", json_integer(workers_format()));
	if (run.ns.nested)
		json_object_set_new(offer, "why", json_string("the application runs in a container image"));
	else if (!workers_format())
		json_object_set_new(offer, "why",
				    json_string("the source node is not amd64 with Linux 6.12 or later"));
	return offer;
}

struct worker_eligibility_verdicts migrate_examine_workers(const pid_t *pids, bool with_workers)
{
	return workers_predict_eligibility(with_workers && !run.ns.nested ? pids : nullptr,
					   data_dirs_resolve_symlinks(run.opts.data));
}

void migrate_memory_offer(const pid_t *pids, const struct worker_eligibility_verdicts *verdicts,
			  struct check_reply *reply)
{
	_free_ pid_t *others = worker_verdicts_list_criu_pids(verdicts, PIDS_OF_HOST, pids);
	const bool has_workers = worker_verdicts_count_workers(verdicts) >= WORKERS_FAMILY_MIN;
	const struct memory_survey survey =
		memory_survey(pids, has_workers ? others : pids, ipc_init(), migrate_tracks());
	_free_ pid_t *migrated = migrate_pids_without_init(pids);

	reply->workers = workers_offer(verdicts, migrated);
	reply->workers_pay = has_workers && survey.pays;
	reply->footprint = ENCODE_NEW(footprint, survey.footprint);
	memory_survey_add_notes(&survey, reply->notes);
	if (survey.total > reply->memory)
		reply->memory = survey.total;
	if (survey.pays)
		reply->memory_stream = stream_offer(pids, survey.frozen);
	else
		reply->frozen_memory = survey.frozen;
}

void migrate_memory_limit_plan(struct migration_plan *plan)
{
	plan->memory_stream = plan->memory_stream && write_tracking_works() && task_flags_reader();
	plan->workers = plan->workers && plan->memory_stream && !run.ns.nested && workers_format();
}

void migrate_memory_measure(const pid_t *pids, struct check_reply *reply)
{
	const struct footprint measured = memory_survey_footprint(pids, ipc_init());

	reply->footprint = ENCODE_NEW(footprint, measured);
}

void op_memory_track(struct supervisor_request rq, const struct plan_request *args, int fd)
{
	_close_ int stream = fd;
	int err;

	if (!migrate_begin(rq))
		return;
	migrate_memory_stop();
	tracker.rq = rq;
	tracker.bytes = 0;
	*tracker.error = '\0';
	tracker.kind = KIND_BUSY; /* unless the tracker reports why it ends */
	tracker.worker.on_message = on_tracker_message;
	tracker.worker.ended = on_tracker_exit;
	if (args->plan.workers) /* the tracker cannot load them, and the workers of a shadow may not exist yet */
		worker_readers_load();
	err = stream < 0 || !args->plan.dir ? -EINVAL
					    : worker_fork(&tracker.worker, track,
							  ENCODE(job_order, .plan = args->plan,
								 .flags_reader = task_flags_reader()),
							  take_fd(stream));
	if (err < 0)
		migrate_refuse(err == -EINVAL ? KIND_FAILED : KIND_BUSY, MIGRATE_UNHARMED, strerror(-err));
	else
		migrate_answer_ok(nullptr);
}

void op_memory_round(struct supervisor_request rq, const struct empty *args, int fd)
{
	close_fd(&fd);
	if (tracker.asked) {
		supervisor_refuse(rq, KIND_BUSY, "wait until it has finished",
				  "another round is in progress");
		return;
	}
	tracker.rq = rq;
	tracker.asked = true;
	/* A tracker that has failed reports its reason next. */
	if (worker_send(&tracker.worker, command_for("round")) < 0 && !tracker.worker.busy)
		on_tracker_exit();
}

const char *migrate_memory_error(void)
{
	return tracker.worker.busy ? nullptr
	       : *tracker.error	   ? tracker.error
				   : "the memory is not being tracked";
}

void migrate_memory_catch_up(void)
{
	worker_send(&tracker.worker, command_for("catch-up"));
}

enum error_kind migrate_memory_error_kind(void)
{
	return tracker.kind;
}

void migrate_memory_follow(int worker)
{
	json_t *command = command_for("finish");

	/* If the tracker has just died, the worker finds its end of the socket closed. */
	if (tracker.worker.busy)
		jsonline_send(&tracker.worker.line, command, &worker, 1);
	json_decref(command);
}

void migrate_memory_wake(void)
{
	if (tracker.worker.busy && procfs_stat(tracker.worker.pid).state == 'T')
		kill(tracker.worker.pid, SIGCONT);
}

void migrate_memory_hurry(bool on)
{
	migrate_worker_rt_priority(&tracker.worker, on);
}

json_t *migrate_memory_count(const struct worker_report *held, const pid_t *pids, struct dump_reply reply)
{
	const uint64_t before = held->memory_before, frozen = held->memory_frozen;
	_verdicts_ verdicts = worker_verdicts_load(migration.dir);
	json_t *json;

	reply.bytes += frozen;
	if (migration.plan.workers)
		reply.workers = worker_verdicts_summary_to_json(&verdicts, pids);
	json = ENCODE_NEW(dump_reply, reply);
	if (migration.plan.memory_stream)
		json_object_update_new(json, ENCODE(dump_memory, .bytes = tracker.bytes + before + frozen,
						    .followed = before, .compared = held->memory_compared));
	return json;
}

void migrate_memory_requester_gone(unsigned int conn)
{
	if (tracker.rq.conn == conn && run.state == RUN_RUNNING)
		migrate_memory_stop();
}
