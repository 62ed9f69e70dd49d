// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the memory tracker (ckpt/tracker.h) on the source node. The tracker lives from `memory-track` to the
 * end of the migration. Its requests are independent of the others, so they can overlap with `round`.
 */
#include <errno.h>
#include <sched.h>
#include <string.h>
#include <sys/prctl.h>

#include "ckpt/datadir/data.h"
#include "ckpt/memory/survey.h"
#include "ckpt/tracker.h"
#include "ckpt/processes.h"
#include "ckpt/workers/workers.h"
#include "userland/lib/loaders/task_state.h"
#include "userland/lib/proto/workers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json_fields.h"
#include "userland/run/migrate/migrate_int.h"

#define PROGRESS_MS 250
#define REMEDY	    "the application continues to run; try again"

static pid_t ipc_init(void)
{
	return run.opts.ipc_host ? 0 : run.ns.init;
}

/* ---- In the tracker ---- */

static struct jsonline *supervisor;

static void report(json_t *line)
{
	jsonline_send(supervisor, line, NULL, 0);
	json_decref(line);
}

static void progress(uint64_t bytes, uint64_t of)
{
	static int64_t told_ms;

	told_ms = told_ms ?: monotonic_ms();
	if (monotonic_ms() - told_ms < PROGRESS_MS)
		return;
	told_ms = monotonic_ms();
	report(json_pack("{s{ss ss sI sI}}", "event", "kind", "progress", "what", "memory", "bytes",
			 (json_int_t)bytes, "of", (json_int_t)of));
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
		report(json_pack("{sI sI sI sI}", "bytes", (json_int_t)round.bytes, "left",
				 (json_int_t)round.left, "untracked", (json_int_t)round.untracked, "ms",
				 (json_int_t)(monotonic_ms() - began_ms)));
	return err;
}

/* After its work the tracker waits to be killed, because ending the protection would lengthen the freeze. */
static int track(struct jsonline *to, json_t *order, int stream)
{
	char error[CKPT_ERROR_MAX] = "";
	json_t *command;
	int err = 0;

	prctl(PR_SET_NAME, "ssi-tracker");
	supervisor = to;
	memory_tracker_start(stream, ipc_init(), (unsigned int)field_int(order, "flags_reader"),
			     &(struct memory_tracker_hooks){.pids = list_pids, .progress = progress});
	if (field_true(order, "workers"))
		workers_init_migration_source(
			&(struct worker_migration_options){
				field_true(order, "fastpath"), field_true(order, "same_kernel"),
				field_true(order, "verify"), data_dirs_resolve_symlinks(run.opts.data)},
			run.ns.init);
	while (!err && jsonline_recv(to, &command) > 0) {
		note_workers(json_object_get(command, "workers"));
		err = field_equals(command, "do", "round")
			      ? run_round(error)
			      : memory_tracker_run_rounds_and_serve_dump(jsonline_take_fd(to),
									 field_string(order, "dir"),
									 field_true(order, "verify"), error);
		json_decref(command);
	}
	return err ? migrate_report(to, err, 0, error) : 0;
}

/* ---- In the supervisor ---- */

static struct {
	struct worker worker;
	struct supervisor_request rq; /* the pending `memory-round` */
	bool asked;
	uint64_t bytes;		    /* sent in the requested rounds */
	char error[CKPT_ERROR_MAX]; /* why the tracker has ended */
} tracker;

static json_t *command_for(const char *what)
{
	json_t *workers = json_array();

	for (size_t i = 0; i < APP_NS_WORKERS; i++)
		json_array_append_new(workers, json_integer(run.ns.workers[i]));
	return json_pack("{ss so}", "do", what, "workers", workers);
}

static void end_tracker(const char *why)
{
	if (tracker.worker.busy || !*tracker.error)
		snprintf(tracker.error, sizeof(tracker.error), "%s", why);
	worker_dismiss(&tracker.worker);
	if (tracker.asked)
		supervisor_error(tracker.rq, REMEDY, "%s", tracker.error);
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

static void on_tracker_message(json_t *message)
{
	json_t *event = json_object_get(message, "event");

	if (event) {
		supervisor_event(json_incref(event));
	} else if (field_string(message, "error")) {
		end_tracker(field_string(message, "error"));
	} else if (tracker.asked) {
		tracker.asked = false;
		tracker.bytes += (uint64_t)field_int(message, "bytes");
		supervisor_ok(tracker.rq, json_copy(message));
	}
}

static json_t *stream_offer(const pid_t *pids, uint64_t untracked)
{
	uint64_t ino[3];

	migrate_pipes(ino, false);
	return json_pack("{s[III] sb sI}", "pipes", (json_int_t)ino[0], (json_int_t)ino[1],
			 (json_int_t)ino[2], "alone",
			 run.main_pid && ckpt_can_omit_init_process(pids, run.pid, run.main_pid), "untracked",
			 (json_int_t)untracked);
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

void migrate_memory_offer(const pid_t *pids, bool with_workers, json_t *reply)
{
	_verdicts_ verdicts = workers_predict_eligibility(with_workers && !run.ns.nested ? pids : NULL,
							  data_dirs_resolve_symlinks(run.opts.data));
	_free_ pid_t *others = worker_verdicts_list_criu_pids(&verdicts, PIDS_OF_HOST, pids);
	const bool has_workers = worker_verdicts_count_workers(&verdicts) >= WORKERS_FAMILY_MIN;
	const struct memory_survey survey =
		memory_survey(pids, has_workers ? others : pids, ipc_init(), migrate_tracks());
	_free_ pid_t *migrated = migrate_pids_without_init(pids);

	json_object_set_new(reply, "workers", workers_offer(&verdicts, migrated));
	json_object_set_new(reply, "footprint", footprint_to_json(survey.footprint));
	json_object_set_new(reply, "workers_pay", json_boolean(has_workers && survey.pays));
	memory_survey_add_notes(&survey, json_object_get(reply, "notes"));
	if ((json_int_t)survey.total > field_int(reply, "memory"))
		json_object_set_new(reply, "memory", json_integer((json_int_t)survey.total));
	if (survey.pays)
		json_object_set_new(reply, "memory_stream", stream_offer(pids, survey.frozen));
	else
		json_object_set_new(reply, "frozen_memory", json_integer((json_int_t)survey.frozen));
}

void migrate_memory_measure(const pid_t *pids, json_t *reply)
{
	json_object_set_new(reply, "footprint", footprint_to_json(memory_survey_footprint(pids, ipc_init())));
}

void migrate_memory_track(struct supervisor_request rq, json_t *args, int fd)
{
	_close_ int stream = fd;
	int err;

	if (!migrate_begin(rq, run.state == RUN_RUNNING, "a running application"))
		return;
	migrate_memory_stop();
	tracker.rq = rq;
	tracker.bytes = 0;
	json_object_set_new(args, "flags_reader", json_integer(task_flags_reader()));
	*tracker.error = '\0';
	tracker.worker.on_message = on_tracker_message;
	tracker.worker.ended = on_tracker_exit;
	err = stream < 0 || !field_string(args, "dir")
		      ? -EINVAL
		      : worker_fork(&tracker.worker, track, json_incref(args), take_fd(stream));
	if (err < 0)
		migrate_answer_error(REMEDY, strerror(-err));
	else
		migrate_answer_ok(NULL);
}

void migrate_memory_round(struct supervisor_request rq, json_t *args, int fd)
{
	close_fd(&fd);
	if (tracker.asked) {
		supervisor_error(rq, "wait until it has finished", "another round is in progress");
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
	return tracker.worker.busy ? NULL
	       : *tracker.error	   ? tracker.error
				   : "the memory is not being tracked";
}

void migrate_memory_follow(int worker)
{
	json_t *command = command_for("finish");

	/* If the tracker has just died, the worker finds its end of the socket closed. */
	if (tracker.worker.busy)
		jsonline_send(&tracker.worker.line, command, &worker, 1);
	json_decref(command);
}

void migrate_memory_hurry(void)
{
	if (tracker.worker.busy)
		sched_setscheduler(tracker.worker.pid, SCHED_RR,
				   &(struct sched_param){.sched_priority = CKPT_RT_PRIORITY});
}

void migrate_memory_count(json_t *held, const pid_t *pids, json_t *reply)
{
	const json_int_t before = field_int(held, "memory_before"), frozen = field_int(held, "memory_frozen");
	_verdicts_ verdicts = worker_verdicts_load(migration.dir);

	if (!migration.terms.memory_stream)
		return;
	if (migration.terms.workers)
		json_object_set_new(reply, "workers", worker_verdicts_summary_to_json(&verdicts, pids));
	json_object_update_new(reply, json_pack("{sI sI sI sI}", "bytes", field_int(reply, "bytes") + frozen,
						"compared_bytes", field_int(held, "memory_compared"),
						"followed_bytes", before, "memory_stream_bytes",
						(json_int_t)tracker.bytes + before + frozen));
}

void migrate_memory_requester_gone(unsigned int conn)
{
	if (tracker.rq.conn == conn && run.state == RUN_RUNNING)
		migrate_memory_stop();
}
