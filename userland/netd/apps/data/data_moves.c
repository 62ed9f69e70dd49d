// SPDX-License-Identifier: GPL-2.0
/*
 * The changes that a migration or restore makes to the table `data`. Its first log entry announces the copy on
 * the target, so that the target knows what to roll back after a crash. The switchover makes that copy the
 * current one. The copy is on disk by then.
 */
#include <stdio.h>

#include "data_int.h"
#include "userland/lib/util/json/error_kind.h"

static const char *self(struct netd *n)
{
	return member_own_node_name(n->member);
}

const char *data_dirs_find_node_with_current_copy(struct netd *n, const char *app, json_t *desc)
{
	return data_dir_get_path_from_app_description(desc, 0)
		       ? data_table_node_with_current_copy(&n->sets, app,
							   data_dir_get_path_from_app_description(desc, 0))
		       : nullptr;
}

bool data_dirs_are_local(struct netd *n, const char *app, json_t *desc)
{
	return !strcmp(data_dirs_find_node_with_current_copy(n, app, desc) ?: "", self(n));
}

/* ---- blockers ---- */

json_t *data_dirs_local_identities_to_json(struct netd *n, const char *app, json_t *desc)
{
	json_t *all = json_object();
	const char *dir;

	data_for_each_dir(desc, i, dir)
	{
		const struct kddm_object *obj = data_table_find_app_dir(&n->sets, app, dir);
		const struct data_dir_node_entry *e =
			obj ? data_record_entry_for_node(data_record_of_object(obj), self(n)) : nullptr;

		if (e && data_entry_node_has_current_copy(e))
			json_object_set_new(all, dir, json_integer((json_int_t)e->identity));
	}
	return all;
}

static bool is_record_of(const struct data_dir_record *v, const char *app, const char *dir)
{
	return data_record_has_app_name(v, app) && !strcmp(v->path, dir);
}

static void add_refusal(json_t *refusals, const char *dir, json_t *reason, json_t *remedy)
{
	json_array_append_new(refusals, error_set_kind(json_pack("{so si ss si so}", "reason", reason, "fd",
								 -1, "path", dir, "pid", 0, "remedy", remedy),
						       KIND_DATA_IN_USE));
}

static void check_record(struct netd *n, const struct data_dir_record *v, const char *app, const char *dir,
			 const char *node, json_t *refusals)
{
	const struct data_dir_node_entry *e = data_record_entry_for_node(v, node);
	const char *owner = v->names[0];
	const bool ours = is_record_of(v, app, dir), occupies = e->state || e->incoming;

	if ((ours || occupies) && data_dir_is_used_by_other_app(n, v, app))
		add_refusal(refusals, dir,
			    json_sprintf("%s: application %s uses this directory, or a part of it", node,
					 owner),
			    json_string("start one of the two with a different --data directory"));
	else if (!ours && occupies)
		add_refusal(
			refusals, dir,
			json_sprintf(
				"%s: application %s keeps its data in this directory, or in a part of it",
				node, owner),
			json_sprintf("choose another node, or run `netctl data forget %s` if that data is no "
				     "longer used",
				     owner));
	else if (!ours && e->old && !strcmp(v->path, dir))
		add_refusal(refusals, dir,
			    json_sprintf(
				    "%s: application %s has an old copy of its own directory under this path",
				    node, owner),
			    json_sprintf(
				    "choose another node, or delete that copy with `netctl data prune %s %s`",
				    owner, node));
}

void data_dirs_append_migration_blockers(struct netd *n, const char *app, json_t *desc, const char *node,
					 json_t *refusals)
{
	const struct kddm_object *obj;
	const char *dir;

	data_for_each_dir(desc, i, dir)
	{
		kddm_for_each(n->sets.data, obj)
		{
			if (data_dirs_overlap(data_record_of_object(obj)->path, dir))
				check_record(n, data_record_of_object(obj), app, dir, node, refusals);
		}
	}
}

/* ---- announcing a copy ---- */

static bool is_pending(const struct data_dir_record *v, const char *app, const char *node)
{
	return !strcmp(v->names[0], app) && data_record_entry_for_node(v, node)->incoming == INCOMING_PENDING;
}

/* The switchover takes every pending copy of the application, so none may remain from an earlier attempt. */
static bool is_ready(struct netd *n, const char *app, json_t *desc, const char *node)
{
	json_t *refusals = json_array();
	const struct kddm_object *obj;
	bool ready;

	if (!*field_text(desc, "data_node"))
		data_dirs_append_migration_blockers(n, app, desc, node, refusals);
	ready = !json_array_size(refusals);
	json_decref(refusals);
	kddm_for_each(n->sets.data, obj)
	{
		ready &= !(data_record_has_app_name(data_record_of_object(obj), app) &&
			   data_record_entry_for_node(data_record_of_object(obj), node)->incoming);
	}
	return ready;
}

/* With `follows`, the application is on its way to the directory, and the write excludes a revert. */
static int expect(struct kddm_batch *b, struct netd *n, const char *app, const char *dir, const char *node,
		  bool follows, uint64_t used_ms)
{
	const struct kddm_object *obj = data_table_find_app_dir(&n->sets, app, dir);
	struct data_dir_record v = {0};
	struct data_dir_node_entry *e;

	if (obj)
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
	strcpy(v.path, dir);
	/* A start has found the directory missing or foreign, which a restore remedies. */
	if (!strcmp(node, self(n)) && data_record_entry_for_node(&v, node)->state == DATA_ARRIVED &&
	    (data_dir_last_task_error(dir) == -ENOENT || data_dir_last_task_error(dir) == -DATA_EFOREIGN))
		data_record_find_or_add_node_entry(&v, node)->state = DATA_CURRENT;
	if (data_entry_pending_task(data_record_entry_for_node(&v, node)) ||
	    (!follows && data_entry_pending_task(data_record_entry_for_node(&v, self(n)))))
		return -EAGAIN;
	e = data_record_find_or_add_node_entry(&v, node);
	if (!e || (follows && !data_entry_node_has_current_copy(e)))
		return -EAGAIN;
	if (follows)
		e->state =
			DATA_ARRIVED; /* as at any start, because the user may have replaced the directory */
	else
		e->incoming = INCOMING_PENDING;
	data_record_set_owner_app(&v, app, used_ms, data_dir_find_service_with_later_use(n, &v, app));
	return data_table_batch_add_put(b, &n->sets, obj, &v);
}

static int expect_all(struct kddm_batch *b, struct netd *n, const char *app, json_t *desc, const char *node)
{
	const uint64_t used_ms = data_dirs_next_use_timestamp(n, app);
	int err = is_ready(n, app, desc, node) ? 0 : -EAGAIN;
	const char *dir;

	data_for_each_dir(desc, i, dir)
	{
		err = err ?: expect(b, n, app, dir, node, *field_text(desc, "data_node"), used_ms);
	}
	return err;
}

int data_dirs_add_migration_copy_to_batch(struct kddm_batch *b, struct netd *n, const char *app, json_t *desc,
					  const char *node)
{
	return data_dirs_check_or_start_recording(n, app, desc) ? expect_all(b, n, app, desc, node) : -EAGAIN;
}

int data_dirs_add_restore_copy_to_batch(struct kddm_batch *b, struct netd *n, const char *app, json_t *desc)
{
	return expect_all(b, n, app, desc, self(n));
}

/* ---- the switchover ---- */

bool data_dirs_have_incoming_local_copy(struct netd *n, const char *app)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.data, obj)
	{
		if (is_pending(data_record_of_object(obj), app, self(n)))
			return true;
	}
	return false;
}

int data_dirs_add_switchover_to_batch(struct kddm_batch *b, struct netd *n, const char *app, bool restored)
{
	const struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	const struct kddm_object *obj;
	struct data_dir_record v;
	int err = 0;

	kddm_for_each(n->sets.data, obj)
	{
		if (err || !is_pending(data_record_of_object(obj), app, self(n)))
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		data_record_switch_over_to_node(&v, self(n), supervisor_get_restored_dir_identity(k, v.path),
						restored, realtime_ms());
		err = data_table_batch_add_put(b, &n->sets, obj, &v);
	}
	return err;
}

struct arrival {
	struct netd *netd;
	char app[APP_NAME_MAX];
	bool restored;
	void (*done)(void *arg, int status);
	void *arg;
};

/* A node that was declared dead meanwhile has lost the name, and another node may have started the application. */
static int arrival_fill(void *arg, struct kddm_batch *b)
{
	struct arrival *a = arg;
	struct netd *n = a->netd;
	struct app_record v;

	if (!n->apps || !tables_read_app_record(&n->sets, a->app, &v, nullptr) ||
	    v.node != member_own_node_number(n->member))
		return -ESRCH;
	return data_dirs_have_incoming_local_copy(n, a->app)
		       ? data_dirs_add_switchover_to_batch(b, n, a->app, a->restored)
		       : KDDM_NO_CHANGE;
}

static void on_arrived(void *arg, int status, uint64_t index)
{
	struct arrival *a = arg;
	struct netd *n = a->netd;

	if (n->apps) {
		json_t *desc = supervisor_get_status_json(
			supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), a->app));
		const char *node = data_dirs_find_node_with_current_copy(n, a->app, desc);

		a->done(a->arg, status ?: node && strcmp(node, self(n)) != 0 ? -ESTALE : 0);
	}
	free(a);
}

void data_dirs_commit_switchover(struct netd *n, const char *app, bool restored,
				 void (*done)(void *arg, int status), void *arg)
{
	static const struct kddm_write_retry_ops write = {.fill = arrival_fill, .done = on_arrived};
	struct arrival *a = must(malloc(sizeof(*a)));

	*a = (struct arrival){.netd = n, .restored = restored, .done = done, .arg = arg};
	snprintf(a->app, sizeof(a->app), "%s", app);
	kddm_write_with_retry(n->kddm, &write, a);
}

/* No node does its task while the migration has a record, so the stale copy is still at its path. */
int data_dirs_add_switchover_undo_to_batch(struct kddm_batch *b, struct netd *n, const char *app,
					   json_t *desc)
{
	struct data_dir_record v;
	const char *dir;
	int err = 0;

	data_for_each_dir(*field_text(desc, "data_node") ? nullptr : desc, i, dir)
	{
		const struct kddm_object *obj = data_table_find_app_dir(&n->sets, app, dir);

		if (err || !obj ||
		    data_record_entry_for_node(data_record_of_object(obj), self(n))->state != DATA_STALE)
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		data_record_undo_switchover(&v, self(n));
		err = data_table_batch_add_put(b, &n->sets, obj, &v);
	}
	return err;
}
