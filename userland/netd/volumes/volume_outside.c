// SPDX-License-Identifier: GPL-2.0
/*
 * Lets the owner search for links that leave the volume (volume/outside.c): in the directory of --from until the first start,
 * and then in the running application. services/files/undeclared.h draws the consequences.
 */
#include <sys/param.h>

#include "userland/netd/system/loop/spawn.h"
#include "volumes_int.h"

#define PAUSE_MS     30000
#define PAUSE_FACTOR 50 /* the searches of a large volume take 2 % of the time */
#define CUT	     "...\n"

/* Changes with each start of an application, and is never 0. */
static uint64_t subject_of(const struct volume_table_record *v)
{
	return v->app_since_ms ?: 1;
}

static void on_searched(void *arg, const struct spawn_result *result)
{
	struct volume_local_copy *l = arg;
	struct volume_search *s = &l->search;
	const uint64_t now = uv_now(l->netd->loop);
	const size_t size = sizeof(s->found.lines);

	s->child = nullptr;
	s->due_ms = now + MAX(PAUSE_MS, PAUSE_FACTOR * (now - s->begun_ms));
	if (result->failure)
		return;
	s->found = (struct volume_outside){.subject = s->subject};
	if ((size_t)snprintf(s->found.lines, size, "%s", result->output) >= size)
		strcpy(s->found.lines + size - sizeof(CUT), CUT);
	volumes_schedule_reconcile(0);
}

static void begin_search(struct volume_local_copy *l, const struct volume_table_record *v,
			 const struct supervisor *k)
{
	struct volume_path device = volume_device_link(l->name);
	char pid[16];
	char *argv[] = {"ssi-volume", "--outside", k ? device.path : (char *)v->from, k ? pid : nullptr,
			nullptr};
	const struct spawn_options how = {argv, .output = SPAWN_CAPTURE, .done = on_searched, .arg = l};

	snprintf(pid, sizeof(pid), "%u", supervisor_get_status(k)->pid);
	l->search.subject = subject_of(v);
	l->search.begun_ms = uv_now(l->netd->loop);
	l->search.due_ms = l->search.begun_ms + PAUSE_MS;
	spawn_child_process(l->netd->loop, &how, &l->search.child);
}

/* A search keeps the file system mounted, so it ends as soon as the application stops or begins to migrate. */
void volume_outside_search(struct volume_local_copy *l, const struct volume_table_record *v,
			   const struct volume_decision_inputs *f)
{
	const struct supervisor *k =
		v && f->user == f->self
			? supervisors_find_by_app_name(apps_get_supervisor_connections(l->netd->apps), v->app)
			: nullptr;
	const bool runs = supervisor_get_lifecycle_state(k) == SUPERVISOR_RUNNING && f->mounted &&
			  !f->target && !f->migration;
	const bool is_wanted = v && v->owner.node == f->self &&
			       (v->app_since_ms ? runs : *v->from && !v->outside.subject);

	if (!is_wanted || l->search.subject != subject_of(v)) {
		spawn_terminate_and_forget_child(&l->search.child);
		l->search = (struct volume_search){0};
	}
	if (is_wanted && !l->search.child && uv_now(l->netd->loop) >= l->search.due_ms)
		begin_search(l, v, k);
}

void volume_outside_describe(struct netd *n, const struct volume_table_record *v, json_t *row)
{
	_free_ char *lines = must(strndup(v->outside.lines, sizeof(v->outside.lines)));
	const bool has_subject = v->app_since_ms ? volume_node_of_using_app(&n->sets, v) != 0 : *v->from != 0;
	json_t *list = json_array();

	for (char *rest = lines; rest && *rest;)
		json_array_append_new(list, json_string(strsep(&rest, "\n")));
	json_object_set_new(row, "outside", list);
	json_object_set_new(row, "outside_pending",
			    json_boolean(has_subject && v->outside.subject != subject_of(v)));
}

void volumes_add_link_targets(struct netd *n, const char *volume, json_t *paths)
{
	const struct volume_table_record *v = volume_record_of_object(volume_find(&n->sets, volume));
	_free_ char *lines = v ? must(strndup(v->outside.lines, sizeof(v->outside.lines))) : nullptr;
	json_auto_t *known = json_pack("{sO}", "paths", paths);

	for (char *rest = lines; rest;) {
		const char *arrow = strstr(strsep(&rest, "\n"), " -> /");

		if (arrow && !field_contains(known, "paths", arrow + strlen(" -> ")))
			json_array_append_new(paths, json_string(arrow + strlen(" -> ")));
	}
}

json_t *volumes_list_unprotected(struct netd *n)
{
	json_auto_t *rows = volumes_to_json(n);
	json_t *list = json_array(), *row;
	size_t i;

	json_array_foreach(rows, i, row)
	{
		if (json_array_size(json_object_get(row, "outside")))
			json_array_append_new(list, json_pack("{ss sO}", "volume", field_text(row, "volume"),
							      "outside", json_object_get(row, "outside")));
	}
	return list;
}
