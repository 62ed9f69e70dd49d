// SPDX-License-Identifier: GPL-2.0
/* The order in which services start and stop: --after, the order of their units, and the shutdown of the cluster. */
#include "services_int.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/state/member_shutdown.h"

/* {SERVICE: [SERVICE]}, from --after and from the units. NULL until it is needed. */
static json_t *cached_graph;

void service_deps_invalidate_cache(void)
{
	json_decref(cached_graph);
	cached_graph = nullptr;
}

/* Returns {SERVICE: the field of its definition}. */
static json_t *collect_field(struct netd *n, const char *field, bool with_deleted)
{
	json_t *all = json_object();
	const struct kddm_object *obj;

	kddm_for_each(n->sets.services, obj)
	{
		const struct service_record *v = obj->value;
		json_auto_t *definition = service_object_is_definition(obj) &&
							  (with_deleted || v->goal != SERVICE_DELETE)
						  ? service_parse_definition(obj)
						  : nullptr;

		json_object_setn(all, obj->key, obj->key_len, json_object_get(definition, field));
	}
	return all;
}

static const char *name_at(json_t *list, size_t i)
{
	return json_string_value(json_array_get(list, i));
}

/* Returns a new object whose keys are all services to which the edges of `graph` lead from `name`. */
static json_t *reachable(json_t *graph, const char *name)
{
	json_auto_t *queue = json_pack("[s]", name);
	json_t *seen = json_object();

	for (size_t at = 0; name_at(queue, at); at++) {
		json_t *next = json_object_get(graph, name_at(queue, at));

		for (size_t i = 0; name_at(next, i); i++)
			if (!json_object_get(seen, name_at(next, i)) &&
			    json_object_set(seen, name_at(next, i), json_true()) == 0)
				json_array_append(queue, json_array_get(next, i));
	}
	return seen;
}

/* One unit may lie between the two, as postgresql.service does for the instances of its template. */
static bool lists_unit(json_t *list, json_t *earlier)
{
	for (size_t i = 0; name_at(list, i); i++)
		if (field_equals(earlier, "name", name_at(list, i)) ||
		    field_contains(earlier, "before", name_at(list, i)))
			return true;
	return false;
}

static bool unit_follows(json_t *later, json_t *earlier)
{
	return lists_unit(json_object_get(later, "after"), earlier) ||
	       field_contains(earlier, "before", field_text(later, "name"));
}

/* A translation that release 0.4 has stored says only whether the unit has such a setting. */
static bool unit_requires(json_t *later, json_t *earlier)
{
	if (json_object_get(later, "requires"))
		return lists_unit(json_object_get(later, "requires"), earlier);
	return field_contains(later, "omitted", "Requires") ||
	       field_contains(later, "omitted", "Requisite") || field_contains(later, "omitted", "BindsTo") ||
	       field_contains(later, "omitted", "PartOf");
}

/* Returns true if the service is stopped, or one to which the edges of `graph` lead from it. */
static bool is_halted(struct netd *n, json_t *graph, const char *name)
{
	json_auto_t *all = reachable(graph, name);
	json_t *unused;

	json_object_set(all, name, json_true());
	json_object_foreach(all, name, unused)
	{
		const struct kddm_object *service = service_find(&n->sets, name);

		if (!service || ((const struct service_record *)service->value)->goal != SERVICE_RUN)
			return true;
	}
	return false;
}

enum unit_edges {
	EDGES_REQUIRED, /* the later service stops with the earlier one */
	EDGES_ORDERING, /* the others, except for those that would stop a service */
};

/* --after takes precedence over the order of the units. */
static void add_unit_edges(struct netd *n, json_t *units, const char *name, enum unit_edges kind)
{
	json_t *graph = cached_graph, *later = json_object_get(units, name), *unit;
	const char *other;

	json_object_foreach(units, other, unit)
	{
		json_auto_t *before_other =
			strcmp(name, other) && unit_follows(later, unit) ? reachable(graph, other) : nullptr;

		if (!before_other || json_object_get(before_other, name) ||
		    field_contains(graph, name, other) ||
		    (kind == EDGES_REQUIRED && !unit_requires(later, unit)) ||
		    (kind == EDGES_ORDERING && is_halted(n, graph, other) && !is_halted(n, graph, name)))
			continue;
		if (!json_object_get(graph, name))
			json_object_set_new(graph, name, json_array());
		json_array_append_new(json_object_get(graph, name), json_string(other));
	}
}

static json_t *graph_of(struct netd *n)
{
	json_auto_t *units = nullptr;
	const char *name;
	json_t *unused;

	if (cached_graph)
		return cached_graph;
	cached_graph = collect_field(n, "after", true);
	units = collect_field(n, "unit", false);
	json_object_foreach(units, name, unused) add_unit_edges(n, units, name, EDGES_REQUIRED);
	json_object_foreach(units, name, unused) add_unit_edges(n, units, name, EDGES_ORDERING);
	return cached_graph;
}

static json_t *reversed(json_t *graph)
{
	json_t *result = json_object(), *after;
	const char *name;

	json_object_foreach(graph, name, after)
	{
		for (size_t i = 0; name_at(after, i); i++) {
			if (!json_object_get(result, name_at(after, i)))
				json_object_set_new(result, name_at(after, i), json_array());
			json_array_append_new(json_object_get(result, name_at(after, i)), json_string(name));
		}
	}
	return result;
}

/* ---- starting ---- */

/* After a power cut, the tables still show the instances that were running before. */
static bool is_ready(struct netd *n, const struct service_instance_record *v)
{
	struct app_record app;

	return v->state == INSTANCE_RUNNING && tables_read_app_record(&n->sets, v->app, &app, nullptr) &&
	       !(app.flags & APP_FAILING) && !member_node_has_not_renewed_lease_yet(n->member, app.node);
}

/* Returns the effect of the service `name` on one that starts after it. */
static enum order effect_of(struct netd *n, const char *name)
{
	const struct kddm_object *service = service_find(&n->sets, name);
	const struct service_record *s = service ? service->value : nullptr;
	enum order best = ORDER_BLOCKED;

	if (!s || s->goal != SERVICE_RUN)
		return ORDER_HALT;
	for (unsigned int i = 0; i < s->instances; i++) {
		const struct kddm_object *obj = service_find_instance(&n->sets, name, i);
		const struct service_instance_record *v = obj ? obj->value : nullptr;

		if (v && is_ready(n, v))
			return ORDER_GO;
		if (!v || v->serial != s->serial || v->state == INSTANCE_RUNNING ||
		    (*v->waits ? v->ordered : !v->failures))
			best = ORDER_SOON;
	}
	return best;
}

static enum order explain(char why[WHY_SIZE], enum order order, const char *name)
{
	if (why)
		snprintf(why, WHY_SIZE, "it starts after service %s, which is %s", name,
			 order == ORDER_HALT ? "stopped" : "not ready");
	return order;
}

/* The service waits for `name`, and for all that `name` waits for in turn. */
static bool is_blocked(struct netd *n, const char *name, json_t *seen)
{
	const enum order effect = json_object_get(seen, name) ? ORDER_GO : effect_of(n, name);
	json_t *after = json_object_get(graph_of(n), name);

	json_object_set(seen, name, json_true());
	for (size_t i = 0; effect == ORDER_SOON && name_at(after, i); i++)
		if (is_blocked(n, name_at(after, i), seen))
			return true;
	return effect == ORDER_BLOCKED;
}

enum order service_deps_check_can_start(struct netd *n, const char *name, char why[WHY_SIZE])
{
	json_t *after = json_object_get(graph_of(n), name), *unused;
	json_auto_t *all = after ? reachable(graph_of(n), name) : nullptr,
		    *seen = after ? json_object() : nullptr;
	const char *other, *awaited = nullptr;

	if (member_cluster_is_shut_down(n->member)) {
		if (why)
			strcpy(why, "the cluster is shut down");
		return ORDER_HALT;
	}
	json_object_foreach(all, other, unused)
	{
		if (effect_of(n, other) == ORDER_HALT)
			return explain(why, ORDER_HALT, other);
	}
	for (size_t i = 0; (other = name_at(after, i)); i++) {
		if (is_blocked(n, other, seen))
			return explain(why, ORDER_BLOCKED, other);
		awaited = awaited ?: effect_of(n, other) == ORDER_GO ? nullptr : other;
	}
	return awaited ? explain(why, ORDER_SOON, awaited) : ORDER_GO;
}

/* ---- stopping ---- */

json_t *service_deps_list_dependents(struct netd *n, const char *name)
{
	json_auto_t *graph = reversed(graph_of(n));

	return reachable(graph, name);
}

bool service_deps_has_running_dependents(struct netd *n, const char *name)
{
	json_auto_t *dependents = service_deps_list_dependents(n, name);
	const struct kddm_object *obj = json_object_size(dependents) ? kddm_first_object(n->sets.services)
								     : nullptr;
	char other[APP_NAME_MAX];

	for (; obj; obj = kddm_next_object(n->sets.services, obj)) {
		service_name_from_key(obj, other);
		if (obj->owner && json_object_get(dependents, other))
			return true;
	}
	return false;
}

/* ---- changing the order ---- */

static bool is_declared(struct netd *n, const char *name, json_t *earlier)
{
	const struct kddm_object *obj = service_find(&n->sets, name);

	if (json_object_get(earlier, name))
		return !json_is_null(json_object_get(earlier, name));
	return obj && ((const struct service_record *)obj->value)->goal != SERVICE_DELETE;
}

json_t *service_deps_why_change_is_refused(struct netd *n, const char *name, json_t *after, json_t *earlier)
{
	json_auto_t *graph = collect_field(n, "after", true), *backwards = nullptr, *dependents = nullptr;
	const char *other;
	json_t *unused;

	json_object_update(graph, earlier);
	backwards = reversed(graph);
	dependents = reachable(backwards, name);
	json_object_foreach(dependents, other, unused)
	{
		if (!after && is_declared(n, other, earlier))
			return json_sprintf("service %s starts after it", other);
	}
	for (size_t i = 0; (other = name_at(after, i)); i++) {
		if (!strcmp(other, name) || json_object_get(dependents, other))
			return json_sprintf("--after %s would form a cycle", other);
		if (!is_declared(n, other, earlier))
			return json_sprintf("--after %.80s: no such service", other);
	}
	return nullptr;
}
