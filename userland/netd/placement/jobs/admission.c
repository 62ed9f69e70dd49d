// SPDX-License-Identifier: GPL-2.0
/*
 * A pass runs after each change of the tables. It removes this node's obsolete entries, or else tries to admit
 * one job. It visits only the entries that have changed and the front of the queue.
 */
#include "admission.h"

#include "backlog.h"
#include "job_entry.h"
#include "userland/netd/placement/place.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/membership/member.h"

#define TURN_KEY   "job-admitted" /* the entry that every admission rewrites */
#define RETRY_MS   1000
#define RECHECK_MS 60000 /* no table shows that a node has got more CPUs or memory */

static struct {
	struct netd *netd;
	struct job_index backlog;
	uint32_t self;	   /* the node for which the next two members were computed */
	size_t own;	   /* the number of its entries */
	json_t *unsettled; /* the set of names of its entries that the next pass must check */
	uv_timer_t timer;
	bool busy;	      /* a pass waits for samples or for a write */
	unsigned int next_ms; /* the delay from the end of this pass to the next one */
	struct queued_job tried;
	char next[APP_NAME_MAX]; /* the job that could start when the samples last arrived, or "" */
	uint64_t turn;		 /* the version of TURN_KEY at that time */
} jobs;

size_t job_admission_count_queued(void)
{
	return jobs.backlog.size;
}

size_t job_admission_count_submitted_here(void)
{
	return jobs.own;
}

/* ---- scheduling of passes ---- */

static void run_pass(uv_timer_t *t);

static void repeat_within(unsigned int ms)
{
	if (ms < jobs.next_ms)
		jobs.next_ms = ms;
}

static void end_pass(void)
{
	jobs.busy = false;
	if (jobs.backlog.size)
		uv_timer_start(&jobs.timer, run_pass, jobs.next_ms, 0);
}

static void wake(void)
{
	repeat_within(0);
	if (!jobs.busy)
		end_pass();
}

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	repeat_within(RETRY_MS); /* the write may have failed */
	end_pass();
}

/* ---- following the table ---- */

static bool is_own(const struct queued_job *job)
{
	return job->owner && job->owner == jobs.self;
}

void job_admission_schedule_recheck(const char *name)
{
	json_object_set_new_nocheck(jobs.unsettled, name, json_true());
	wake();
}

static void on_inserted(void *arg, const struct kddm_object *obj)
{
	struct queued_job job;

	if (!job_entry_parse(obj, &job))
		return;
	job_index_put(&jobs.backlog, &job);
	jobs.own += is_own(&job);
	if (is_own(&job))
		job_admission_schedule_recheck(job.name);
}

static void on_removed(void *arg, const struct kddm_object *old)
{
	struct queued_job job;

	if (!job_entry_parse(old, &job))
		return;
	job_index_remove(&jobs.backlog, job.name);
	jobs.own -= is_own(&job);
	json_object_del(jobs.unsettled, job.name);
}

static void on_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct queued_job job;

	if (!job_entry_parse(obj, &job))
		on_removed(arg, old);
	else if (job_entry_parse(old, &job))
		jobs.own -= is_own(&job);
	on_inserted(arg, obj);
}

static void reload(void *arg)
{
	const struct kddm_object *obj;

	jobs.self = member_own_node_number(jobs.netd->member);
	jobs.own = 0;
	job_index_clear(&jobs.backlog);
	json_object_clear(jobs.unsettled);
	kddm_for_each(job_entry_get_table(jobs.netd), obj) on_inserted(arg, obj);
	wake();
}

static void on_entry_done(void *arg, uint64_t index)
{
	wake();
}

static void on_node_changed(void *arg, const struct kddm_object *obj)
{
	job_index_reset_cursors(&jobs.backlog);
}

static void on_node_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	job_index_reset_cursors(&jobs.backlog);
}

/* ---- choosing a job ---- */

/* A node whose netd is stopped cannot admit its jobs, so they must not hold up the others. */
static bool is_out_of_line(const struct queued_job *job)
{
	const struct node_info *owner =
		nodes_find_by_number(kddm_find_set_by_id(jobs.netd->kddm, NODES_TYPE_ID), job->owner);

	return job->node ? job_entry_has_started(jobs.netd, job) : !owner || owner->flags & NODE_AWAY;
}

static void adjust(void *arg, struct placement_snapshot *p)
{
	const struct kddm_object *turn =
		kddm_find_object(job_entry_get_table(jobs.netd), TURN_KEY, strlen(TURN_KEY));
	size_t n;
	_free_ struct queued_job *front =
		job_index_list_start_candidates(&jobs.backlog, p, is_out_of_line, &n);
	const struct queued_job *next;

	for (size_t i = 0; i < p->n_nodes; i++)
		if (!p->nodes[i].closed && p->nodes[i].sample == PLAN_SILENT)
			repeat_within(RETRY_MS);
	next = job_queue_next_startable_job(p, front, n, jobs.self);
	if (next && strcmp(next->name, jobs.next))
		repeat_within(0); /* the query lacks the rules of this job */
	jobs.turn = turn ? turn->version : KDDM_ABSENT;
	snprintf(jobs.next, sizeof(jobs.next), "%s", next ? next->name : "");
	if (!next || strcmp(next->name, jobs.tried.name))
		placement_adjust_to_choose_no_node(nullptr, p);
}

static void on_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct kddm_batch *b = node ? kddm_batch_new(jobs.netd->kddm, true) : nullptr;

	if (!b) {
		end_pass();
		return;
	}
	jobs.tried.node = node;
	job_entry_add_write_to_batch(jobs.netd, b, &jobs.tried);
	kddm_require(b, kddm_put(b, job_entry_get_table(jobs.netd), TURN_KEY, strlen(TURN_KEY),
				 jobs.tried.name, strlen(jobs.tried.name), jobs.turn));
	kddm_batch_submit(b, on_written, nullptr);
}

static struct supervisor *supervisor_of(const char *name)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(jobs.netd->apps), name);
}

static bool read_own(const char *name, struct queued_job *job)
{
	return job_entry_parse(queued_job_find_table_entry(jobs.netd, name), job) && is_own(job);
}

/* Tries the job that the previous pass has found. Without one, the query only finds the next job. */
static void try_next(void)
{
	struct supervisor *k = supervisor_of(jobs.next); /* only its hello has all rules */
	struct app_rules rules;
	const struct placement_query query = {.app = jobs.tried.name,
					      .rules = &rules,
					      .occasion = RULES_START,
					      .age_ms = PLACE_START_AGE_MS,
					      .adjust = adjust,
					      .done = on_chosen};

	if (!k || !read_own(jobs.next, &jobs.tried) || jobs.tried.node)
		jobs.tried = (struct queued_job){0};
	rules = jobs.tried.rules;
	app_rules_parse(json_object_get(supervisor_get_status_json(k), "rules"), &rules);
	placement_choose_node_by_policy_or_planner(jobs.netd, &query);
}

/* ---- entries and their supervisors ---- */

enum standing {
	JOB_WAITS,
	JOB_UNSETTLED, /* its hello or its start is pending */
	JOB_OBSOLETE,
};

/* The supervisor ignores a repeated `admit`. */
static enum standing settle_job(const struct queued_job *job)
{
	struct supervisor *k = supervisor_of(job->name);

	if (!k) /* after netd has restarted, the hello may still be on its way */
		return supervisors_connect_by_app_name(apps_get_supervisor_connections(jobs.netd->apps),
						       job->name)
			       ? JOB_OBSOLETE
			       : JOB_UNSETTLED;
	if (supervisor_get_lifecycle_state(k) != SUPERVISOR_STARTING)
		return JOB_OBSOLETE;
	if (!job->node)
		return JOB_WAITS;
	/* Admit it also if another application has taken the name, which the start then reports. */
	supervisor_send_request(k,
				REQUEST(admit, .node = member_node_name(jobs.netd->member, job->node),
					.ticket = job->version),
				-1, SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
	return job_entry_has_started(jobs.netd, job) ? JOB_OBSOLETE : JOB_UNSETTLED;
}

/* Returns a batch that removes the obsolete entries, or NULL. Those that do not fit follow in the next pass. */
static struct kddm_batch *settle_jobs(void)
{
	struct kddm_batch *removals = nullptr;
	struct queued_job job;
	const char *name;
	json_t *unused;
	void *next;

	json_object_foreach_safe(jobs.unsettled, next, name, unused)
	{
		enum standing standing = read_own(name, &job) ? settle_job(&job) : JOB_WAITS;
		const struct queued_job_table_key key = queued_job_make_table_key(name);

		if (standing == JOB_WAITS)
			json_object_del(jobs.unsettled, name);
		else
			repeat_within(RETRY_MS);
		if (standing == JOB_OBSOLETE &&
		    (removals = removals ?: kddm_batch_new(jobs.netd->kddm, false)))
			/* The next pass removes what does not fit. */
			(void)kddm_remove(removals, job_entry_get_table(jobs.netd), key.text, key.len,
					  job.version);
	}
	return removals;
}

static void run_pass(uv_timer_t *t)
{
	struct kddm_batch *removals;

	if (!apps_initial_reconcile_is_done(jobs.netd)) {
		jobs.next_ms = RETRY_MS;
		end_pass();
		return;
	}
	jobs.busy = true;
	if (jobs.self != member_own_node_number(jobs.netd->member))
		reload(nullptr);
	jobs.next_ms = RECHECK_MS;
	removals = settle_jobs();
	if (removals)
		kddm_batch_submit(removals, on_written, nullptr);
	else if (jobs.own)
		try_next();
	else
		end_pass();
}

int job_admission_init(struct netd *n)
{
	static const struct kddm_observer_ops entries = {.insert = on_inserted,
							 .update = on_updated,
							 .remove = on_removed,
							 .reset = reload,
							 .entry_done = on_entry_done};
	static const struct kddm_observer_ops nodes = {.insert = on_node_changed, .update = on_node_updated};

	jobs.netd = n;
	jobs.unsettled = json_object();
	job_index_init(&jobs.backlog);
	uv_timer_init(n->loop, &jobs.timer);
	uv_unref((uv_handle_t *)&jobs.timer);
	return kddm_add_observer(job_entry_get_table(n), &entries, nullptr)
		       ?: kddm_add_observer(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), &nodes, nullptr);
}
