// SPDX-License-Identifier: GPL-2.0
/*
 * Does the tasks that the table `data` has for this node, and records that they are done. Also has the
 * directories of running applications recorded that were started before the table was in use.
 */
#include "data_int.h"
#include "data_task.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/tables/records/shadow_table.h"

#define BLOCKED_MS 50
#define RETRY_MS   1000

/* A task in progress, or one that has failed and awaits its next attempt. */
struct task {
	struct task *next;
	uv_work_t work;
	struct netd *netd;
	struct data_dir_record_key key;
	struct data_dir_node_entry entry;
	uint64_t version; /* of the record; the same entry in a later version can be a new task */
	uint64_t identity;
	uint64_t retry_at_ms; /* uv_now(); 0 while the task is in progress */
	int result, err;      /* of this attempt, and of the last one that failed */
	unsigned int asides;  /* bit N: DIR.netssi-N exists */
	char current[NODE_NAME_MAX], dir[PATH_MAX];
};

static struct task *tasks;
static uv_timer_t timer;
static bool adoption_due, has_covered_links;

static void settle(uv_timer_t *t);

static void settle_in(uint64_t ms)
{
	if (timer.data && (!uv_is_active((uv_handle_t *)&timer) || uv_timer_get_due_in(&timer) > ms))
		uv_timer_start(&timer, settle, ms, 0);
}

/* ---- one task ---- */

static struct task *task_find(const char *dir)
{
	struct task *t = tasks;

	while (t && strcmp(t->dir, dir) != 0)
		t = t->next;
	return t;
}

static void task_free(struct task *t)
{
	struct task **p = &tasks;

	while (*p != t)
		p = &(*p)->next;
	*p = t->next;
	free(t);
}

/* Returns the record if it is unchanged since the task began. */
static const struct kddm_object *task_record(const struct task *t)
{
	const struct kddm_object *obj = kddm_find_object(t->netd->sets.data, &t->key, sizeof(t->key));

	return obj && obj->version == t->version ? obj : nullptr;
}

int data_dir_last_task_error(const char *dir)
{
	const struct task *t = task_find(dir);

	return t && t->retry_at_ms && task_record(t) ? t->err : 0;
}

static int done_fill(void *arg, struct kddm_batch *b)
{
	struct task *t = arg;
	const struct kddm_object *obj = t->netd->apps ? task_record(t) : nullptr;
	struct data_dir_record v;

	if (!obj)
		return KDDM_NO_CHANGE;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	data_record_mark_task_done(&v, t->entry.node, t->identity);
	return data_table_batch_add_put(b, &t->netd->sets, obj, &v);
}

static void on_recorded(void *arg, int status, uint64_t index)
{
	task_free(arg);
	settle_in(status ? RETRY_MS : 0);
}

/* Tidying waits for the lock of the directory, so it must not run in the event loop. */
struct tidying {
	uv_work_t work;
	uv_loop_t *loop;
	char dir[PATH_MAX];
};

static void tidy(uv_work_t *work)
{
	data_place_tidy(((struct tidying *)work)->dir);
}

static void on_tidied(uv_work_t *work, int status)
{
	free(work);
}

static void on_aside_removed(void *arg, const struct spawn_result *result)
{
	struct tidying *t = arg;

	uv_queue_work(t->loop, &t->work, tidy, on_tidied);
}

/* Deleting a copy can take minutes, for which no start should wait. */
static void remove_asides(struct task *t)
{
	char aside[PATH_MAX], *argv[] = {"rm", "-rf", "--one-file-system", "--", aside, nullptr};

	for (int i = 0; i < DATA_ASIDES; i++) {
		struct tidying *then;

		if (!(t->asides & 1U << i) || !data_place_aside(t->dir, i, aside))
			continue;
		then = must(malloc(sizeof(*then)));
		then->loop = t->netd->loop;
		strcpy(then->dir, t->dir);
		if (spawn_child_process(
			    then->loop,
			    &(struct spawn_options){.argv = argv, .done = on_aside_removed, .arg = then},
			    nullptr) < 0)
			free(then);
	}
}

static void run_task(uv_work_t *work)
{
	struct task *t = work->data;
	char aside[PATH_MAX];

	t->result = data_dir_run_pending_disk_task(&t->entry, t->dir, t->current, &t->identity);
	for (int i = 0; i < DATA_ASIDES; i++)
		t->asides |= (unsigned int)data_place_aside(t->dir, i, aside) << i;
}

static void on_task_run(uv_work_t *work, int status)
{
	static const struct kddm_write_retry_ops write = {.fill = done_fill, .done = on_recorded};
	struct task *t = work->data;

	if (!t->netd->apps)
		return;
	remove_asides(t);
	if (!t->result) {
		kddm_write_with_retry(t->netd->kddm, &write, t);
		return;
	}
	if (t->result != t->err)
		log_warn("data directory %s: cannot put this node's copy in order: %s; netd keeps trying",
			 t->dir, t->result == -DATA_EFOREIGN ? DATA_FOREIGN_REASON : strerror(-t->result));
	t->err = t->result;
	t->retry_at_ms = uv_now(t->netd->loop) + RETRY_MS;
	settle_in(RETRY_MS);
}

static void task_begin(struct netd *n, const struct kddm_object *obj, const struct data_dir_node_entry *e)
{
	const struct data_dir_record *v = data_record_of_object(obj);
	struct task *t = task_find(v->path);

	if (t && !t->retry_at_ms)
		return;
	if (t && t->version == obj->version && uv_now(n->loop) < t->retry_at_ms) {
		settle_in(t->retry_at_ms - uv_now(n->loop));
		return;
	}
	if (!t) {
		t = must(calloc(1, sizeof(*t)));
		t->next = tasks;
		tasks = t;
	}
	*t = (struct task){.next = t->next,
			   .work.data = t,
			   .netd = n,
			   .key = *(const struct data_dir_record_key *)obj->key,
			   .entry = *e,
			   .version = obj->version,
			   .err = t->err};
	strcpy(t->dir, v->path);
	strcpy(t->current, (data_record_find_current_copy(v) ?: e)->node);
	uv_queue_work(n->loop, &t->work, run_task, on_task_run);
}

/* ---- all tasks ---- */

/* A switchover may still be submitted or reversed. After its source has failed, only the copy shows that. */
static bool is_undecided(struct netd *n, const struct data_dir_record *v)
{
	const char *app = v->names[0];
	/* A restore that waits has announced nothing, so the pending copy is that of an earlier attempt. */
	const bool restores = app_is_being_restored(app) && !app_restore_awaits_data(app);

	return tables_read_migration_record(&n->sets, app, nullptr, nullptr) ||
	       (data_record_entry_for_node(v, member_own_node_name(n->member))->incoming ==
			INCOMING_PENDING &&
		(restores || supervisor_get_lifecycle_state(supervisors_find_by_app_name(
				     apps_get_supervisor_connections(n->apps), app)) == SUPERVISOR_RESTORED));
}

/* A job's directories are recorded only when they migrate or get a shadow. */
static void adopt_running(struct netd *n, const char *app)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	enum supervisor_state state = supervisor_get_lifecycle_state(k);
	struct app_record v;

	if (!data_dir_get_path_from_app_description(supervisor_get_status_json(k), 0) ||
	    !tables_read_app_record(&n->sets, app, &v, nullptr) ||
	    (v.rules.job && !shadow_find(&n->sets, app)) || state == SUPERVISOR_STARTING ||
	    state == SUPERVISOR_MOVED || state == SUPERVISOR_EXITED)
		return;
	if (v.node != member_own_node_number(n->member) ||
	    app_operation_is_running(n, app, APP_OP_MIGRATION) || app_is_being_restored(app) ||
	    !data_dirs_check_or_start_recording(n, app, supervisor_get_status_json(k)))
		adoption_due = true;
}

static void settle(uv_timer_t *t)
{
	struct netd *n = t->data;
	const struct kddm_object *obj;

	if (!apps_initial_reconcile_is_done(n))
		return; /* see data_dirs_reconcile_with_table() */
	if (member_get_own_status(n->member) ==
	    MEMBER_JOINING) { /* the log may show tasks that were done long ago */
		settle_in(RETRY_MS);
		return;
	}
	if (!has_covered_links)
		data_guards_cover_links(n);
	has_covered_links = true;
	kddm_for_each(n->sets.data, obj)
	{
		const struct data_dir_node_entry *e = data_record_entry_for_node(
			data_record_of_object(obj), member_own_node_name(n->member));

		if (data_entry_pending_task(e) && is_undecided(n, data_record_of_object(obj)))
			settle_in(BLOCKED_MS);
		else if (data_entry_pending_task(e))
			task_begin(n, obj, e);
	}
	if (adoption_due) {
		adoption_due = false;
		supervisors_for_each_app_name(apps_get_supervisor_connections(n->apps), n, adopt_running);
	}
	if (adoption_due)
		settle_in(RETRY_MS);
}

static void on_reset(void *arg)
{
	settle_in(0);
}

static void on_insert(void *arg, const struct kddm_object *obj)
{
	on_reset(arg);
}

static void on_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	on_insert(arg, obj);
}

void data_dirs_reconcile_with_table(void)
{
	adoption_due = true;
	settle_in(BLOCKED_MS);
}

/* ---- shadows ---- */

static void on_new_shadow(void *arg, const struct kddm_object *obj)
{
	data_dirs_reconcile_with_table();
}

int data_dirs_subsystem_start(struct netd *n)
{
	static const struct kddm_observer_ops linker = {
		.insert = on_insert, .update = on_update, .reset = on_reset};
	static const struct kddm_observer_ops shadows = {.insert = on_new_shadow};

	uv_timer_init(n->loop, &timer);
	uv_unref((uv_handle_t *)&timer);
	timer.data = n;
	data_dirs_commands_register(n);
	data_space_start(n);
	data_guards_start(n);
	return data_dirs_survey_register_handler(n) ?: data_shadow_copies_start(n) ?: kddm_add_observer(n->sets.data, &linker, n) ?: kddm_add_observer(n->sets.shadows, &shadows, n);
}

void data_dirs_subsystem_stop(void)
{
	data_space_stop();
	if (timer.data)
		uv_timer_stop(&timer);
	timer.data = nullptr;
}
