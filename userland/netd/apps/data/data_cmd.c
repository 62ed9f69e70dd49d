// SPDX-License-Identifier: GPL-2.0
/* The commands about data directories. lib/proto/messages/apps.h declares them. */
#include <stdio.h>

#include "data_int.h"
#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"
#include "userland/netd/apps/supervisor/await_start.h"

#define POLL_MS	  20
#define SETTLE_MS 5000 /* how long the command waits for the nodes that are up */
#define LISTED	  "`netctl data` lists the directories and their copies"

struct command {
	struct netd *netd;
	struct ctl_request *request;
	json_t *args, *seen, *result;
	const char *app, *node, *dir; /* NULL: all */
	/* Fills c->result and the batch. Returns 0, KDDM_NO_CHANGE, or -errno after failing the request. */
	int (*plan)(struct command *c, struct kddm_batch *b);
	bool dry_run;
	unsigned int tries;
};

static bool is_up(struct netd *n, const char *node)
{
	return member_node_is_alive(n->member, member_find_node_by_name(n->member, node));
}

static bool selects(const struct command *c, const struct data_dir_record *v)
{
	return (!c->app || data_record_has_app_name(v, c->app)) && (!c->dir || !strcmp(v->path, c->dir));
}

/* ---- listing ---- */

static json_t *row(const struct data_dir_record *v, const char *node, const char *suffix, const char *state,
		   uint64_t generation, uint64_t since_ms, json_t *look)
{
	const char *path = field_string(look, "path"); /* a mount point has its other copies inside */
	json_t *earlier = json_array();

	for (int i = 1; i < DATA_NAMES && *v->names[i]; i++)
		json_array_append_new(earlier, json_string(v->names[i]));
	return json_pack("{ss ss ss ss+ ss so sO? so so sn}", "app", v->names[0], "dir", v->path, "node",
			 node, "path", path ?: v->path, path ? "" : suffix, "state", state, "generation",
			 generation ? json_integer((json_int_t)generation) : json_null(), "bytes",
			 json_object_get(look, "bytes"), "since", ctl_time_to_json(since_ms), "earlier_apps",
			 earlier, "note");
}

/* Returns true if the old copy is still at the path DIR. */
static bool is_unmoved(const struct data_dir_node_entry *e, json_t *look)
{
	const uint64_t identity = (uint64_t)field_int(look, "identity");

	return identity && (e->state == DATA_STALE || identity == e->identity);
}

static json_t *old_row(const struct command *c, const struct data_dir_record *v,
		       const struct data_dir_node_entry *e)
{
	json_t *look = data_dirs_survey_get_result(c->seen, e->node, v->path);
	const bool unmoved = is_unmoved(e, look);
	json_t *o = row(v, e->node, unmoved ? "" : DATA_MOVED, "old", e->old_generation, e->old_ms,
			unmoved ? look : json_object_get(look, "moved"));

	if (e->given_up)
		json_object_set_new(o, "note", json_string("may have writes that the current copy lacks"));
	else if (e->old_generation == v->generation)
		json_object_set_new(o, "note", json_string("the last round of a shadow that was not used"));
	return o;
}

/* The user may have deleted the copy, which only a node that is up can tell. */
static bool has_old_copy(const struct command *c, const struct data_dir_record *v,
			 const struct data_dir_node_entry *e)
{
	json_t *look = data_dirs_survey_get_result(c->seen, e->node, v->path);

	return e->old == OLD_KEPT && !data_entry_node_has_current_copy(e) &&
	       (!look || is_unmoved(e, look) || json_object_get(look, "moved"));
}

static void list_replaced(json_t *rows, const struct data_dir_record *v, const char *node, json_t *look,
			  const char *prefix)
{
	char suffix[NAME_MAX + 1];
	const char *key;
	json_t *copy;

	json_object_foreach(look, key, copy)
	{
		snprintf(suffix, sizeof(suffix), ".%s", key);
		if (!strncmp(suffix, prefix, strlen(prefix)))
			json_array_append_new(rows, row(v, node, suffix, "replaced", 0,
							(uint64_t)field_int(copy, "ms"), copy));
	}
}

static uint64_t seen_identity(const struct command *c, const struct data_dir_record *v)
{
	return (uint64_t)field_int(
		data_dirs_survey_get_result(c->seen, data_record_find_current_copy(v)->node, v->path),
		"identity");
}

static const char *current_state(const struct command *c, const struct data_dir_record *v)
{
	const struct data_dir_node_entry *current = data_record_find_current_copy(v);

	if (!is_up(c->netd, current->node))
		return "unreachable";
	if (data_dirs_survey_get_result(c->seen, current->node, v->path) && !seen_identity(c, v))
		return "missing";
	return data_entry_dir_identity_differs(current, seen_identity(c, v)) ? "foreign" : "current";
}

static void list_record(const struct command *c, const struct data_dir_record *v, json_t *rows)
{
	const struct data_dir_node_entry *current = data_record_find_current_copy(v);
	json_t *look = current ? data_dirs_survey_get_result(c->seen, current->node, v->path) : nullptr;
	const char *node;

	if (!current)
		return;
	json_array_append_new(rows, row(v, current->node, "", current_state(c, v), v->generation, v->since_ms,
					look));
	list_replaced(rows, v, current->node, look, DATA_MOVED);
	data_for_each_entry(v, e)
	{
		if (has_old_copy(c, v, e))
			json_array_append_new(rows, old_row(c, v, e));
	}
	/* A replaced directory outlasts its node's entry. */
	json_object_foreach(c->seen, node, look) list_replaced(
		rows, v, node, data_dirs_survey_get_result(c->seen, node, v->path), DATA_BEFORE);
}

static int by_owner(const void *a, const void *b)
{
	const struct data_dir_record *const *x = a, *const *y = b;

	return strcmp((*x)->names[0], (*y)->names[0]) ?: strcmp((*x)->path, (*y)->path);
}

static int plan_list(struct command *c, struct kddm_batch *b)
{
	_free_ const struct data_dir_record **all =
		must(calloc(kddm_count_objects(c->netd->sets.data) + 1, sizeof(*all)));
	const struct kddm_object *obj;
	size_t n = 0;

	kddm_for_each(c->netd->sets.data, obj) all[n++] = data_record_of_object(obj);
	qsort(all, n, sizeof(*all), by_owner);
	for (size_t i = 0; i < n; i++)
		list_record(c, all[i], c->result);
	return KDDM_NO_CHANGE;
}

/* ---- revert ---- */

static bool can_return(const struct command *c, const struct data_dir_record *v,
		       const struct data_dir_node_entry *e)
{
	return has_old_copy(c, v, e) && !data_entry_pending_task(e) &&
	       data_dirs_survey_get_result(c->seen, e->node, v->path);
}

/* Returns the node with the chosen or the newest copy, or NULL after failing the request. */
static const char *choose_copy(struct command *c, const struct data_dir_record *v)
{
	const struct data_dir_node_entry *best = nullptr;

	data_for_each_entry(v, e)
	{
		if (has_old_copy(c, v, e) &&
		    (c->node ? !strcmp(e->node, c->node) : is_up(c->netd, e->node)) &&
		    (!best || e->old_generation > best->old_generation ||
		     (e->old_generation == best->old_generation && e->old_ms > best->old_ms)))
			best = e;
	}
	if (!best)
		ctl_fail(c->request, CTL_FAILED, LISTED, "%s: %s has no old copy on %s", c->app, v->path,
			 c->node ?: "a node that is up");
	return best ? best->node : nullptr;
}

static bool uses_current_copy(struct netd *n, const struct data_dir_record *v)
{
	struct app_record app;

	return tables_read_migration_record(&n->sets, v->names[0], nullptr, nullptr) ||
	       (tables_read_app_record(&n->sets, v->names[0], &app, nullptr) &&
		!strcmp(member_node_name(n->member, app.node), data_record_find_current_copy(v)->node));
}

static int revert_record(struct command *c, struct kddm_batch *b, const struct kddm_object *obj,
			 const char *node)
{
	const struct data_dir_node_entry *e = data_record_entry_for_node(data_record_of_object(obj), node);
	const char *from = data_record_find_current_copy(data_record_of_object(obj))->node;
	struct data_dir_record v;
	json_t *o;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (uses_current_copy(c->netd, &v)) {
		ctl_fail(c->request, CTL_FAILED, "stop the application first", "%s is running with %s on %s",
			 v.names[0], v.path, from);
		return -EPERM;
	}
	if (!can_return(c, &v, e)) {
		ctl_fail(c->request, CTL_FAILED, "try again when that node is up and its disk is writable",
			 "%s: %s has no usable old copy of %s", c->app, node, v.path);
		return -EPERM;
	}
	o = old_row(c, &v, e);
	json_object_update_new(o, json_pack("{ss sI}", "from", from, "from_generation",
					    (json_int_t)v.generation));
	json_array_append_new(c->result, o);
	data_record_revert_to_old_copy(&v, node, realtime_ms());
	return data_table_batch_add_put(b, &c->netd->sets, obj, &v);
}

/* The directories of the application's last start return together, so that they match. */
static int plan_revert(struct command *c, struct kddm_batch *b)
{
	const struct kddm_object *obj = data_table_find_last_used_by_app(&c->netd->sets, c->app);
	const struct data_dir_record *latest = obj ? data_record_of_object(obj) : nullptr;
	const char *node = latest ? choose_copy(c, latest) : nullptr;
	int err = node ? 0 : -EPERM;

	kddm_for_each(c->netd->sets.data, obj)
	{
		if (!err && selects(c, data_record_of_object(obj)) &&
		    data_record_app_last_used_ms(data_record_of_object(obj), c->app) ==
			    data_record_app_last_used_ms(latest, c->app) &&
		    data_record_find_current_copy(data_record_of_object(obj)))
			err = revert_record(c, b, obj, node);
	}
	return err ?: c->dry_run ? KDDM_NO_CHANGE : 0;
}

/* ---- prune ---- */

static int prune_record(struct command *c, struct kddm_batch *b, const struct kddm_object *obj)
{
	const size_t before = json_array_size(c->result);
	const struct data_dir_node_entry *current = data_record_find_current_copy(data_record_of_object(obj));
	struct data_dir_record v;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	for (struct data_dir_node_entry *e = v.entries; e < v.entries + DATA_NODES; e++) {
		if (e->old != OLD_KEPT || data_entry_node_has_current_copy(e) ||
		    (c->node && strcmp(e->node, c->node) != 0))
			continue;
		json_array_append_new(c->result, old_row(c, &v, e));
		e->old = OLD_PRUNED;
	}
	if (json_array_size(c->result) == before)
		return 0;
	if (current && seen_identity(c, &v) &&
	    !data_entry_dir_identity_differs(current, seen_identity(c, &v)) &&
	    !tables_read_migration_record(&c->netd->sets, v.names[0], nullptr, nullptr))
		return data_table_batch_add_put(b, &c->netd->sets, obj, &v);
	ctl_fail(c->request,
		 tables_read_migration_record(&c->netd->sets, v.names[0], nullptr, nullptr) ? KIND_BUSY
											    : KIND_FAILED,
		 "try again later, or return to an old copy with `netctl data revert`",
		 "%s: the old copies of %s are kept, because the current copy is unreachable, missing, "
		 "foreign or migrating",
		 c->app, v.path);
	return -EPERM;
}

static int plan_prune(struct command *c, struct kddm_batch *b)
{
	const struct kddm_object *obj;
	int err = 0;

	kddm_for_each(c->netd->sets.data, obj)
	{
		if (!err && selects(c, data_record_of_object(obj)))
			err = prune_record(c, b, obj);
	}
	if (!err && c->node && !json_array_size(c->result) &&
	    !member_find_node_by_name(c->netd->member, c->node)) {
		ctl_fail(c->request, CTL_FAILED, LISTED, "%s: no such node", c->node);
		return -EPERM;
	}
	return err ?: json_array_size(c->result) && !c->dry_run ? 0 : KDDM_NO_CHANGE;
}

bool data_dirs_refuse_leave(struct netd *n, struct ctl_request *r, uint32_t node)
{
	const char *name = member_node_name(n->member, node);
	const struct kddm_object *obj;
	char remedy[256];

	kddm_for_each(n->sets.data, obj)
	{
		const struct data_dir_record *v = data_record_of_object(obj);
		const struct data_dir_node_entry *e = data_record_entry_for_node(v, name);

		if (!node || !is_up(n, name) || e->old != OLD_KEPT || data_entry_node_has_current_copy(e))
			continue;
		snprintf(remedy, sizeof(remedy),
			 "run `netctl data prune %s %s`, or keep the copies with --accept old-copies",
			 v->names[0], name);
		ctl_fail(r, KIND_OLD_COPIES, remedy,
			 "node %s has an old copy of %s, which may contain data that has since been deleted",
			 name, v->path);
		return true;
	}
	return false;
}

/* ---- accept ---- */

static int accept_record(struct command *c, struct kddm_batch *b, const struct kddm_object *obj)
{
	const struct data_dir_node_entry *current = data_record_find_current_copy(data_record_of_object(obj));
	const uint64_t identity = seen_identity(c, data_record_of_object(obj));
	struct data_dir_record v;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (!identity || current->incoming) {
		ctl_fail(c->request, CTL_FAILED, LISTED, "%s: %s %s %s", c->app, current->node,
			 identity ? "is restoring" : "is down, or has no directory", v.path);
		return -EPERM;
	}
	if (!data_entry_dir_identity_differs(current, identity))
		return 0;
	data_record_adopt_unknown_dir_as_current(&v, identity, realtime_ms());
	json_array_append_new(c->result, row(&v, current->node, "", "current", v.generation, v.since_ms,
					     data_dirs_survey_get_result(c->seen, current->node, v.path)));
	return data_table_batch_add_put(b, &c->netd->sets, obj, &v);
}

static int plan_accept(struct command *c, struct kddm_batch *b)
{
	const struct kddm_object *obj;
	int err = 0;

	kddm_for_each(c->netd->sets.data, obj)
	{
		if (!err && selects(c, data_record_of_object(obj)) &&
		    data_record_find_current_copy(data_record_of_object(obj)))
			err = accept_record(c, b, obj);
	}
	return err ?: json_array_size(c->result) ? 0 : KDDM_NO_CHANGE;
}

/* ---- forget ---- */

/* Without the record, nothing would keep a start from using a copy that a node has yet to put in order. */
static const char *unsettled_node(struct netd *n, const struct data_dir_record *v)
{
	data_for_each_entry(v, e)
	{
		if ((e->state == DATA_STALE || e->incoming) && member_find_node_by_name(n->member, e->node))
			return e->node;
	}
	return nullptr;
}

static int forget_record(struct command *c, struct kddm_batch *b, const struct kddm_object *obj)
{
	struct data_dir_record v;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (!strcmp(v.names[0], c->app) && data_dir_is_used_by_other_app(c->netd, &v, "")) {
		ctl_fail(c->request, CTL_FAILED, "stop the application first", "%s is running with %s",
			 c->app, v.path);
		return -EPERM;
	}
	list_record(c, &v, c->result);
	data_record_remove_app_name(&v, c->app);
	if (!*v.names[0] && unsettled_node(c->netd, &v)) {
		ctl_fail(c->request, CTL_FAILED,
			 "bring that node up, repair its disk, or remove it with `netctl leave`",
			 "%s: %s has not yet moved its outdated copy of %s aside", c->app,
			 unsettled_node(c->netd, &v), v.path);
		return -EPERM;
	}
	if (!*v.names[0])
		memset(v.entries, 0, sizeof(v.entries));
	return data_table_batch_add_put(b, &c->netd->sets, obj, &v);
}

static int plan_forget(struct command *c, struct kddm_batch *b)
{
	const struct kddm_object *obj;
	int err = 0;

	kddm_for_each(c->netd->sets.data, obj)
	{
		if (!err && selects(c, data_record_of_object(obj)))
			err = forget_record(c, b, obj);
	}
	return err;
}

/* ---- the course of a command: survey, plan, write, wait for the nodes ---- */

static void command_free(struct command *c)
{
	json_decref(c->args);
	json_decref(c->seen);
	json_decref(c->result);
	free(c);
}

static bool has_tasks(const struct command *c)
{
	const struct kddm_object *obj;

	kddm_for_each(c->netd->sets.data, obj)
	{
		data_for_each_entry(data_record_of_object(obj), e)
		{
			if (data_entry_pending_task(e) && selects(c, data_record_of_object(obj)) &&
			    is_up(c->netd, e->node))
				return true;
		}
	}
	return false;
}

static void await_nodes(void *arg)
{
	struct command *c = arg;

	if (c->netd->apps && c->plan != plan_forget && has_tasks(c) && c->tries++ < SETTLE_MS / POLL_MS) {
		deferred_call_schedule(c->netd->loop, POLL_MS, await_nodes, c);
		return;
	}
	ctl_reply_ok(c->request, json_incref(c->result));
	command_free(c);
}

static void plan_and_write(struct command *c);

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	struct command *c = arg;
	int status = kddm_result_error(result);

	if (!status) {
		await_nodes(c);
	} else if (c->netd->apps && (status == -ESTALE || status == -ENOENT)) {
		plan_and_write(c);
	} else {
		ctl_reply_table_write_error(c->request, status, c->app);
		command_free(c);
	}
}

/* Returns the paths of the selected records, as a new reference. */
static json_t *selected_paths(const struct command *c)
{
	const struct kddm_object *obj;
	json_t *paths = json_array();

	kddm_for_each(c->netd->sets.data, obj)
	{
		if (selects(c, data_record_of_object(obj)) &&
		    data_record_find_current_copy(data_record_of_object(obj)))
			json_array_append_new(paths, json_string(data_record_of_object(obj)->path));
	}
	return paths;
}

static void plan_and_write(struct command *c)
{
	struct kddm_batch *b = kddm_batch_new(c->netd->kddm, true);
	json_t *paths = selected_paths(c);
	int err = c->app && !json_array_size(paths) ? -ENOENT : 0;

	json_decref(paths);
	json_array_clear(c->result);
	err = err ?: c->plan(c, b);
	if (!err) {
		kddm_batch_set_note(b, ctl_request_note(c->request));
		kddm_batch_submit(b, on_written, c);
		return;
	}
	kddm_batch_free(b);
	if (err == KDDM_NO_CHANGE)
		ctl_reply_ok(c->request, json_incref(c->result));
	else if (err == -ENOENT)
		ctl_fail(c->request, CTL_FAILED, LISTED,
			 "%s: the cluster knows no data directory %s%sof this application", c->app,
			 c->dir ?: "", c->dir ? " " : "");
	else if (err != -EPERM)
		ctl_reply_table_write_error(c->request, err, c->app);
	command_free(c);
}

static void on_surveyed(void *arg, json_t *seen)
{
	struct command *c = arg;

	c->seen = json_incref(seen);
	if (c->netd->apps) {
		plan_and_write(c);
		return;
	}
	ctl_fail(c->request, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
	command_free(c);
}

static void survey(void *arg)
{
	struct command *c = arg;
	json_auto_t *paths = selected_paths(c);

	/* Counting keeps a thread on every node busy, so other users than root must not cause it. */
	if (json_array_size(paths) && (c->plan != plan_list || DECODE(data_arguments, c->args).sizes) &&
	    ctl_caller_uid(c->request) == 0)
		data_dirs_survey_all_nodes(c->netd, paths, true, on_surveyed, c);
	else
		on_surveyed(c, nullptr);
}

static void command_begin(struct netd *n, struct ctl_request *r, json_t *args,
			  int (*plan)(struct command *c, struct kddm_batch *b))
{
	const struct data_arguments given = DECODE(data_arguments, args);
	struct command *c = must(malloc(sizeof(*c)));

	*c = (struct command){
		.netd = n, .request = r, .args = json_incref(args), .result = json_array(), .plan = plan};
	if (plan != plan_list) {
		c->app = given.app ?: "";
		c->node = given.node;
		c->dry_run = given.dry_run;
		c->dir = plan == plan_accept || plan == plan_forget ? given.dir : nullptr;
	}
	app_await_end_of_migration(n, c->app ?: "", survey, c);
}

static void ctl_list(void *arg, struct ctl_request *r, json_t *args)
{
	command_begin(arg, r, args, plan_list);
}

static void ctl_revert(void *arg, struct ctl_request *r, json_t *args)
{
	command_begin(arg, r, args, plan_revert);
}

static void ctl_prune(void *arg, struct ctl_request *r, json_t *args)
{
	command_begin(arg, r, args, plan_prune);
}

static void ctl_accept(void *arg, struct ctl_request *r, json_t *args)
{
	command_begin(arg, r, args, plan_accept);
}

static void ctl_forget(void *arg, struct ctl_request *r, json_t *args)
{
	command_begin(arg, r, args, plan_forget);
}

/* ---- data-locate ---- */

static void on_located(void *arg, const char *node, json_t *error)
{
	if (error)
		ctl_fail(arg, error_cause(error), field_string(error, "remedy"), "%s",
			 field_text(error, "error"));
	else
		ctl_reply_ok(arg, json_pack("[{ss*}]", "node", node));
}

static void ctl_locate(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *app = DECODE(app_arguments, args).app ?: "";
	json_t *desc = supervisor_get_status_json(
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app));
	struct app_record v;

	if (apps_initial_reconcile_is_done(n) && tables_read_app_record(&n->sets, app, &v, nullptr) &&
	    v.node == member_own_node_number(n->member) &&
	    !tables_read_migration_record(&n->sets, app, nullptr, nullptr))
		data_dirs_claim_for_app(n, app, desc, on_located, r);
	else
		on_located(r, nullptr, nullptr);
}

void data_dirs_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "data", CTL_MEMBER, ctl_list, n);
	ctl_register_command(n->ctl, "data-revert", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_revert, n);
	ctl_register_command(n->ctl, "data-prune", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_prune, n);
	ctl_register_command(n->ctl, "data-accept", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_accept, n);
	ctl_register_command(n->ctl, "data-forget", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_forget, n);
	ctl_register_command(n->ctl, "data-locate", CTL_ROOT | CTL_OFTEN | CTL_EARLY, ctl_locate, n);
}
