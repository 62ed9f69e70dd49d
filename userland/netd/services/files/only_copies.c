// SPDX-License-Identifier: GPL-2.0
/*
 * Lists the data that only one node has, and that no running application would take along. `drain` and `leave` report it.
 * A checkpoint is a directory of the user, of which the cluster keeps no record.
 *
 *   only-copies  node  -> app volume? undeclared? reason remedy is_pinned
 *
 * netctl tries to move the directories of a service itself, so they are listed only if a rule or undeclared files pin them.
 */
#include "userland/netd/services/services.h"
#include "undeclared.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/json_words.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/records/data_record.h"
#include "userland/netd/volumes/volumes.h"

#define UNPIN "change that option with `netctl service set`, and drain the node again"

/* Returns the option that permits no other node, or NULL. */
static const char *pinning_rule(struct netd *n, const char *name, uint32_t node)
{
	const struct kddm_object *service = service_find(&n->sets, name);
	struct app_rules rules;

	if (!service)
		return nullptr;
	rules = service_state_get_record_with_saved_rules(n, service, name).rules;
	if (rules.move == RULE_MOVE_NEVER)
		return "--move never";
	return *rules.nodes && !service_rules_list_other_member(n, rules, member_node_name(n->member, node))
		       ? "--nodes"
		       : nullptr;
}

static json_t *row_new(const char *app, json_t *reason, const char *remedy, bool is_pinned)
{
	return json_pack("{ss so ss sb}", "app", app, "reason", reason, "remedy", remedy, "is_pinned",
			 is_pinned);
}

static bool has_directories(const struct kddm_object *service)
{
	return service && service_object_is_definition(service) &&
	       ((const struct service_record *)service->value)->flags & SERVICE_DATA;
}

static json_t *undeclared_row(struct netd *n, const struct kddm_object *service, const char *name,
			      bool is_pinned)
{
	json_auto_t *dirs = undeclared_list_dirs(n, service), *remedy = undeclared_format_remedy(n, service);
	_free_ char *names = json_words_join(dirs, "");
	json_t *row = row_new(name,
			      json_sprintf("it has undeclared files in %s, and can start only there", names),
			      json_string_value(remedy), is_pinned);

	json_object_set(row, "undeclared", dirs);
	return row;
}

static void add_pinned_directories(struct netd *n, uint32_t node, json_t *rows)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];
	const char *rule;

	kddm_for_each(n->sets.services, obj)
	{
		service_name_from_key(obj, name);
		if (!service_object_is_definition(obj) ||
		    tables_read_app_record(&n->sets, name, nullptr, nullptr))
			continue;
		rule = pinning_rule(n, name, node);
		if (undeclared_find_node(n, obj) == node)
			json_array_append_new(rows, undeclared_row(n, obj, name, rule));
		else if (rule && has_directories(obj) && service_node_required_by_data(n, obj) == node)
			json_array_append_new(rows, row_new(name,
							    json_sprintf("this is the only copy, and the "
									 "rule %s permits no other node",
									 rule),
							    UNPIN, true));
	}
}

static bool is_only_copy(struct netd *n, const struct volume_table_record *v, uint32_t node)
{
	return v->owner.node == node && v->owner.bytes && v->phase != VOLUME_DELETING &&
	       !(v->phase == VOLUME_MIRRORED && volumes_is_available_on_node(n, v, v->mirror.node));
}

static void add_volumes(struct netd *n, uint32_t node, json_t *rows)
{
	char volume[APP_NAME_MAX], user[APP_NAME_MAX];
	const struct kddm_object *obj;

	kddm_for_each(n->sets.volumes, obj)
	{
		const struct volume_table_record *v = volume_record_of_object(obj);
		const char *rule = nullptr;
		json_t *row;

		if (!is_only_copy(n, v, node) || volume_node_of_using_app(&n->sets, v))
			continue;
		tables_key_to_app_name(obj, volume);
		if (service_find_name_by_volume(&n->sets, volume, user))
			rule = pinning_rule(n, user, node);
		else
			strcpy(user, volume);
		row = row_new(user,
			      json_sprintf("the node has the only current copy of volume %s%s%s", volume,
					   rule ? ", and its service has the rule " : "", rule ?: ""),
			      v->copies > 1 ? "wait until `netctl volumes` shows a second current copy"
					    : "move the copy with `netctl volume move`",
			      rule);
		json_object_set_new(row, "volume", json_string(volume));
		json_array_append_new(rows, row);
	}
}

/*
 * The rules of an application end with it, so the cluster cannot tell where its directories may go. They are also the
 * place in which a user expects the results of a job.
 */
static void add_abandoned_directories(struct netd *n, uint32_t node, json_t *rows)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.data, obj)
	{
		const struct data_dir_record *v = data_record_of_object(obj);
		const struct data_dir_node_entry *current = data_record_find_current_copy(v);
		const char *app = v->names[0];

		if (!current || !*app || strcmp(current->node, member_node_name(n->member, node)) ||
		    (!v->idle && (tables_read_app_record(&n->sets, app, nullptr, nullptr) ||
				  has_directories(service_find(&n->sets, app)))))
			continue;
		json_array_append_new(
			rows,
			row_new(app,
				json_sprintf("this is the only copy of %s, which no service or running "
					     "application uses",
					     v->path),
				"copy the directory before you erase the disk, or run `netctl data forget`",
				false));
	}
}

json_t *services_notes_on_abandoned_data(struct netd *n, uint32_t node)
{
	json_auto_t *rows = json_array();
	json_t *notes = nullptr, *row;
	size_t i;

	add_abandoned_directories(n, node, rows);
	json_array_foreach(rows, i, row)
	{
		notes = notes ?: json_array();
		json_array_append_new(
			notes, json_sprintf("the data of %s stays on %s: %s", field_text(row, "app"),
					    member_node_name(n->member, node), field_text(row, "reason")));
	}
	return notes;
}

static void ctl_only_copies(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const uint32_t node =
		member_find_node_by_name(n->member, DECODE(only_copies_arguments, args).node ?: "");
	json_t *rows = json_array();

	if (node) {
		add_pinned_directories(n, node, rows);
		add_volumes(n, node, rows);
		add_abandoned_directories(n, node, rows);
	}
	ctl_reply_ok(r, rows);
}

void only_copies_command_register(struct netd *n)
{
	ctl_register_command(n->ctl, "only-copies", CTL_MEMBER, ctl_only_copies, n);
}
