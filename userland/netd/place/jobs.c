// SPDX-License-Identifier: GPL-2.0
/* Keeps this node's entries in the job queue and admits its jobs; see jobs.h. */
#include "jobs.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>

#include "place.h"
#include "queue.h"
#include "start_on.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/jsonline.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/apps_rules.h"
#include "userland/netd/apps/constraints.h"
#include "userland/netd/apps/job_key.h"
#include "userland/netd/apps/supervisors.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/member/member.h"

#define TURN_KEY "job-admitted" /* the entry that every admission rewrites */
#define RETRY_MS 1000

static struct {
	struct netd *netd;
	struct kddm_set *table;
	uv_timer_t timer;
	bool active;  /* the queue may have entries of this node; otherwise the timer is stopped */
	bool busy;    /* a pass waits for samples or for a write */
	bool changed; /* the tables have changed during the pass */
	struct queued_job tried;
	char next[APP_NAME_MAX]; /* the job that could start when the samples last arrived, or "" */
	uint64_t turn;		 /* the version of TURN_KEY at that time */
} jobs;

/* ---- entries ---- */

struct queue {
	struct queued_job *jobs;
	size_t n;
};

static bool is_job(const struct kddm_object *obj)
{
	return obj->key_len > strlen(JOB_PREFIX) && !memcmp(obj->key, JOB_PREFIX, strlen(JOB_PREFIX));
}

static bool read_job(const struct kddm_object *obj, struct queued_job *job)
{
	char text[QUEUE_TEXT_SIZE];

	if (!obj || !is_job(obj))
		return false;
	*job = (struct queued_job){.owner = obj->owner, .version = obj->version};
	snprintf(job->name, sizeof(job->name), "%.*s", (int)(obj->key_len - strlen(JOB_PREFIX)),
		 (const char *)obj->key + strlen(JOB_PREFIX));
	snprintf(text, sizeof(text), "%.*s", (int)obj->value_len, (const char *)obj->value);
	if (!queue_parse(text, job))
		return false;
	job->order = job->order ?: obj->version;
	return true;
}

static int write_job(struct kddm_batch *b, const struct queued_job *job)
{
	const struct job_key key = job_key(job->name);
	char text[QUEUE_TEXT_SIZE];
	size_t len = queue_format(job, text);

	return kddm_grab(b, jobs.table, key.text, key.len, text, len, job->version, job->owner);
}

static bool has_started(const struct queued_job *job)
{
	return job->node && objects_app(&jobs.netd->sets, job->name, NULL, NULL);
}

/* A node whose netd is stopped cannot admit its jobs, so they must not hold up the others. */
static bool is_stalled(const struct queued_job *job)
{
	const struct node_info *owner = nodes_get(kddm_set_by_id(jobs.netd->kddm, NODES_TYPE_ID), job->owner);

	return !job->node && (!owner || owner->flags & NODE_AWAY);
}

/* Returns the jobs that have not started, in order. The caller frees the array. */
static struct queue read_queue(bool with_stalled)
{
	struct queue q = {.jobs = calloc(kddm_count(jobs.table) + 1, sizeof(*q.jobs))};
	const struct kddm_object *obj;

	for (obj = kddm_first(jobs.table); obj && q.jobs; obj = kddm_next(jobs.table, obj))
		q.n += read_job(obj, &q.jobs[q.n]) && !has_started(&q.jobs[q.n]) &&
		       (with_stalled || !is_stalled(&q.jobs[q.n]));
	queue_sort(q.jobs, q.n);
	return q;
}

/* ---- admission ---- */

static void run_pass(uv_timer_t *t);

static void end_pass(void)
{
	jobs.busy = false;
	if (jobs.active)
		uv_timer_start(&jobs.timer, run_pass, jobs.changed ? 0 : RETRY_MS, 0);
}

static void wake(void)
{
	jobs.changed = true;
	if (!jobs.busy)
		end_pass();
}

/* The next pass repeats a write that failed. */
static void on_written(void *arg, const struct kddm_result *result)
{
	end_pass();
}

static void close_all(void *arg, struct plan *p)
{
	for (size_t i = 0; i < p->n_nodes; i++)
		p->nodes[i].closed = true;
}

static void adjust(void *arg, struct plan *p)
{
	const struct kddm_object *turn = kddm_find(jobs.table, TURN_KEY, strlen(TURN_KEY));
	struct queue q = read_queue(false);
	const struct queued_job *next = queue_next(p, q.jobs, q.n, jobs.tried.owner);

	jobs.turn = turn ? turn->version : KDDM_ABSENT;
	snprintf(jobs.next, sizeof(jobs.next), "%s", next ? next->name : "");
	free(q.jobs);
	if (!strcmp(jobs.next, jobs.tried.name))
		return;
	jobs.changed |= *jobs.next; /* the query has the rules of another job, so repeat it */
	close_all(NULL, p);
}

static void on_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct kddm_batch *b = node ? kddm_batch_new(jobs.netd->kddm, true) : NULL;

	if (!b) {
		end_pass();
		return;
	}
	jobs.tried.node = node;
	write_job(b, &jobs.tried);
	kddm_put(b, jobs.table, TURN_KEY, strlen(TURN_KEY), jobs.tried.name, strlen(jobs.tried.name),
		 jobs.turn);
	kddm_submit(b, on_written, NULL);
}

static struct supervisor *supervisor_of(const struct queued_job *job)
{
	return supervisors_find(apps_supervisors(jobs.netd->apps), job->name);
}

static void try_job(void)
{
	struct app_rules rules = jobs.tried.rules;
	const struct place_query query = {.app = jobs.tried.name,
					  .rules = &rules,
					  .occasion = RULES_START,
					  .age_ms = PLACE_START_AGE_MS,
					  .adjust = adjust,
					  .done = on_chosen};

	app_rules_parse(json_object_get(supervisor_hello(supervisor_of(&jobs.tried)), "rules"), &rules);
	place_choose(jobs.netd, &query);
}

/* Returns false if the entry is no longer needed. The supervisor ignores a repeated `admit`. */
static bool settle_job(const struct queued_job *job)
{
	struct supervisor *k = supervisor_of(job);

	if (!k) /* after netd has restarted, the hello may still be on its way */
		return supervisors_connect(apps_supervisors(jobs.netd->apps), job->name) == 0;
	if (supervisor_state(k) != SUPERVISOR_STARTING)
		return false;
	if (job->node) /* also if another application has taken the name, which the start then reports */
		supervisor_call(k,
				json_pack("{ss ss sI}", "op", "admit", "node",
					  member_name(jobs.netd->member, job->node), "ticket",
					  (json_int_t)job->version),
				-1, SUPERVISOR_MS, supervisor_ignore, NULL);
	return !has_started(job);
}

/* Removes this node's obsolete entries, or else tries to admit one of its jobs. */
static void run_pass(uv_timer_t *t)
{
	struct netd *n = jobs.netd;
	struct kddm_batch *removals = NULL;
	const struct kddm_object *obj;
	struct queued_job job;

	jobs.changed = false;
	if (!apps_settled(n)) {
		end_pass();
		return;
	}
	jobs.busy = true;
	jobs.active = false;
	jobs.tried.owner = 0;
	kddm_for_each(jobs.table, obj)
	{
		if (!obj->owner || obj->owner != member_self(n->member) || !read_job(obj, &job))
			continue;
		jobs.active = true;
		if (!settle_job(&job) && (removals = removals ?: kddm_batch_new(n->kddm, false)))
			kddm_remove(removals, jobs.table, obj->key, obj->key_len, obj->version);
		else if (!job.node && (!jobs.tried.owner || !strcmp(job.name, jobs.next)))
			jobs.tried = job;
	}
	if (removals)
		kddm_submit(removals, on_written, NULL);
	else if (jobs.tried.owner && supervisor_of(&jobs.tried)) /* only its hello has all rules */
		try_job();
	else
		end_pass();
}

void jobs_supervisor_changed(struct netd *n, const char *name)
{
	if (job_entry(n, name))
		wake();
}

static void on_inserted(void *arg, const struct kddm_object *obj)
{
	jobs.active |= is_job(obj);
}

static void on_reset(void *arg)
{
	jobs.active = true;
	wake();
}

static void on_entry_done(void *arg, uint64_t index)
{
	wake();
}

/* ---- job-submit ---- */

struct submission {
	struct ctl_request *request;
	struct queued_job job;
};

static void refuse_name(struct ctl_request *r, const char *name)
{
	ctl_fail(r, SUPERVISOR_TAKEN, "choose another name, or omit --name",
		 "%s: a job or an application with this name already exists", name);
}

/* Admissions have a later log index, so the supervisor can tell them from those of an earlier submission. */
static void on_submitted(void *arg, const struct kddm_result *result)
{
	_free_ struct submission *s = arg;
	int err = kddm_result_error(result);

	if (err == -EEXIST)
		refuse_name(s->request, s->job.name);
	else if (err < 0)
		ctl_fail_status(s->request, err, s->job.name);
	else
		ctl_ok(s->request, json_pack("[{sI}]", "ticket", (json_int_t)result->index));
}

static void submit(struct submission *s)
{
	struct kddm_batch *b = jobs.netd->apps ? kddm_batch_new(jobs.netd->kddm, true) : NULL;

	if (!b) {
		ctl_fail(s->request, CTL_FAILED, "try again", "netd is shutting down");
		free(s);
		return;
	}
	write_job(b, &s->job);
	kddm_submit(b, on_submitted, s);
}

static void on_checked(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct submission *s = arg;

	if (outcome != PLAN_NEVER) {
		submit(s);
		return;
	}
	ctl_fail(s->request, CTL_FAILED,
		 "`netctl load` shows the capacity; nodes that are down or run an older release do not count",
		 "the job can never start: %s", reason);
	free(s);
}

/* Only the capacity of the nodes matters, so all are closed and the operator's policy is not asked. */
static void check_capacity(struct netd *n, struct submission *s)
{
	struct app_rules rules = s->job.rules;
	const struct place_query query = {s->job.name, &rules, RULES_START, PLACE_START_AGE_MS, close_all,
					  on_checked,  s};
	const char *pin = s->job.pin ? member_name(n->member, s->job.pin) : NULL;
	enum rules_verdict verdict = app_rules_check(&rules, RULES_START, pin, false);

	if (pin)
		snprintf(rules.nodes, sizeof(rules.nodes), "%s", pin);
	if (verdict != RULES_ALLOW)
		on_checked(s, 0, PLAN_NEVER, app_rules_text(verdict));
	else
		place_choose(n, &query);
}

/* Returns false after failing the request. A job that is submitted again keeps its place. */
static bool read_submission(struct netd *n, struct ctl_request *r, json_t *args, bool again,
			    struct queued_job *job)
{
	bool bad = false;
	const char *name = ctl_arg_string(args, "name", "", &bad),
		   *pin = ctl_arg_string(args, "node", "", &bad);
	struct queued_job old;
	bool queued = read_job(job_entry(n, name), &old);

	job->owner = member_self(n->member);
	job->uid = (uint32_t)ctl_arg_int(args, "uid", 0, INT32_MIN, UINT32_MAX, &bad);
	job->since_ms = queued && again ? old.since_ms : (uint64_t)realtime_ms();
	job->order = queued && again ? old.order : 0;
	job->version = queued ? old.version : KDDM_ABSENT;
	snprintf(job->name, sizeof(job->name), "%s", name);
	snprintf(job->cmd, sizeof(job->cmd), "%s", ctl_arg_string(args, "cmd", "", &bad));
	if (bad || app_rules_parse(json_object_get(args, "rules"), &job->rules) || !app_name_usable(name))
		ctl_fail(r, CTL_USAGE, "submit jobs with ssi-run --job", "job-submit: bad arguments");
	else if (strlen(name) > JOB_NAME_LEN)
		ctl_fail(r, CTL_USAGE, "use at most 59 characters (--name)",
			 "%s: the name is too long for a job", name);
	else if (queued ? old.owner != job->owner : !again && objects_app(&n->sets, name, NULL, NULL))
		refuse_name(r, name);
	else
		return (again || constraints_nodes_exist(n, r, &job->rules)) &&
		       (!*pin || (job->pin = constraints_find_node(n, r, pin)));
	return false;
}

static void ctl_job_submit(void *arg, struct ctl_request *r, json_t *args)
{
	_free_ struct submission *s = calloc(1, sizeof(*s));
	bool again = json_is_true(json_object_get(args, "again"));

	if (!s) {
		ctl_fail(r, CTL_FAILED, NULL, "out of memory");
		return;
	}
	s->request = r;
	if (!read_submission(arg, r, args, again, &s->job))
		return;
	if (again)
		submit(take_ptr(s));
	else
		check_capacity(arg, take_ptr(s));
}

/* ---- jobs ---- */

static json_t *job_json(struct netd *n, const struct queued_job *job, const char *state)
{
	const struct passwd *pw = getpwuid(job->uid);
	json_t *o = json_pack("{ss ss ss? si sI so ss so}", "job", job->name, "state", state, "node",
			      job->node ? member_name(n->member, job->node) : NULL, "cpus",
			      (int)job->rules.cpus, "memory", (json_int_t)job->rules.memory, "user",
			      pw ? jsonline_string(pw->pw_name, SIZE_MAX) : json_sprintf("%u", job->uid),
			      "origin", member_name(n->member, job->owner), "cmd",
			      jsonline_string(job->cmd, SIZE_MAX));

	ctl_time_set(o, "since", job->since_ms);
	return o;
}

static json_t *started_json(struct netd *n, const struct kddm_object *obj, const struct app_value *v)
{
	struct queued_job job = {.node = v->node,
				 .uid = v->uid,
				 .since_ms = v->since_ms,
				 .rules = v->rules,
				 .owner = v->caller ?: v->origin};

	objects_name(obj, job.name);
	snprintf(job.cmd, sizeof(job.cmd), "%s", v->cmd);
	return job_json(n, &job,
			v->state == APP_STARTING ? "starting"
			: v->state == APP_MOVING ? "moving"
			: v->flags & APP_FROZEN	 ? "frozen"
						 : "running");
}

static void ctl_jobs(void *arg, struct ctl_request *r, json_t *args)
{
	struct queue q = read_queue(true);
	const struct kddm_object *obj;
	json_t *list = json_array();
	struct netd *n = arg;
	struct app_value v;

	kddm_for_each(n->sets.apps, obj)
	{
		object_read(obj, &v, sizeof(v));
		if (v.rules.job)
			json_array_append_new(list, started_json(n, obj, &v));
	}
	for (size_t i = 0; i < q.n; i++)
		json_array_append_new(list, job_json(n, &q.jobs[i], q.jobs[i].node ? "starting" : "waiting"));
	free(q.jobs);
	ctl_ok(r, list);
}

int jobs_start(struct netd *n)
{
	static const struct kddm_linker linker = {
		.insert = on_inserted, .reset = on_reset, .entry_done = on_entry_done};

	jobs.netd = n;
	jobs.table = kddm_set_by_id(n->kddm, OBJECT_CONF);
	uv_timer_init(n->loop, &jobs.timer);
	uv_unref((uv_handle_t *)&jobs.timer);
	ctl_register(n->ctl, "job-submit", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN, ctl_job_submit, n);
	ctl_register(n->ctl, "jobs", CTL_MEMBER, ctl_jobs, n);
	return kddm_link(jobs.table, &linker, n) ?: start_on_start(n);
}
