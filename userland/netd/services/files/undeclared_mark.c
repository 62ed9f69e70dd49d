// SPDX-License-Identifier: GPL-2.0
/*
 * Writes the mark of a local instance. A new directory is marked at once, because the node may fail at any time. It leaves
 * the mark when all other nodes that are up and may run the service have proved that they share it.
 */
#include "undeclared.h"

#include "database_search.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/written_note.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/data/shared_storage.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/volumes/volumes.h"

constexpr uint64_t PROOF_MS = 30000; /* between two proofs, because mounts can change */
constexpr uint64_t RETRY_MS = 100;

struct local_files {
	struct local_files *next;
	struct netd *netd;
	char app[APP_NAME_MAX];
	bool is_seen; /* in this examination */
	bool is_writing;
	json_t *exited;	  /* the list of the supervisor that has exited, or NULL */
	json_t *marked;	  /* the supervisor's list if the mark reflects it, or NULL */
	json_t *shared;	  /* {DIR: true or false}; a directory is absent until its first proof has ended */
	json_t *open;	  /* the directories that the running proof has not refuted; NULL between proofs */
	uint32_t asked;	  /* the last node of that proof */
	uint64_t provers; /* hash_provers() at its start */
	uint64_t due_ms;  /* uv_now() of the next proof */
	uv_work_t search;
	json_t *searched; /* the directories of the running search for a database, or NULL */
	json_t *found;	  /* its result, which `searched` owns */
	json_t *database; /* the result of the last search, or NULL */
};

static struct local_files *all;

static struct local_files *files_of(const char *app)
{
	struct local_files *l = all;

	while (l && strcmp(l->app, app))
		l = l->next;
	if (!l) {
		l = must(malloc(sizeof(*l)));
		*l = (struct local_files){.next = all, .shared = json_object()};
		strlcpy(l->app, app, sizeof(l->app));
		all = l;
	}
	l->is_seen = true;
	return l;
}

void undeclared_prune_stale_state(void)
{
	for (struct local_files **link = &all, *l; (l = *link);) {
		if (l->is_seen || l->is_writing || l->open || l->searched) {
			l->is_seen = false;
			link = &l->next;
			continue;
		}
		*link = l->next;
		json_decref(l->exited);
		json_decref(l->marked);
		json_decref(l->shared);
		json_decref(l->database);
		free(l);
	}
}

void undeclared_note_exit(const char *app, json_t *dirs)
{
	struct local_files *l = files_of(app);

	json_decref(l->exited);
	l->exited = json_incref(dirs);
}

/* ---- the proof of shared storage ---- */

/* Returns the first node after `node` that takes part in a proof, or 0. */
static uint32_t next_prover(const struct local_files *l, uint32_t node)
{
	struct netd *n = l->netd;
	const struct kddm_object *service = service_find(&n->sets, l->app);

	while (service && ++node <= NODES_MAX)
		if (member_node_is_alive(n->member, node) &&
		    undeclared_is_alternative(n, service, node, member_own_node_number(n->member)))
			return node;
	return 0;
}

static uint64_t hash_provers(const struct local_files *l)
{
	uint64_t hash = 0;

	for (uint32_t node = 0; (node = next_prover(l, node));)
		hash = 31 * hash + node;
	return hash;
}

static void search(uv_work_t *work)
{
	struct local_files *l = work->data;

	l->found = database_search_dirs(l->searched);
}

static void on_searched(uv_work_t *work, int status)
{
	struct local_files *l = work->data;

	json_decref(l->database);
	l->database = json_incref(take_ptr(l->found));
	json_decref(take_ptr(l->searched));
	if (l->netd->apps)
		services_schedule_reconcile(0);
}

/* The search omits the directories that are shared storage, because their file server may hang. */
static void search_for_database(struct local_files *l)
{
	const char *dir;
	json_t *is_shared;

	if (l->searched)
		return;
	l->searched = json_array();
	json_object_foreach(l->shared, dir, is_shared)
	{
		if (json_is_false(is_shared) && data_dirs_can_adopt(dir))
			json_array_append_new(l->searched, json_string(dir));
	}
	l->search.data = l;
	uv_queue_work(l->netd->loop, &l->search, search, on_searched);
}

/* A directory about which nothing could be proved keeps its earlier result. */
static void on_verdicts(void *arg, json_t *verdicts)
{
	struct local_files *l = arg;

	if (!l->netd->apps)
		return;
	l->asked = next_prover(l, l->asked);
	for (size_t i = json_array_size(l->open); i--;) {
		const char *dir = json_string_value(json_array_get(l->open, i));
		json_t *verdict = json_object_get(verdicts, dir);

		if (json_is_true(verdict) && l->asked)
			continue;
		if (json_is_boolean(verdict) || !json_object_get(l->shared, dir))
			json_object_set_new(l->shared, dir, json_boolean(json_is_true(verdict)));
		json_array_remove(l->open, i);
	}
	if (json_array_size(l->open)) {
		shared_storage_prove(l->netd, l->asked, l->open, on_verdicts, l);
		return;
	}
	json_decref(take_ptr(l->open));
	l->due_ms = uv_now(l->netd->loop) + PROOF_MS;
	search_for_database(l);
	services_schedule_reconcile(0);
}

static void prove_if_due(struct local_files *l, json_t *dirs, bool has_new_dir)
{
	const uint64_t now_ms = uv_now(l->netd->loop), provers = hash_provers(l);

	if (l->open)
		return;
	if (!has_new_dir && provers == l->provers && now_ms < l->due_ms) {
		services_schedule_reconcile(l->due_ms - now_ms);
		return;
	}
	l->provers = provers;
	l->open = json_copy(dirs);
	l->asked = next_prover(l, 0);
	if (l->asked)
		shared_storage_prove(l->netd, l->asked, l->open, on_verdicts, l);
	else
		on_verdicts(l, nullptr);
}

/* ---- the mark ---- */

/* A link that leaves the volume may lead to files from before the service. In an image, every node has its target. */
static json_t *list_dirs(struct netd *n, const struct kddm_object *service, json_t *written)
{
	const bool has_volume = ((const struct service_record *)service->value)->flags & SERVICE_VOLUME;
	json_auto_t *definition = has_volume ? service_parse_definition(service) : nullptr;
	json_t *dirs = json_copy(written) ?: json_array();

	if (has_volume && !option_value(definition, "image"))
		volumes_add_link_targets(n, field_text(definition, "volume"), dirs);
	return dirs;
}

/* Returns NULL if there is nothing to mark. */
static json_t *build_mark(struct local_files *l, json_t *dirs)
{
	json_auto_t *unshared = json_array();
	bool has_new_dir = false, has_local_dir = false, is_adoptable = true;
	json_t *dir, *database = nullptr;
	size_t i;

	json_array_foreach(dirs, i, dir)
	{
		json_t *is_shared = json_object_get(l->shared, json_string_value(dir));

		has_new_dir |= !is_shared;
		has_local_dir |= json_is_false(is_shared);
		if (json_is_true(is_shared))
			continue;
		json_array_append(unshared, dir);
		database = json_equal(dir, l->database) ? dir : database;
		is_adoptable &= data_dirs_can_adopt(json_string_value(dir));
	}
	if (json_array_size(dirs))
		prove_if_due(l, dirs, has_new_dir);
	if (!json_array_size(unshared))
		return nullptr;
	return json_pack("{ss sO sb sb sO*}", "node", member_own_node_name(l->netd->member), "dirs", unshared,
			 "proving", !has_local_dir, "unadoptable", !is_adoptable, "database", database);
}

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	((struct local_files *)arg)->is_writing = false;
	services_schedule_reconcile(kddm_result_error(result) ? RETRY_MS : 0);
}

/* Steals `mark`. */
static void write_mark(struct local_files *l, json_t *kept, json_t *mark)
{
	struct kddm_batch *b = kddm_batch_new(l->netd->kddm, true);

	json_object_del(kept, KEPT_MARK);
	json_object_set_new(kept, KEPT_MARK, mark);
	kddm_require(b, service_state_batch_add_put(b, &l->netd->sets, l->app, kept));
	l->is_writing = true;
	kddm_batch_submit(b, on_written, l);
}

bool undeclared_update_mark(struct netd *n, const struct kddm_object *service, const char *app, bool runs)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	struct local_files *l = files_of(app);
	json_auto_t *kept = nullptr, *dirs = nullptr, *mark = nullptr;
	json_t *old, *written;

	l->netd = n;
	if (runs && supervisor_runs_app(k))
		json_decref(take_ptr(l->exited));
	else if (!l->exited)
		return true;
	written = l->exited ?: json_object_get(supervisor_get_status_json(k), "written");
	dirs = list_dirs(n, service, written);
	kept = service_state_table_get(&n->sets, app);
	old = json_object_get(kept, KEPT_MARK);
	mark = build_mark(l, dirs);
	if (!l->is_writing && mark != old && !json_equal(mark, old))
		write_mark(l, kept, take_ptr(mark));
	json_decref(l->marked);
	l->marked = l->is_writing ? nullptr : json_incref(written);
	if (l->exited && !l->is_writing && !((l->open || l->searched) && mark))
		json_decref(take_ptr(l->exited));
	return !l->exited;
}

/* ---- the notes on the disk ---- */

/* Returns the node that runs the service or is about to, or else the node of its mark, or 0. */
static uint32_t find_place(struct netd *n, const char *name)
{
	const struct kddm_object *instance = service_find_instance(&n->sets, name, 0);
	json_auto_t *kept = service_state_table_get(&n->sets, name);
	json_t *mark = json_object_get(kept, KEPT_MARK);
	struct app_record app;

	if (tables_read_app_record(&n->sets, name, &app, nullptr) && app.flags & APP_SERVICE)
		return app.node;
	if (instance && instance->owner)
		return instance->owner;
	return mark ? service_find_node_number(n, field_text(mark, "node")) : 0;
}

/* Returns true if the note is no longer needed. */
static bool review_note(struct netd *n, const char *name, json_t *dirs)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), name);
	const struct kddm_object *service = service_find(&n->sets, name);
	const uint32_t place = find_place(n, name);
	struct local_files *l;

	if (!dirs || !service || ((const struct service_record *)service->value)->flags & SERVICE_SHARED)
		return true;
	if (place && place != member_own_node_number(n->member)) {
		if (k) /* the application is migrating, or may still write */
			return false;
		undeclared_record_unmarked_loss(n, name, dirs, place);
		return true;
	}
	l = files_of(name);
	if (!supervisor_runs_app(k) && !l->exited)
		undeclared_note_exit(name, dirs);
	undeclared_update_mark(n, service, name, true);
	return json_equal(l->marked, dirs);
}

void undeclared_review_notes(struct netd *n)
{
	dir_each(e, dir_open_at(AT_FDCWD, WRITTEN_NOTES)) {
		_free_ char *path = must_format(WRITTEN_NOTES "/%s", e.name);
		json_auto_t *dirs = json_load_file(path, 0, nullptr);

		if (*e.name != '.' && review_note(n, e.name, dirs))
			unlink(path);
	}
}
