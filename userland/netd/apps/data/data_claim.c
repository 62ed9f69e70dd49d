// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the record of each directory of a starting application, and makes the application its owner.
 *
 * An application gets the directory that it used before under the same path, wherever that is now. Otherwise
 * the path means the directory that is on this node or has left it. If no record has that directory, a new one
 * adopts it, together with the links and old copies that migrations without the table have left.
 *
 * Every start on the node with the directories writes their records, so that it conflicts with a concurrent
 * `data revert` and with a start under another name.
 */
#include <stdio.h>

#include "data_int.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/tables/records/suspended_table.h"

#define POLL_MS	      5
#define LINK_SLACK_MS 60000 /* between the two ends of one migration, including the offset of their clocks */
#define FORGET	      "`netctl data forget %s` makes the cluster forget that directory"

struct claim {
	struct claim *next;
	struct netd *netd;
	char app[APP_NAME_MAX], node[NODE_NAME_MAX]; /* `node` has the directories that were found so far */
	json_t *desc, *seen, *error;
	bool running; /* the application already runs with the directories of this node */
	bool job;     /* a directory is recorded only when it migrates, because most jobs never run again */
	uint64_t used_ms;
	data_claim_fn *done;
	void *arg;
};

static struct claim *claims;

const char *data_dir_get_path_from_app_description(json_t *desc, size_t i)
{
	const char *dir = json_string_value(json_array_get(json_object_get(desc, "data"), i));

	return dir && *dir == '/' && strlen(dir) < PATH_MAX && !image_is_layer(dir) ? dir : nullptr;
}

static uint64_t last_use(struct netd *n, const char *app)
{
	const struct kddm_object *latest = data_table_find_last_used_by_app(&n->sets, app);

	return latest ? data_record_app_last_used_ms(data_record_of_object(latest), app) : 0;
}

bool data_dir_is_used_by_other_app(struct netd *n, const struct data_dir_record *v, const char *app)
{
	const char *owner = v->names[0];

	if (v->idle || !strcmp(owner, app) ||
	    !(tables_read_app_record(&n->sets, owner, nullptr, nullptr) ||
	      tables_read_migration_record(&n->sets, owner, nullptr, nullptr)))
		return false;
	return v->used_ms[0] >= last_use(n, owner);
}

uint64_t data_dirs_next_use_timestamp(struct netd *n, const char *app)
{
	const uint64_t last = last_use(n, app), now = realtime_ms();

	return last >= now ? last + 1 : now;
}

/* Returns the service of which `app` is an instance, or NULL. */
static const struct service_record *service_of(struct netd *n, const char *app)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(app, "@"), app);
	obj = service_find(&n->sets, name);
	return obj ? obj->value : nullptr;
}

const char *data_dir_find_service_with_later_use(struct netd *n, const struct data_dir_record *v,
						 const char *app)
{
	for (int i = 0; i < DATA_NAMES && *v->names[i] && strcmp(v->names[i], app) != 0; i++) {
		const struct service_record *s = service_of(n, v->names[i]);

		if (s && s != service_of(n, app) && (s->flags & SERVICE_DATA) &&
		    v->used_ms[i] >= last_use(n, v->names[i]))
			return v->names[i];
	}
	return nullptr;
}

/* Returns the record whose current copy is `dir` on `node`, or NULL. */
static const struct kddm_object *current_at(struct netd *n, const char *node, const char *dir)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.data, obj)
	{
		if (!strcmp(data_record_of_object(obj)->path, dir) &&
		    data_entry_node_has_current_copy(
			    data_record_entry_for_node(data_record_of_object(obj), node)))
			return obj;
	}
	return nullptr;
}

const char *data_dir_find_conflicting_service(struct netd *n, const char *name, const char *dir,
					      const char *node)
{
	const struct kddm_object *obj = data_table_find_app_dir(&n->sets, name, dir)
						?: current_at(n, node, dir);

	return obj ? data_dir_find_service_with_later_use(n, data_record_of_object(obj), name) : nullptr;
}

static const char *self(const struct claim *c)
{
	return member_own_node_name(c->netd->member);
}

/* `remedy` may contain one %s, for `name`. Returns -EPERM. */
__attribute__((format(printf, 5, 6))) static int refuse(struct claim *c, const char *dir, const char *remedy,
							const char *name, const char *fmt, ...)
{
	char advice[256], why[256];
	const char *gap = strstr(remedy, "%s");
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(why, sizeof(why), fmt, ap);
	va_end(ap);
	snprintf(advice, sizeof(advice), "%.*s%s%s", gap ? (int)(gap - remedy) : INT_MAX, remedy,
		 gap ? name : "", gap ? gap + 2 : "");
	c->error = answer_error(advice, "--data %s: %s", dir, why);
	return -EPERM;
}

/* ---- following a path from node to node ---- */

/* Returns the record of the directory that `node` has at the path, or that has left from there. */
static const struct kddm_object *record_at(const struct claim *c, const char *node, const char *dir)
{
	const uint64_t identity =
		(uint64_t)field_int(data_dirs_survey_get_result(c->seen, node, dir), "identity");
	const struct kddm_object *obj;

	kddm_for_each(c->netd->sets.data, obj)
	{
		const struct data_dir_node_entry *e =
			data_record_entry_for_node(data_record_of_object(obj), node);

		if (!strcmp(data_record_of_object(obj)->path, dir) &&
		    (e->state || e->incoming || (e->old && (!identity || identity == e->identity))))
			return obj;
	}
	return nullptr;
}

/* Follows links until a node has a record or no link. Returns that node. */
static const char *follow_links(const struct claim *c, const char *node, const char *dir)
{
	for (size_t hops = json_object_size(c->seen); hops && !record_at(c, node, dir); hops--)
		node = field_string(data_dirs_survey_get_result(c->seen, node, dir), "link") ?: node;
	return node;
}

/*
 * An arrival renames the directory that it finds to DIR.before. If that happened long after a link to the node
 * was made, the link may mean DIR.before. Returns the first such node on the way from `node`, or NULL.
 */
static const char *replaced_since_link(const struct claim *c, const char *node, const char *dir)
{
	for (size_t hops = json_object_size(c->seen); hops && !record_at(c, node, dir); hops--) {
		json_t *look = data_dirs_survey_get_result(c->seen, node, dir), *before;

		node = field_string(look, "link");
		if (!node)
			break;
		before = json_object_get(data_dirs_survey_get_result(c->seen, node, dir), "before");
		if (before && field_int(before, "ms") > field_int(look, "link_ms") + LINK_SLACK_MS)
			return node;
	}
	return nullptr;
}

static int check_links(struct claim *c, const char *dir)
{
	const char *node = replaced_since_link(c, self(c), dir);

	if (!node)
		return 0;
	return refuse(c, dir, "start the application on %s, with the path that has its data", node,
		      "the link leads to %s, where another directory may have replaced this one, which would "
		      "now be %s" DATA_BEFORE,
		      node, dir);
}

static bool leads_to(const struct claim *c, const char *from, const char *to, const char *dir)
{
	return strcmp(from, to) != 0 && !strcmp(follow_links(c, from, dir), to);
}

/*
 * Links do not name their application. If they lead to an unrecorded directory elsewhere, this node's directory
 * is either another application's, or one that a package has created and the application must not use.
 */
static int check_unambiguous(struct claim *c, const char *dir)
{
	const char *node, *elsewhere = nullptr, *from = nullptr;
	json_t *looks;

	json_object_foreach(c->seen, node, looks)
	{
		const char *end = follow_links(c, node, dir);

		if (leads_to(c, node, self(c), dir))
			return 0;
		if (strcmp(end, node) != 0 && !record_at(c, end, dir) &&
		    field_int(data_dirs_survey_get_result(c->seen, end, dir), "identity")) {
			elsewhere = end;
			from = node;
		}
	}
	if (!elsewhere)
		return 0;
	return refuse(c, dir,
		      "start its application on that node first, or delete its link or placeholder on %s",
		      from,
		      "the cluster has no record of the owner of a directory with this path that was "
		      "migrated to %s",
		      elsewhere);
}

/* ---- new records ---- */

/* The links are the only evidence of the order in which the copies were current. */
static void adopt_old_copies(const struct claim *c, struct data_dir_record *v, const char *holder)
{
	const char *node;
	json_t *looks;

	json_object_foreach(c->seen, node, looks)
	{
		json_t *look = json_object_get(looks, v->path);
		struct data_dir_node_entry *e;

		if (!json_object_get(look, "moved") || !leads_to(c, node, holder, v->path) ||
		    replaced_since_link(c, node, v->path) ||
		    !(e = data_record_find_or_add_node_entry(v, node)))
			continue;
		e->old = OLD_KEPT;
		e->old_ms = (uint64_t)field_int(look, "link_ms");
	}
	for (struct data_dir_node_entry *e = v->entries; e < v->entries + DATA_NODES; e++) {
		v->generation += e->old;
		data_for_each_entry(v, other)
			e->old_generation += e->old && other->old && other->old_ms <= e->old_ms;
	}
}

static int new_record(struct claim *c, const char *dir, const char *node, struct data_dir_record *v)
{
	json_t *look = data_dirs_survey_get_result(c->seen, node, dir);
	const bool here = !strcmp(node, self(c));

	if (here && !look)
		return refuse(c, dir, "check the disk, and try again", "",
			      "this node did not respond in time");
	if (here && !c->running && !c->job && check_unambiguous(c, dir) < 0)
		return -EPERM;
	if (here && !field_int(look, "identity"))
		return refuse(c, dir, "create it, or use --node to name the node that has it", "", "%s",
			      strerror(ENOENT));
	if (look && !field_int(look, "identity"))
		return refuse(c, dir, "start the application on the node that has the directory", "",
			      "the link leads to %s, which does not have the directory", node);
	if (field_true(look, "unsettled") && !c->running)
		return refuse(c, dir, DATA_UNSETTLED_REMEDY, "", "on %s, " DATA_UNSETTLED_REASON, node);
	*v = (struct data_dir_record){.generation = 1, .since_ms = realtime_ms()};
	strcpy(v->path, dir);
	data_record_find_or_add_node_entry(v, node)->state = look ? DATA_ARRIVED : DATA_PRESUMED;
	adopt_old_copies(c, v, node);
	return 0;
}

/* Returns a directory of the claim that gets a new record and overlaps the record `v`, or NULL. */
static const char *new_overlap(const struct claim *c, const struct data_dir_record *v)
{
	const char *dir;

	data_for_each_dir(c->desc, i, dir)
	{
		if (data_dirs_overlap(dir, v->path) &&
		    !data_table_find_app_dir(&c->netd->sets, c->app, dir) &&
		    !record_at(c, follow_links(c, self(c), dir), dir))
			return dir;
	}
	return nullptr;
}

/*
 * A new directory takes the place of an idle one above or below it that has never migrated, and of an old copy
 * whose link the user has replaced.
 */
static int make_room(struct claim *c, struct kddm_batch *b, const struct kddm_object *obj)
{
	const struct data_dir_node_entry *e = data_record_entry_for_node(data_record_of_object(obj), c->node);
	const char *owner = data_record_of_object(obj)->names[0],
		   *dir = *e->node ? new_overlap(c, data_record_of_object(obj)) : nullptr;
	const bool same = dir && !strcmp(dir, data_record_of_object(obj)->path);
	struct data_dir_record v;

	if (!dir || (!same && !e->state && !e->incoming) || (c->job && !same && e->state != DATA_STALE))
		return 0;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (same)
		data_record_find_or_add_node_entry(&v, c->node)->old = OLD_NONE;
	else if (data_dir_is_used_by_other_app(c->netd, &v, c->app))
		return refuse(c, dir, "give each application its own directory", "",
			      "overlaps a data directory of application %s", owner);
	else if (v.generation == 1)
		memset(v.entries, 0, sizeof(v.entries));
	else
		return refuse(c, dir, "choose another directory; " FORGET, owner,
			      "overlaps %s, a data directory of application %s", v.path, owner);
	return data_table_batch_add_put(b, &c->netd->sets, obj, &v);
}

/* ---- existing records ---- */

/* Checks that the user who names this node's path can only mean the directory `v`. */
static int check_new_name(struct claim *c, const struct data_dir_record *v, const char *node)
{
	const char *owner = v->names[0];

	if (data_record_entry_for_node(v, node)->incoming) {
		refuse(c, v->path, "try again in a moment", "",
		       "application %s is bringing its directory with this path to %s", owner, node);
		error_set_kind(c->error, KIND_BUSY);
		return -EPERM;
	}
	if (c->running ||
	    !(json_object_get(data_dirs_survey_get_result(c->seen, self(c), v->path), "before") ||
	      (strchr(owner, '@') && strchr(c->app, '@'))))
		return 0;
	return refuse(c, v->path, "use that name or another directory; " FORGET, owner,
		      "on this node, the path belongs to application %s", owner);
}

/* A name that has only borrowed the directory `v` may now mean the one that this node has at the path. */
static int check_earlier_name(struct claim *c, const struct data_dir_record *v)
{
	const struct kddm_object *local = current_at(c->netd, self(c), v->path);

	if (!local || data_record_of_object(local) == v || !strcmp(v->names[0], c->app))
		return 0;
	return refuse(c, v->path,
		      "start it on that node, or run `netctl data forget %s` to use this node's directory",
		      c->app,
		      "on this node, the path belongs to application %s, but this name has used the "
		      "directory on %s",
		      data_record_of_object(local)->names[0], data_record_find_current_copy(v)->node);
}

/* A service keeps its directory between two starts. While it is stopped, it lends it, but not to a service. */
static int check_service(struct claim *c, const struct data_dir_record *v)
{
	const char *other = data_dir_find_service_with_later_use(c->netd, v, c->app);

	if (!other || c->running ||
	    (service_of(c->netd, other)->goal != SERVICE_RUN && !service_of(c->netd, c->app)))
		return 0;
	return refuse(c, v->path, service_of(c->netd, c->app) ? DATA_RIVAL_REMEDY : "stop that service first",
		      "", "the directory belongs to service %s", other);
}

/* Sets *obj to the record, or to NULL if `v` is new. Returns 0 or -EPERM. */
static int resolve(struct claim *c, const char *dir, const struct kddm_object **obj,
		   struct data_dir_record *v)
{
	*obj = data_table_find_app_dir(&c->netd->sets, c->app, dir);
	if (!*obj) {
		const char *node = follow_links(c, self(c), dir);

		if (check_links(c, dir) < 0)
			return -EPERM;
		*obj = record_at(c, node, dir);
		if (!*obj)
			return new_record(c, dir, node, v);
		if (check_new_name(c, data_record_of_object(*obj), node) < 0)
			return -EPERM;
	} else if (check_earlier_name(c, data_record_of_object(*obj)) < 0) {
		return -EPERM;
	}
	tables_copy_value_zero_padded(*obj, v, sizeof(*v));
	if (!data_record_find_current_copy(v) || data_dir_is_used_by_other_app(c->netd, v, c->app))
		return refuse(c, dir, "stop that application, or give each application its own directory", "",
			      "application %s uses this directory", v->names[0]);
	if (!v->idle && strcmp(v->names[0], c->app) &&
	    suspended_find_app(&c->netd->sets, v->names[0], nullptr))
		return refuse(c, dir, "wait for its node, or give it up with `netctl signal %s KILL`",
			      v->names[0], "the suspended application %s uses this directory", v->names[0]);
	return check_service(c, v);
}

/* ---- the write ---- */

/* Returns 1 if the batch has a change, or else 0 or -errno. */
static int claim_dir(struct claim *c, struct kddm_batch *b, const char *dir, uint64_t used_ms)
{
	const struct kddm_object *obj;
	const struct data_dir_node_entry *current;
	struct data_dir_record v;
	bool here, fresh;

	if (resolve(c, dir, &obj, &v) < 0)
		return -EPERM;
	current = data_record_find_current_copy(&v);
	if (*c->node && strcmp(c->node, current->node) != 0)
		return refuse(c, dir, "`netctl data` shows where each one is", "",
			      "not on the same node as the other data directories");
	strcpy(c->node, current->node);
	here = !strcmp(c->node, self(c));
	if (!obj && here && c->job)
		return 0;
	/* A start that waits for another node asks again and again, and must not write each time. */
	fresh = obj && !strcmp(v.names[0], c->app) &&
		v.used_ms[0] == (here ? c->used_ms : last_use(c->netd, c->app));
	data_record_set_owner_app(&v, c->app, used_ms,
				  data_dir_find_service_with_later_use(c->netd, &v, c->app));
	if (here && current->state == DATA_CURRENT) /* the user may have replaced the directory */
		data_record_find_or_add_node_entry(&v, c->node)->state = DATA_ARRIVED;
	return data_table_batch_add_put(b, &c->netd->sets, obj, &v) ?: !fresh;
}

/* An application that starts without directories leaves its earlier ones to other applications. */
static int idle_fill(struct claim *c, struct kddm_batch *b)
{
	const struct kddm_object *obj;
	int err = KDDM_NO_CHANGE;
	struct data_dir_record v;

	kddm_for_each(c->netd->sets.data, obj)
	{
		if (data_record_of_object(obj)->idle ||
		    strcmp(data_record_of_object(obj)->names[0], c->app) != 0)
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		v.idle = true;
		err = data_table_batch_add_put(b, &c->netd->sets, obj, &v);
		if (err < 0)
			break;
	}
	return err;
}

static int claim_fill(void *arg, struct kddm_batch *b)
{
	struct claim *c = arg;
	const struct kddm_object *obj;
	bool changed = false;
	uint64_t used_ms;
	const char *dir;
	int err;

	if (!c->netd->apps)
		return KDDM_NO_CHANGE;
	if (!data_dir_get_path_from_app_description(c->desc, 0))
		return idle_fill(c, b);
	used_ms = data_dirs_next_use_timestamp(c->netd, c->app);
	*c->node = '\0';
	data_for_each_dir(c->desc, i, dir)
	{
		err = claim_dir(c, b, dir, used_ms);
		if (err < 0)
			return err;
		changed |= err;
	}
	kddm_for_each(c->netd->sets.data, obj)
	{
		err = make_room(c, b, obj);
		if (err < 0)
			return err;
	}
	c->used_ms = used_ms;
	return changed ? 0 : KDDM_NO_CHANGE;
}

/* ---- the course of a claim ---- */

static void claim_end(struct claim *c)
{
	struct claim **p = &claims;

	while (*p != c)
		p = &(*p)->next;
	*p = c->next;
	if (c->netd->apps && c->done)
		c->done(c->arg, c->error ? nullptr : strcmp(c->node, self(c)) ? c->node : "", c->error);
	else if (c->netd->apps && c->error)
		log_warn("application %s: %s; %s", c->app, field_text(c->error, "error"),
			 field_text(c->error, "remedy"));
	json_decref(c->desc);
	json_decref(c->seen);
	json_decref(c->error);
	free(c);
}

static void await_tasks(void *arg)
{
	struct claim *c = arg;
	const char *dir;

	data_for_each_dir(c->netd->apps ? c->desc : nullptr, i, dir)
	{
		const struct kddm_object *obj = data_table_find_app_dir(&c->netd->sets, c->app, dir);
		const int err = data_dir_last_task_error(dir);

		if (!obj ||
		    !data_entry_pending_task(data_record_entry_for_node(data_record_of_object(obj), self(c))))
			continue;
		if (!err) {
			deferred_call_schedule(c->netd->loop, POLL_MS, await_tasks, c);
			return;
		}
		if (err == -DATA_EFOREIGN)
			refuse(c, dir, DATA_FOREIGN_REMEDY, "", DATA_FOREIGN_REASON);
		else
			refuse(c, dir,
			       err == -ENOENT ? "mount its file system, or see `netctl data`"
					      : "repair the disk",
			       "", "%s", strerror(-err));
		break;
	}
	claim_end(c);
}

static void on_written(void *arg, int status, uint64_t index)
{
	struct claim *c = arg;

	if (status < 0 && !c->error)
		c->error = answer_error("see `netctl status`", "cannot record the data directories: %s",
					rpc_reply_describe_failure(status, nullptr));
	if (c->netd->apps && !c->error && c->done && !strcmp(c->node, self(c)))
		await_tasks(c);
	else
		claim_end(c);
}

static void on_surveyed(void *arg, json_t *seen)
{
	static const struct kddm_write_retry_ops write = {.fill = claim_fill, .done = on_written};
	struct claim *c = arg;

	c->seen = json_incref(seen);
	if (c->netd->apps)
		kddm_write_with_retry(c->netd->kddm, &write, c);
	else
		claim_end(c);
}

static bool knows_all(struct netd *n, const char *app, json_t *desc)
{
	const char *dir;

	data_for_each_dir(desc, i, dir)
	{
		if (!data_table_find_app_dir(&n->sets, app, dir))
			return false;
	}
	return true;
}

void data_dirs_claim_for_app(struct netd *n, const char *app, json_t *desc, data_claim_fn *done, void *arg)
{
	struct app_record v = {0};
	struct claim *c;

	if (!desc || !(data_dir_get_path_from_app_description(desc, 0) ||
		       data_table_find_last_used_by_app(&n->sets, app))) {
		if (done)
			done(arg, nullptr, nullptr);
		return;
	}
	tables_read_app_record(&n->sets, app, &v, nullptr);
	c = must(malloc(sizeof(*c)));
	*c = (struct claim){
		.next = claims, .netd = n, .desc = json_deep_copy(desc), .done = done, .arg = arg};
	c->running = !field_equals(desc, "state", "starting") && !*field_text(desc, "data_node");
	c->job = v.rules.job && !c->running;
	snprintf(c->app, sizeof(c->app), "%s", app);
	claims = c;
	if (knows_all(n, app, desc))
		on_surveyed(c, nullptr);
	else
		data_dirs_survey_all_nodes(n, json_object_get(desc, "data"), false, on_surveyed, c);
}

bool data_dirs_check_or_start_recording(struct netd *n, const char *app, json_t *desc)
{
	const struct claim *c = claims;

	if (knows_all(n, app, desc))
		return true;
	while (c && strcmp(c->app, app) != 0)
		c = c->next;
	if (!c)
		data_dirs_claim_for_app(n, app, desc, nullptr, nullptr);
	return false;
}
