// SPDX-License-Identifier: GPL-2.0
/* Adds jobs to the queue and lists them; see jobs.h. */
#include "jobs.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "admission.h"
#include "job_entry.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/netd/placement/place.h"
#include "start_on.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/commands/app_shadow.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/apps_rules.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/vips/vips_publish.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define FILES_RESERVED 512

void jobs_on_supervisor_changed(struct netd *n, const char *name)
{
	if (queued_job_find_table_entry(n, name))
		job_admission_schedule_recheck(name);
}

/* ---- job-submit ---- */

struct submission {
	struct netd *netd;
	struct ctl_request *request;
	struct queued_job job;
	bool again;
};

static size_t arriving; /* new jobs that the queue does not show yet */

static void submission_free(struct submission *s)
{
	arriving -= !s->again;
	free(s);
}

static void refuse_name(struct ctl_request *r, const char *name)
{
	ctl_fail(r, KIND_NAME_TAKEN, "choose another name, or omit --name",
		 "%s: a job or an application with this name already exists", name);
}

/* Admissions have a later log index, so the supervisor can tell them from those of an earlier submission. */
static void on_submitted(void *arg, const struct kddm_batch_result *result)
{
	struct submission *s = arg;
	int err = kddm_result_error(result);

	if (err == -EEXIST)
		refuse_name(s->request, s->job.name);
	else if (err < 0)
		ctl_reply_table_write_error(s->request, err, s->job.name);
	else
		ctl_reply_ok(s->request, json_pack("[{sI}]", "ticket", (json_int_t)result->index));
	submission_free(s);
}

static void submit(struct submission *s)
{
	struct kddm_batch *b = s->netd->apps ? kddm_batch_new(s->netd->kddm, true) : nullptr;

	if (!b) {
		ctl_fail(s->request, KIND_BUSY, "try again", "netd is shutting down");
		submission_free(s);
		return;
	}
	if (!s->again)
		vips_declare_app(s->netd, b, s->job.name, nullptr);
	job_entry_add_write_to_batch(s->netd, b, &s->job);
	kddm_batch_set_note(b, ctl_request_note(s->again ? nullptr : s->request));
	kddm_batch_submit(b, on_submitted, s);
}

static void on_checked(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct submission *s = arg;

	if (outcome != PLAN_NEVER) {
		submit(s);
		return;
	}
	ctl_fail(s->request, CTL_FAILED, "`netctl load` shows the capacity; nodes that are down do not count",
		 "the job can never start: %s", reason);
	submission_free(s);
}

/* Only the capacity of the nodes matters, so all are closed. */
static void check_capacity(struct netd *n, struct submission *s)
{
	struct app_rules rules = s->job.rules;
	const struct placement_query query = {
		s->job.name, &rules, RULES_START, PLACE_START_AGE_MS, placement_adjust_to_choose_no_node,
		on_checked,  s};
	const char *pin = s->job.pin ? member_node_name(n->member, s->job.pin) : nullptr;
	enum rules_verdict verdict = app_rules_check(&rules, RULES_START, pin, false);

	if (pin)
		snprintf(rules.nodes, sizeof(rules.nodes), "%s", pin);
	if (verdict != RULES_ALLOW)
		on_checked(s, 0, PLAN_NEVER, app_rules_text(verdict));
	else
		placement_choose_node_by_policy_or_planner(n, &query);
}

/* Returns false after failing the request. A job that is submitted again keeps its place. */
static bool read_submission(struct netd *n, struct ctl_request *r, const struct job_submit_arguments *given,
			    struct queued_job *job)
{
	const char *name = given->name ?: "", *pin = given->node ?: "";
	const bool again = given->again;
	struct queued_job old;
	bool queued = job_entry_parse(queued_job_find_table_entry(n, name), &old);

	if (!*pin && given->data) /* the job starts where its directories are */
		pin = member_own_node_name(n->member);
	job->owner = member_own_node_number(n->member);
	job->uid = (uint32_t)given->uid;
	job->since_ms = queued && again ? old.since_ms : (uint64_t)realtime_ms();
	job->order = queued && again ? old.order : 0;
	job->version = queued ? old.version : KDDM_ABSENT;
	snprintf(job->name, sizeof(job->name), "%s", name);
	snprintf(job->cmd, sizeof(job->cmd), "%s", given->cmd ?: "");
	if (app_rules_parse(given->rules, &job->rules) || !app_name_is_valid(name))
		ctl_fail(r, CTL_USAGE, "submit jobs with ssi-run --job", "job-submit: bad arguments");
	else if (strlen(name) > JOB_NAME_LEN)
		ctl_fail(r, CTL_USAGE, "use at most 59 characters (--name)",
			 "%s: the name is too long for a job", name);
	else if (queued ? old.owner != job->owner
			: !again && tables_read_app_record(&n->sets, name, nullptr, nullptr))
		refuse_name(r, name);
	else
		return (again || placement_rules_validate_node_names(n, r, &job->rules)) &&
		       (!*pin || (job->pin = placement_find_eligible_node_or_reply_error(n, r, pin)));
	return false;
}

/* netd has a connection to each job that waits on this node, and needs files for its other work too. */
static size_t own_limit(void)
{
	struct rlimit files = {0};

	getrlimit(RLIMIT_NOFILE, &files);
	return files.rlim_cur > FILES_RESERVED ? (files.rlim_cur - FILES_RESERVED) / 4 * 3 : 0;
}

/* Returns false after failing the request. */
static bool has_room(struct netd *n, struct ctl_request *r)
{
	unsigned int limit = member_get_setting_uint(n->member, "queue_max");

	if (job_admission_count_queued() + arriving >= limit)
		ctl_fail(r, CTL_FAILED, "wait until jobs have started, or run `netctl set queue_max N`",
			 "the job queue is full: its limit is %u jobs", limit);
	else if (job_admission_count_submitted_here() + arriving >= own_limit())
		ctl_fail(r, CTL_FAILED,
			 "submit the job on another node, or raise LimitNOFILE of netd.service",
			 "the job queue is full: netd's limit of open files permits %zu jobs from this node",
			 own_limit());
	else
		return true;
	return false;
}

static void ctl_job_submit(void *arg, struct ctl_request *r, json_t *args)
{
	_free_ struct submission *s = must(malloc(sizeof(*s)));
	const struct job_submit_arguments given = DECODE(job_submit_arguments, args);
	const bool again = given.again;

	*s = (struct submission){.netd = arg, .request = r, .again = again};
	if (!read_submission(arg, r, &given, &s->job) || (!again && !has_room(arg, r)))
		return;
	arriving += !again;
	if (again)
		submit(take_ptr(s));
	else
		check_capacity(arg, take_ptr(s));
}

/* ---- jobs ---- */

struct listing {
	struct netd *netd;
	json_t *rows;
	json_t *user; /* the name of `uid`, because consecutive jobs usually have the same user */
	uint32_t uid;
};

static json_t *user_name(struct listing *l, uint32_t uid)
{
	const struct passwd *pw;

	if (l->user && l->uid == uid)
		return l->user;
	pw = getpwuid(uid);
	json_decref(l->user);
	l->uid = uid;
	l->user = pw ? jsonline_string(pw->pw_name, SIZE_MAX) : json_sprintf("%u", uid);
	return l->user;
}

static json_t *add_row(struct listing *l, const struct queued_job *job, enum app_life_state state)
{
	struct member *m = l->netd->member;
	json_t *o = json_pack("{ss ss ss? si sI sO ss so}", "job", job->name, "state",
			      app_state_word(state, APP_WORDS_JOBS), "node",
			      job->node ? member_node_name(m, job->node) : nullptr, "cpus",
			      (int)job->rules.cpus, "memory", (json_int_t)job->rules.memory, "user",
			      user_name(l, job->uid), "origin", member_node_name(m, job->owner), "cmd",
			      jsonline_string(job->cmd, SIZE_MAX));

	ctl_json_set_time_field(o, "since", job->since_ms);
	json_array_append_new(l->rows, o);
	return o;
}

/* `obj` is an application or NULL. */
static void add_started(struct listing *l, const struct kddm_object *obj, bool is_suspended)
{
	struct queued_job job;
	struct app_record v;
	json_t *row;

	if (!obj)
		return;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (!v.rules.job)
		return;
	job = (struct queued_job){.node = v.node,
				  .uid = v.uid,
				  .since_ms = v.since_ms,
				  .rules = v.rules,
				  .owner = v.caller ?: v.origin};
	tables_key_to_app_name(obj, job.name);
	snprintf(job.cmd, sizeof(job.cmd), "%s", v.cmd);
	row = add_row(l, &job, is_suspended ? APP_IS_SUSPENDED : app_status(l->netd, job.name).state);
	json_object_set_new(row, "attached", json_boolean(!(v.flags & APP_DETACHED)));
}

/* A job has one row, which is that of its successor if that is a job too. */
static void add_suspended(struct listing *l, const struct kddm_object *copy)
{
	struct app_record successor;
	struct kddm_object app;

	if (!copy || suspended_origin(copy) != OBJECT_APPS)
		return;
	app = suspended_original(copy);
	if (!tables_read_app_record(&l->netd->sets, ((const struct suspended_record *)copy->value)->app,
				    &successor, nullptr) ||
	    !successor.rules.job)
		add_started(l, &app, true);
}

static void add_queued(struct listing *l, const struct queued_job *job)
{
	if (!job_entry_has_started(l->netd, job))
		add_row(l, job, job->node ? APP_IS_STARTING : APP_IS_QUEUED);
}

static void list_one(struct listing *l, const char *name)
{
	struct queued_job job;

	add_started(l, kddm_find_object(l->netd->sets.apps, name, strlen(name)), false);
	add_suspended(l, suspended_find_app(&l->netd->sets, name, nullptr));
	if (job_entry_parse(queued_job_find_table_entry(l->netd, name), &job))
		add_queued(l, &job);
}

static void list_all(struct listing *l)
{
	struct kddm_set *table = job_entry_get_table(l->netd);
	_free_ struct queued_job *jobs = must(calloc(kddm_count_objects(table) + 1, sizeof(*jobs)));
	const struct kddm_object *obj;
	size_t n = 0;

	kddm_for_each(l->netd->sets.apps, obj) add_started(l, obj, false);
	kddm_for_each(l->netd->sets.suspended, obj) add_suspended(l, obj);
	for (obj = kddm_first_object(table); obj; obj = kddm_next_object(table, obj))
		n += job_entry_parse(obj, &jobs[n]);
	job_queue_sort(jobs, n);
	for (size_t i = 0; i < n; i++)
		add_queued(l, &jobs[i]);
}

static void ctl_jobs(void *arg, struct ctl_request *r, json_t *args)
{
	const char *name = DECODE(jobs_arguments, args).job;
	struct listing l = {.netd = arg, .rows = json_array()};

	if (name)
		list_one(&l, name);
	else
		list_all(&l);
	json_decref(l.user);
	app_shadow_reply(arg, r, l.rows);
}

int jobs_subsystem_init(struct netd *n)
{
	ctl_register_command(n->ctl, "job-submit", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN,
			     ctl_job_submit, n);
	ctl_register_command(n->ctl, "jobs", CTL_MEMBER, ctl_jobs, n);
	return job_admission_init(n) ?: start_on_start(n);
}
