// SPDX-License-Identifier: GPL-2.0
/* The leader's choice of a node for an instance: the node that has its data, or else the planner's choice. */
#include <stdio.h>
#include <string.h>

#include "services.h"
#include "userland/netd/services/files/undeclared.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/placement/place.h"
#include "userland/netd/tables/records/data_table.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/lib/util/json/json_fields.h"

#define RESUME_MS    100
#define UNKNOWN_NODE (NODES_MAX + 1)
#define HAS_LEFT     "has left the cluster"

/* The planner is asked for these sets of nodes in turn. */
enum search {
	SEARCH_PREFERRED, /* the node of --node, or those on which the instance has not failed */
	SEARCH_PERMITTED,
	SEARCH_NOT_APART, /* also the nodes that only --apart excludes */
};

/* One choice at a time, so that each sees the previous ones. */
static struct {
	struct netd *netd;
	bool pending, delayed;
	enum search search;
	struct service_instance instance;
	struct service_record service;
} choice;

uint32_t service_find_node_number(struct netd *n, const char *name)
{
	const struct node_info *info = nodes_find_by_name(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), name);

	return info ? info->number : UNKNOWN_NODE;
}

uint32_t service_recorded_data_node(struct netd *n, const char *name, json_t *definition)
{
	const char *node = nullptr;
	json_t *dir;
	size_t i;

	json_array_foreach(json_object_get(definition, "data"), i, dir) node =
		node ?: data_table_node_with_current_copy(&n->sets, name, json_string_value(dir) ?: "");
	return node ? service_find_node_number(n, node) : 0;
}

/* Returns the end of a sentence that says why the node cannot start the service, or NULL. */
static const char *node_refusal(struct netd *n, const struct service_record *service, uint32_t node)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), node);

	if (info && info->state == NODE_LEFT)
		return HAS_LEFT;
	if (!member_node_is_alive(n->member, node))
		return "is not up";
	if (member_node_is_drained(n->member, node))
		return "is drained";
	if (app_rules_check(&service->rules, RULES_START, member_node_name(n->member, node), false) !=
	    RULES_ALLOW)
		return "is excluded by --nodes";
	return nullptr;
}

static bool suits_volume(struct netd *n, const struct service_record *service,
			 const struct volume_table_record *v, uint32_t node)
{
	return volumes_is_available_on_node(n, v, node) && !node_refusal(n, service, node) &&
	       !vip_mask_given_up_by_node(n->datapath, node);
}

/* The mirror's node takes the volume over if the service starts there. */
static uint32_t volume_node(struct netd *n, const struct service_record *service, const char *name,
			    const char *volume, uint32_t files_node)
{
	const struct volume_table_record *v = volume_record_of_object(volume_find(&n->sets, volume));
	const struct kddm_object *obj = service_find_instance(&n->sets, name, 0);
	const struct service_instance_record *instance = obj ? obj->value : nullptr;
	const uint64_t failed_on = instance && instance->serial == service->serial ? instance->failed_on : 0;

	if (!v)
		return 0; /* the start reports the missing volume */
	if (!suits_volume(n, service, v, v->mirror.node))
		return v->owner.node;
	if (!suits_volume(n, service, v, v->owner.node))
		return v->mirror.node;
	if (v->phase != VOLUME_MIRRORED)
		return v->owner.node;
	if (files_node == v->owner.node || files_node == v->mirror.node)
		return files_node;
	/* An instance that was assigned to the mirror's node stays there until that node has become the owner. */
	if (obj && obj->owner)
		return obj->owner == v->mirror.node ? v->mirror.node : v->owner.node;
	return failed_on & instance_failed_node_mask_bit(v->owner.node) ? v->mirror.node : v->owner.node;
}

uint32_t service_node_required_by_data(struct netd *n, const struct kddm_object *service)
{
	struct service_record v = *(const struct service_record *)service->value;
	json_auto_t *definition =
		v.flags & (SERVICE_DATA | SERVICE_VOLUME) ? service_parse_definition(service) : nullptr;
	char name[APP_NAME_MAX];
	uint32_t node;

	if (!definition)
		return 0;
	service_name_from_key(service, name);
	v = service_state_get_record_with_saved_rules(n, service, name);
	node = v.flags & SERVICE_VOLUME ? volume_node(n, &v, name, field_text(definition, "volume"),
						      undeclared_find_node(n, service))
					: service_recorded_data_node(n, name, definition);
	return node ?: v.first_node;
}

/* Returns the only node on which the service can start, or 0 for any. `why` is "" unless the service must wait. */
static uint32_t required_node(struct netd *n, const struct kddm_object *obj,
			      const struct service_record *service, char why[WHY_SIZE])
{
	const uint32_t files_node = undeclared_find_node(n, obj),
		       node = service_node_required_by_data(n, obj) ?: files_node;
	const char *refusal = node ? node_refusal(n, service, files_node ?: node) : nullptr;

	*why = '\0';
	if (files_node && (refusal || files_node != node))
		snprintf(why, WHY_SIZE, UNDECLARED_WAIT "%s, which %s",
			 member_node_name(n->member, files_node), refusal ?: "lacks its current data");
	else if (refusal)
		snprintf(why, WHY_SIZE, "its data is on node %s, which %s%s",
			 member_node_name(n->member, node), refusal,
			 strcmp(refusal, HAS_LEFT) ? ""
						   : "; see `netctl data revert` and `netctl data forget`");
	return node;
}

static bool breaks_apart(struct netd *n, const char *app, const struct service_record *service, uint32_t node)
{
	return placement_rules_check_node(n, app, &service->rules, RULES_START, node, 0) == RULES_NOT_APART;
}

/* Checks everything but --apart. */
static bool is_candidate(struct netd *n, const char *app, const struct service_record *service, uint32_t node)
{
	return !node_refusal(n, service, node) && !member_node_is_witness(n->member, node) &&
	       !vip_mask_given_up_by_node(n->datapath, node) && !placement_node_has_sibling(n, app, node, 0);
}

/* Decides for a service without data. A node that breaks --apart is the last resort. */
static bool has_room(struct netd *n, const struct service_instance *i, const struct service_record *service,
		     uint32_t node)
{
	const char *app = i->value.app;

	if (!is_candidate(n, app, service, node))
		return false;
	if (!breaks_apart(n, app, service, node))
		return true;
	for (uint32_t other = 1; other <= NODES_MAX; other++)
		if (is_candidate(n, app, service, other) && !breaks_apart(n, app, service, other))
			return false;
	return placement_may_break_apart(n, app);
}

bool instance_may_start_on_node(struct netd *n, const struct service_instance *i,
				const struct kddm_object *service, uint32_t node)
{
	const struct service_record v = service_state_get_record_with_saved_rules(n, service, i->value.app);
	const bool name_fits = !strchr(i->value.app, '@') == !(v.flags & SERVICE_SHARED);
	char why[WHY_SIZE];
	const uint32_t data_node = required_node(n, service, &v, why);

	return name_fits && !*why && !node_refusal(n, &v, node) &&
	       (data_node ? data_node == node : has_room(n, i, &v, node));
}

uint32_t instance_choose_restart_node(struct netd *n, const struct service_instance *i,
				      const struct kddm_object *service, uint32_t node, char why[WHY_SIZE])
{
	const struct service_record v = service_state_get_record_with_saved_rules(n, service, i->value.app);
	const uint32_t data_node = required_node(n, service, &v, why);

	if (data_node)
		return *why ? 0 : data_node;
	if (has_room(n, i, &v, node))
		return node;
	for (uint32_t other = 1; other <= NODES_MAX; other++)
		if (has_room(n, i, &v, other))
			return other;
	snprintf(why, WHY_SIZE, "node %s %s, and no other node can start the instance",
		 member_node_name(n->member, node),
		 node_refusal(n, &v, node) ?: "cannot serve a VIP or is excluded by --apart");
	return 0;
}

bool instance_may_relocate_to_node(struct netd *n, const struct service_instance *i,
				   const struct kddm_object *service, uint32_t node)
{
	const struct service_record v = service_state_get_record_with_saved_rules(n, service, i->value.app);
	const struct volume_table_record *volume =
		volume_record_of_object(volume_find_by_app(&n->sets, i->value.app));

	if (v.flags & SERVICE_VOLUME)
		return volume && volume->phase == VOLUME_MIRRORED && suits_volume(n, &v, volume, node);
	return has_room(n, i, &v, node);
}

/* ---- a node that leaves ---- */

bool service_rules_list_other_member(struct netd *n, struct app_rules rules, const char *node)
{
	for (char *list = rules.nodes, *name; (name = strsep(&list, ","));)
		if (strcmp(name, node) && member_find_node_by_name(n->member, name))
			return true;
	return false;
}

json_t *services_notes_on_leave(struct netd *n, const char *node)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];
	struct app_rules rules;
	json_t *notes = nullptr;

	kddm_for_each(n->sets.services, obj)
	{
		if (!service_object_is_definition(obj))
			continue;
		service_name_from_key(obj, name);
		rules = service_state_get_record_with_saved_rules(n, obj, name).rules;
		if (!*rules.nodes || app_rules_check(&rules, RULES_START, node, false) != RULES_ALLOW)
			continue;
		notes = notes ?: json_array();
		json_array_append_new(
			notes,
			json_sprintf(
				"service %s has --nodes %s, and %s", name, rules.nodes,
				service_rules_list_other_member(n, rules, node)
					? "now runs only on the rest of those nodes"
					: "has no node left; change that option with `netctl service add`"));
	}
	return notes;
}

/* ---- the names of backends ---- */

struct name_search {
	const char *app;
	unsigned int index; /* of the instance that wants the name */
	bool used;
};

static void compare_name(void *arg, const char *service, const struct service_instance_record *v,
			 uint32_t owner)
{
	struct name_search *s = arg;

	s->used |= v->index != s->index && !strcmp(v->app, s->app);
}

static bool try_name(struct netd *n, const struct service_instance *i, uint32_t node, char app[APP_NAME_MAX])
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), node);
	struct name_search search = {app, i->value.index, false};

	if (!info || info->state == NODE_LEFT ||
	    snprintf(app, APP_NAME_MAX, "%s@%s", i->service, info->name) >= APP_NAME_MAX)
		return false;
	service_for_each_instance(n, compare_name, &search);
	return !search.used && !tables_read_app_record(&n->sets, app, nullptr, nullptr);
}

/*
 * A backend is named NAME@NODE, and no two backends of a port may have the same NODE. It keeps its name if it
 * can, and otherwise prefers that of its new node. Returns false if no name is free.
 */
static bool name_backend(struct netd *n, const struct service_instance *i, uint32_t node,
			 char app[APP_NAME_MAX])
{
	const char *at = strchr(i->value.app, '@');
	bool found = (at && try_name(n, i, member_find_node_by_name(n->member, at + 1), app)) ||
		     try_name(n, i, node, app);

	for (uint32_t other = 1; !found && other <= NODES_MAX; other++)
		found = try_name(n, i, other, app);
	return found;
}

/* ---- the result ---- */

/* The state machine records the loss of a node without a time, and must do so alike in all releases. */
static struct service_instance_record with_time_of_loss(struct netd *n, struct service_instance_record v)
{
	const struct node_info *lost =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), v.last.node);

	if (v.last.kind == END_NODE && !v.last.time_ms && lost)
		v.last.time_ms = lost->changed_ms;
	return v;
}

static void write_waiting(struct netd *n, const struct service_instance *i,
			  const struct service_record *service, const char *why, bool ordered)
{
	struct service_instance_record v = with_time_of_loss(n, i->value);

	instance_set_wait_reason(&v, service, why);
	v.ordered = ordered;
	v.since_ms = *i->value.waits ? v.since_ms : (uint64_t)realtime_ms();
	if (i->version == KDDM_ABSENT || memcmp(&v, &i->value, sizeof(v)))
		instance_submit_record_change(n, i, &v, 0, nullptr);
}

static void write_assigned(struct netd *n, const struct service_instance *i,
			   const struct service_record *service, uint32_t node)
{
	struct service_instance_record v = with_time_of_loss(n, i->value);
	struct kddm_batch *b;

	/* A node that has just returned first resumes the application, or releases it. */
	if (node == suspended_node(&n->sets, OBJECT_APPS, v.app, strlen(v.app))) {
		services_schedule_reconcile(RESUME_MS);
		return;
	}
	if (!(service->flags & SERVICE_SHARED)) {
		strcpy(v.app, i->service);
	} else if (!name_backend(n, i, node, v.app)) {
		write_waiting(n, i, service, "each name of the form NAME@NODE is in use or too long", false);
		return;
	}
	log_info("service %s is assigned to %s", v.app, member_node_name(n->member, node));
	instance_mark_assigned_to_node(&v, service, node, (uint64_t)realtime_ms());
	b = kddm_batch_new(n->kddm, true);
	suspension_announce_successor(n, b, v.app, 0);
	undeclared_batch_add_loss(n, b, i->service, node);
	instance_submit_record_change(n, i, &v, node, b);
}

/* ---- the planner's choice ---- */

/* The planner's snapshot has only the instances that have claimed their names. */
static void add_assignment(void *arg, const char *name, const struct service_instance_record *v,
			   uint32_t owner)
{
	const struct kddm_object *service = service_find(&choice.netd->sets, name);
	const char *group = service ? ((const struct service_record *)service->value)->rules.apart : "";
	const struct placement_app *app = placement_find_app(arg, v->app);
	bool runs = app && app->node;
	struct placement_node *node = runs ? app->node : placement_find_node_by_number(arg, owner);

	if (!node)
		return;
	node->apps += !runs;
	node->closed |= !strcmp(name, choice.instance.service) ||
			(!runs && *group && choice.search != SEARCH_NOT_APART &&
			 !strcmp(group, choice.service.rules.apart));
}

static uint32_t preferred_node(void)
{
	const struct service_instance *i = &choice.instance;

	return !i->value.generation && !i->value.index ? choice.service.first_node : 0;
}

static bool is_preferred(uint32_t node)
{
	return preferred_node() ? node == preferred_node()
				: !(choice.instance.value.failed_on & instance_failed_node_mask_bit(node));
}

/* A node without room would return the instance at once. */
static void adjust(void *arg, struct placement_snapshot *p)
{
	service_for_each_instance(choice.netd, add_assignment, p);
	for (struct placement_node *node = p->nodes; node < p->nodes + p->n_nodes; node++)
		node->closed = node->closed ||
			       (choice.search == SEARCH_PREFERRED && !is_preferred(node->number)) ||
			       !has_room(choice.netd, &choice.instance, &choice.service, node->number);
}

static enum search widest_search(void)
{
	return *choice.service.rules.apart &&
			       placement_may_break_apart(choice.netd, choice.instance.value.app)
		       ? SEARCH_NOT_APART
		       : SEARCH_PERMITTED;
}

static const char *why_no_node(void)
{
	if (*choice.service.rules.apart && choice.search != SEARCH_NOT_APART)
		return "no permitted node is up, undrained and without another application of its --apart "
		       "group";
	return choice.instance.value.index || choice.service.instances > 1
		       ? "no permitted node is up, undrained and without another instance"
		       : "no permitted node is up and undrained";
}

static void choose(void);

static void on_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct netd *n = choice.netd;
	const struct kddm_object *service = service_find(&n->sets, choice.instance.service);
	bool current = n->datapath && service &&
		       ((const struct service_record *)service->value)->serial == choice.service.serial;

	if (current && !node && choice.search < widest_search()) {
		choice.search++;
		choose();
		return;
	}
	if (current && node)
		write_assigned(n, &choice.instance, &choice.service, node);
	else if (current)
		write_waiting(n, &choice.instance, &choice.service, why_no_node(), false);
	choice.pending = false;
	if (choice.delayed)
		services_schedule_reconcile(0);
}

static void choose(void)
{
	struct app_rules rules = choice.service.rules;
	const struct placement_query query = {.app = choice.instance.service,
					      .rules = &rules,
					      .occasion = RULES_START,
					      .age_ms = PLACE_START_AGE_MS,
					      .adjust = adjust,
					      .done = on_chosen};

	if (choice.search == SEARCH_NOT_APART)
		*rules.apart = '\0';
	placement_choose_node_by_policy_or_planner(choice.netd, &query);
}

bool instance_choose_and_assign_node(struct netd *n, const struct service_instance *i)
{
	const struct kddm_object *obj = service_find(&n->sets, i->service);
	const struct service_record with_rules =
					    service_state_get_record_with_saved_rules(n, obj, i->value.app),
				    *service = &with_rules;
	char why[WHY_SIZE], refusal[WHY_SIZE];
	const uint32_t data_node = required_node(n, obj, service, refusal);
	struct app_record app;

	if (choice.pending)
		return false;
	if (service_deps_check_can_start(n, i->service, why) != ORDER_GO) {
		write_waiting(n, i, service, why, true);
	} else if (!(service->flags & SERVICE_SHARED) &&
		   tables_read_app_record(&n->sets, i->service, &app, nullptr)) {
		snprintf(why, sizeof(why), "another application with its name is running on %s",
			 member_node_name(n->member, app.node));
		write_waiting(n, i, service,
			      app_may_be_data_move_placeholder(&app) ? "its data is being migrated" : why,
			      app_may_be_data_move_placeholder(&app));
	} else if (*refusal) {
		write_waiting(n, i, service, refusal, false);
	} else if (data_node) {
		write_assigned(n, i, service, data_node);
	} else {
		choice.netd = n;
		choice.instance = *i;
		choice.service = *service;
		choice.search = preferred_node() || i->value.failed_on ? SEARCH_PREFERRED : SEARCH_PERMITTED;
		choice.pending = true;
		choice.delayed = false;
		choose();
		choice.delayed = choice.pending;
	}
	return true;
}
