// SPDX-License-Identifier: GPL-2.0
/* Interprets the mark of a service, and describes it to the operator. */
#include "undeclared.h"

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/json_words.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/quote.h"
#include "userland/netd/history/history.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/tables/records/kept_table.h"

static json_t *kept_of(struct netd *n, const struct kddm_object *service)
{
	char name[APP_NAME_MAX];

	service_name_from_key(service, name);
	return service_state_table_get(&n->sets, name);
}

static bool accepts_loss(json_t *definition)
{
	each_option_use(use, definition)
		if (!strcmp(use.name, "accept") && kind_from_name(use.value) == KIND_UNDECLARED_FILES)
			return true;
	return false;
}

static bool has_disposable_files(json_t *definition)
{
	return option_value(definition, "no-data") || option_value(definition, "share");
}

static bool is_declared(json_t *definition, const char *dir)
{
	const char *place = strchr(option_value(definition, "volume") ?: "", '/');
	json_t *data;
	size_t i;

	json_array_foreach(json_object_get(definition, "data"), i,
			   data) if (sandbox_path_is_within(dir, json_string_value(data))) return true;
	return place && !option_value(definition, "image") && sandbox_path_is_within(dir, place);
}

uint32_t undeclared_find_earlier_node(struct netd *n, const char *name, json_t *definition, bool if_declared)
{
	json_auto_t *kept = service_state_table_get(&n->sets, name);
	json_t *mark = json_object_get(kept, KEPT_MARK), *dir;
	const uint32_t node = member_find_node_by_name(n->member, field_text(mark, "node"));
	size_t i;

	json_array_foreach(json_object_get(mark, "dirs"), i, dir)
	{
		if (node && !has_disposable_files(definition) && !accepts_loss(definition) &&
		    (!if_declared || is_declared(definition, json_string_value(dir))))
			return node;
	}
	return 0;
}

/* Also lists the directories whose loss is accepted. */
static json_t *list_marked_dirs(json_t *definition, json_t *mark)
{
	json_t *dirs = json_array(), *dir;
	size_t i;

	json_array_foreach(json_object_get(mark, "dirs"), i, dir)
	{
		const char *entry = json_string_value(dir);

		if (!has_disposable_files(definition) && !is_declared(definition, entry))
			json_array_append_new(dirs, json_stringn(entry, written_directory_length(entry)));
	}
	return dirs;
}

json_t *undeclared_list_dirs(struct netd *n, const struct kddm_object *service)
{
	json_auto_t *kept = kept_of(n, service);
	json_t *mark = json_object_get(kept, KEPT_MARK);
	json_auto_t *definition = mark ? service_parse_definition(service) : nullptr;

	return field_true(mark, "abandoned") || accepts_loss(definition) ? json_array()
									 : list_marked_dirs(definition, mark);
}

/* Returns false if a start on `node` leaves nothing behind. The caller frees `e->cause`. */
static bool describe_loss(struct netd *n, const char *name, json_t *mark, const char *node, struct event *e)
{
	const struct kddm_object *service = mark ? service_find(&n->sets, name) : nullptr;
	json_auto_t *definition = service ? service_parse_definition(service) : nullptr;
	json_auto_t *dirs = list_marked_dirs(definition, mark);
	const bool is_accepted = field_true(mark, "abandoned") || accepts_loss(definition);
	_free_ char *names = json_words_join(dirs, "");

	if (!*names || field_equals(mark, "node", node))
		return false;
	*e = (struct event){
		.group = is_accepted ? EVENTS_ROUTINE : EVENTS_RARE,
		.important = !is_accepted,
		.type = "service",
		.object = name,
		.event = "state-lost",
		.node = field_text(mark, "node"),
		.cause = must_format("the service starts on %s without its files in %s", node, names),
		.detail = is_accepted ? "undeclared-files, accepted" : "undeclared-files, not accepted"};
	return true;
}

void undeclared_batch_add_loss(struct netd *n, struct kddm_batch *b, const char *name, uint32_t node)
{
	json_auto_t *kept = service_state_table_get(&n->sets, name);
	struct event e;

	if (!describe_loss(n, name, json_object_get(kept, KEPT_MARK), member_node_name(n->member, node), &e))
		return;
	history_add(b, &e);
	free((char *)e.cause);
}

void undeclared_record_unmarked_loss(struct netd *n, const char *name, json_t *dirs, uint32_t node)
{
	json_auto_t *mark = json_pack("{ss sO}", "node", member_own_node_name(n->member), "dirs", dirs);
	struct event e;

	if (!describe_loss(n, name, mark, member_node_name(n->member, node), &e))
		return;
	history_record(&e);
	free((char *)e.cause);
}

uint32_t undeclared_find_node(struct netd *n, const struct kddm_object *service)
{
	json_auto_t *kept = kept_of(n, service), *dirs = undeclared_list_dirs(n, service);

	/* COMPAT(0.6): its leader would keep assigning the instance to nodes that return it. */
	if (!json_array_size(dirs) || !field_true(kept, KEPT_WAITS) ||
	    !member_all_have_feature_level(n->member, LEVEL_0_7))
		return 0;
	return service_find_node_number(n, field_text(json_object_get(kept, KEPT_MARK), "node"));
}

void undeclared_batch_add_deletion(struct netd *n, struct kddm_batch *b, const struct kddm_object *service)
{
	json_auto_t *kept = kept_of(n, service), *dirs = undeclared_list_dirs(n, service);
	json_auto_t *left = json_pack("{sO* sO*}", KEPT_MARK, json_object_get(kept, KEPT_MARK), "hostname",
				      json_object_get(kept, "hostname"));
	char name[APP_NAME_MAX];

	service_name_from_key(service, name);
	if (!json_array_size(dirs))
		json_object_clear(left);
	if (json_object_get(kept, KEPT_MARK))
		kddm_require(b, service_state_batch_add_put(b, &n->sets, name, left));
}

bool undeclared_is_alternative(struct netd *n, const struct kddm_object *service, uint32_t node,
			       uint32_t holder)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), node);

	return info && node != holder && info->state != NODE_LEFT && !(info->flags & NODE_WITNESS) &&
	       app_rules_check(&((const struct service_record *)service->value)->rules, RULES_START,
			       info->name, false) == RULES_ALLOW;
}

/* ---- texts ---- */

#define OR_NO_DATA ", or if the files are disposable, run `netctl service set %s --no-data`"

/* Returns what must precede or replace --data, or NULL if that option can name the directories as they are. */
static const char *find_preparation(json_t *definition, json_t *mark, json_t *dirs)
{
	if (!strcmp(json_string_value(json_array_get(dirs, 0)) ?: "", WRITTEN_UNKNOWN))
		return "the recording has failed; restart the service on a kernel with fanotify";
	if (field_string(definition, "volume"))
		return "move the files into the volume";
	if (field_string(mark, "database"))
		return "an open SQLite database can migrate only on a volume, so stop the service, copy the "
		       "directory with `netctl volume create --from`, and name that volume with --volume";
	if (option_value(definition, "image"))
		return "replace the --mount of each directory with --data";
	return field_true(mark, "unadoptable") ? DATA_DIRS_PREPARATION : nullptr;
}

json_t *undeclared_format_remedy(struct netd *n, const struct kddm_object *service)
{
	json_auto_t *definition = service_parse_definition(service), *dirs = undeclared_list_dirs(n, service);
	json_auto_t *kept = kept_of(n, service);
	const char *preparation = find_preparation(definition, json_object_get(kept, KEPT_MARK), dirs);
	json_auto_t *options = json_string("");
	char name[APP_NAME_MAX];

	service_name_from_key(service, name);
	for (size_t i = 0; i < json_array_size(dirs); i++) {
		_free_ char *word = must(words_quote(json_string_value(json_array_get(dirs, i))));
		json_auto_t *earlier = options;

		options = json_sprintf("%s --data %s", json_string_value(earlier), word);
	}
	return preparation ? json_sprintf("%s" OR_NO_DATA, preparation, name)
			   : json_sprintf("run `netctl service set %s%s`" OR_NO_DATA, name,
					  json_string_value(options), name);
}

/* COMPAT(0.6): its supervisors record no files. */
static void advise_on_unrecorded_files(struct netd *n, const struct kddm_object *service, const char *name,
				       json_t *advice)
{
	const struct kddm_object *obj = service_find_instance(&n->sets, name, 0);
	const struct service_instance_record *v = obj ? obj->value : nullptr;
	json_auto_t *definition = v && v->state == INSTANCE_RUNNING && v->level < LEVEL_0_7
					  ? service_parse_definition(service)
					  : nullptr;

	if (definition && !has_disposable_files(definition) && !accepts_loss(definition))
		json_array_append_new(
			advice, json_sprintf("release 0.6 has started service %1$s, so a failover may leave "
					     "unrecorded files behind; run `netctl service restart %1$s`",
					     name));
}

static void advise_on_unmounted_volume(const struct kddm_object *service, json_t *kept, const char *name,
				       json_t *advice)
{
	const char *place = field_true(kept, KEPT_WAITS) ? nullptr : field_string(kept, "unmounted");
	json_auto_t *definition = place ? service_parse_definition(service) : nullptr;

	if (definition && !has_disposable_files(definition))
		json_array_append_new(advice, json_sprintf("each new start of service %s erases its image's "
							   "volume %s; copy the files to a "
							   "directory with `netctl enter`, and run `netctl "
							   "service set %s --data DIR:%s`" OR_NO_DATA,
							   name, place, name, place, name));
}

static bool has_alternative(struct netd *n, const struct kddm_object *service, const char *holder)
{
	for (uint32_t node = 1, own = service_find_node_number(n, holder); node <= NODES_MAX; node++)
		if (undeclared_is_alternative(n, service, node, own))
			return true;
	return false;
}

void undeclared_add_to_status(struct netd *n, const struct kddm_object *service, json_t *problems,
			      json_t *advice)
{
	json_auto_t *kept = kept_of(n, service), *dirs = undeclared_list_dirs(n, service), *fact = nullptr,
		    *remedy = nullptr;
	json_t *mark = json_object_get(kept, KEPT_MARK);
	_free_ char *names = json_words_join(dirs, "");
	char name[APP_NAME_MAX];

	service_name_from_key(service, name);
	advise_on_unmounted_volume(service, kept, name, advice);
	if (!*names)
		advise_on_unrecorded_files(n, service, name, advice);
	if (!*names || field_true(mark, "proving") || !has_alternative(n, service, field_text(mark, "node")))
		return;
	fact = json_sprintf("service %s has undeclared files in %s on %s", name, names,
			    field_text(mark, "node"));
	remedy = undeclared_format_remedy(n, service);
	if (undeclared_find_node(n, service))
		json_array_append_new(problems, json_pack("{ss ss+ sO}", "severity", "warning", "problem",
							  json_string_value(fact),
							  ", so it can start only there", "remedy", remedy));
	else
		json_array_append_new(advice,
				      json_sprintf("%s, and would fail over without them; %s",
						   json_string_value(fact), json_string_value(remedy)));
}
