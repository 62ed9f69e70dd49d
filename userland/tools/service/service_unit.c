// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_unit.h"

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/json_words.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/tools/service/service_survey.h"
#include "userland/tools/service/service_conversion.h"
#include "userland/tools/service/service_text.h"

static json_t
	*local; /* {"node","description"} from the last service_unit_read(); see lib/proto/options/unit.h */

/* Sends the request also while `netctl -f` only checks its commands. */
static int query(const struct netctl *c, const char *cmd, json_t *args, json_t **result)
{
	struct netctl reader = *c;

	reader.take_args = nullptr;
	return netctl_request(&reader, cmd, args, nullptr, result);
}

/* Returns the paths in the values of --data or --volume, or NULL if there are none. */
static json_t *option_paths(json_t *layer, const char *option)
{
	json_t *paths = nullptr;

	each_option_use(use, layer) {
		if (strcmp(use.name, option))
			continue;
		paths = paths ?: json_array();
		json_array_append_new(paths, json_string(strchr(use.value ?: "", '/') ?: ""));
	}
	return paths;
}

static json_t *given_directories(json_t *definition)
{
	return option_paths(definition, "data")
		       ?: option_value(definition, "no-data") ? json_array()
							      : nullptr;
}

bool service_has_unit(json_t *definition, const char *unit)
{
	const char *name = field_text(json_object_get(definition, "unit"), "name");

	return !strncmp(name, unit, strlen(unit)) &&
	       (!name[strlen(unit)] || !strcmp(name + strlen(unit), ".service"));
}

/* An existing service keeps the directories that were found for it, whatever the server has open now. */
static json_t *describe_request(json_t *args, json_t *row)
{
	json_t *definition = json_object_get(args, "definition"), *old = json_object_get(row, "definition");
	json_auto_t *was_given = given_directories(old);
	const bool keeps = service_has_unit(old, field_text(args, "unit")) && !was_given &&
			   !field_true(args, "confirms");
	const char *node = json_string_value(json_array_get(json_object_get(row, "nodes"), 0))
				   ?: field_string(json_object_get(args, "resolved"), "node") ?: field_string(definition, "node") ?: field_string(args, "runs_on");

	return json_pack("{ss s{sO} ss ss* sb sb sb so* so* so*}", "unit", field_text(args, "unit"),
			 "definition", "options", json_object_get(definition, "options"), "service",
			 field_text(args, "name"), "node", node, "no_sandbox",
			 option_value(definition, "no-sandbox") != nullptr, "shares",
			 option_value(definition, "share") != nullptr, "confirms",
			 field_true(args, "confirms"), "given", given_directories(definition), "kept",
			 keeps ? option_paths(json_object_get(old, "unit"), "data") ?: json_array() : nullptr,
			 "volume", option_paths(definition, "volume"));
}

int service_unit_read(struct netctl *c, json_t *args, json_t *row)
{
	json_t *request = describe_request(args, row);
	json_t *definition = json_object_get(args, "definition"), *description;
	json_auto_t *result = nullptr;
	int r;

	netctl_slow(c, "netctl: examining %s ...", field_text(args, "unit"));
	r = query(c, "unit-describe", request, &result);
	if (r != EXIT_OK)
		return r;
	json_decref(local);
	local = json_incref(json_array_get(result, 0));
	description = json_object_get(local, "description");
	if (!json_object_get(description, "unit"))
		return print_error(EXIT_FAILED, field_text(description, "remedy"), "--unit %s: %s",
				   field_text(args, "unit"), field_text(description, "error"));
	json_object_set(definition, "unit", json_object_get(description, "unit"));
	json_object_set(args, "is_assumed", json_object_get(description, "is_assumed"));
	if (field_true(description, "is_assumed") && !row) /* its data, if it has any, is expected here */
		json_object_set(args, "examined_on", json_object_get(local, "node"));
	return EXIT_OK;
}

/* ---- accepting the unit ---- */

/* The remedy repeats the present values, because `service set` replaces them. */
int service_unit_check_protections(json_t *definition)
{
	json_t *unit = json_object_get(definition, "unit"), *refused = json_object_get(unit, "refused");
	json_auto_t *all = json_array();
	_free_ char *settings = service_settings_text(refused), *names = nullptr, *remedy = nullptr;

	if (!json_array_size(refused))
		return EXIT_OK;
	each_option_use(use, definition) {
		if (!strcmp(use.name, "omit"))
			json_array_append_new(all, json_string(use.value));
	}
	json_array_extend(all, refused);
	names = json_words_join(all, "");
	remedy = must_format("change the unit, or accept the loss with " UNIT_OMIT " %s", names);
	return print_error(EXIT_FAILED, remedy, "--unit %s: netssi cannot apply these protections:%s",
			   field_text(unit, "name"), settings);
}

static int compare_nodes(json_t *answers, const char *unit, const char *nodes)
{
	_free_ char *text = service_survey_differences(local, answers, nodes);

	if (!*text)
		return EXIT_OK;
	return print_error(
		EXIT_FAILED,
		"make the nodes equal, for example with `netctl push`, or exclude some with --nodes",
		"--unit %s: not all nodes match %s: %s", unit, field_text(local, "node"), text);
}

/* systemd creates a state directory only when it first starts the unit. */
static int make_state_directories(json_t *translation)
{
	json_t *state = json_object_get(json_object_get(local, "description"), "state");

	each_option_use(use, translation) {
		const char *dir = use.value;
		int err = state && dir && !strcmp(use.name, "data")
				  ? safe_path_make_owned(dir, (mode_t)field_int(state, "mode"),
							 (uid_t)field_int(state, "uid"),
							 (gid_t)field_int(state, "gid"))
				  : 0;

		if (err < 0)
			return print_error(EXIT_FAILED, "create the directory", "%s: %s", dir,
					   strerror(-err));
	}
	return EXIT_OK;
}

#define print_note(unit, format, ...) fprintf(stderr, "note: %s: " format "\n", unit, ##__VA_ARGS__)

static bool has_data(json_t *definition)
{
	return json_array_size(json_object_get(definition, "data"));
}

static void print_data_note(json_t *definition, const char *unit)
{
	_free_ char *dirs = table_text(json_object_get(definition, "data"), 0);

	if (has_data(definition) && option_value(definition, "shadow"))
		print_note(unit, "its data in %s migrates with the service, and is part of its shadow", dirs);
	else if (has_data(definition))
		print_note(unit,
			   "its data in %s migrates with the service, but does not fail over; for failover, "
			   "put it on a volume with "
			   "`netctl volume create NAME --size SIZE --from DIR` and --volume NAME:DIR",
			   dirs);
}

void service_unit_print_notes(json_t *definition)
{
	static json_t *printed;
	json_t *note;
	size_t i;

	printed = printed ?: json_object();
	json_array_foreach(json_object_get(json_object_get(local, "description"), "notes"), i, note)
	{
		json_auto_t *line = json_sprintf("note: %s: %s\n",
						 field_text(json_object_get(definition, "unit"), "name"),
						 json_string_value(note));

		if (!json_object_get(printed, json_string_value(line)))
			fputs(json_string_value(line), stderr);
		json_object_set(printed, json_string_value(line), json_true());
	}
}

const char *service_unit_other_user(const struct netctl *c, const char *unit, const char *service)
{
	static json_t *rows;
	json_t *row;
	size_t i;

	json_decref(take_ptr(rows));
	query(c, "services", json_pack("{sb}", "given", true), &rows);
	json_array_foreach(rows, i, row)
	{
		if (service_has_unit(json_object_get(row, "definition"), unit) &&
		    !field_equals(row, "service", service))
			return field_text(row, "service");
	}
	return nullptr;
}

static void print_rival_notes(const struct netctl *c, json_t *args, const char *unit)
{
	json_t *active = json_object_get(json_object_get(args, "takeover"), "nodes");
	const char *other = service_unit_other_user(c, unit, field_text(args, "name"));
	_free_ char *names = table_text(active, 0);

	if (other)
		print_note(unit, "service %s also runs this unit", other);
	if (json_array_size(active) > 1 &&
	    json_array_size(json_object_get(json_object_get(args, "definition"), "data")))
		print_note(unit,
			   "it runs on %s, each with its own data; the service uses only that of its first "
			   "node, and any other becomes DIR.before when the service arrives there",
			   names);
}

static void print_notes(struct netctl *c, json_t *definition, json_t *answers, const char *nodes)
{
	const char *unit = field_text(json_object_get(definition, "unit"), "name");
	_free_ char *omitted =
		service_settings_text(json_object_get(json_object_get(definition, "unit"), "omitted"));
	json_auto_t *members = nullptr;
	json_t *item;
	size_t i;

	service_unit_print_notes(definition);
	if (*omitted)
		print_note(unit, "these settings are not applied:%s", omitted);
	print_data_note(definition, unit);
	json_array_foreach(answers, i, item)
	{
		json_t *dependents = json_object_get(json_object_get(item, "description"), "dependents");
		_free_ char *names = table_text(dependents, 0);

		if (json_array_size(dependents))
			print_note(unit,
				   "on %s, these units require it and continue, so they must be able to "
				   "reach the service: %s",
				   field_text(item, "node"), names);
	}
	query(c, "nodes", nullptr, &members);
	json_array_foreach(members, i, item)
	{
		if (!field_equals(item, "state", "up") &&
		    service_allows_node(field_text(item, "node"), nodes))
			print_note(unit, "%s is not up and was not checked", field_text(item, "node"));
	}
}

/* Sets the field "takeover" to the nodes on which the unit runs. A new service starts there, because other nodes have other files. */
static int note_active_nodes(json_t *args, json_t *answers, bool is_new)
{
	json_t *definition = json_object_get(args, "definition"), *answer;
	json_auto_t *active = json_array();
	_free_ char *names = nullptr;
	size_t i;

	json_array_foreach(answers, i, answer)
	{
		if (field_true(json_object_get(answer, "description"), "active"))
			json_array_append(active, json_object_get(answer, "node"));
	}
	if (!json_array_size(active))
		return EXIT_OK;
	json_object_set_new(args, "takeover", json_pack("{sO sb}", "nodes", active, "is_new", is_new));
	if (!is_new || json_object_get(definition, "node") ||
	    json_object_get(json_object_get(args, "resolved"), "node"))
		return EXIT_OK;
	if (field_true(json_object_get(local, "description"), "active")) {
		json_object_set(args, "examined_on", json_object_get(local, "node"));
		return EXIT_OK;
	}
	if (!json_array_size(json_object_get(definition, "data")) && !json_object_get(args, "runs_on")) {
		json_object_set(args, "runs_on", json_array_get(active, 0));
		return SERVICE_UNIT_ELSEWHERE;
	}
	names = table_text(active, 0);
	return print_error(EXIT_FAILED, "name the node that has the current data with --node",
			   "--unit %s: it runs on %s, but not on %s", field_text(args, "unit"), names,
			   field_text(local, "node"));
}

/* Files from before the takeover are in no record. Either option replaces the directories that were found. */
static int check_undeclared(json_t *definition, json_t *answers, const char *nodes)
{
	json_auto_t *dirs = service_survey_undeclared(local, answers, nodes);
	_free_ char *names = table_text(dirs, 0), *found = table_text(json_object_get(definition, "data"), 0),
		    *remedy = must_format(
			    "%s, or give " UNIT_NO_DATA " if those files are disposable%s%s",
			    field_string(definition, "volume") ? "move the files into the volume"
							       : "name each directory with --data",
			    has_data(definition) ? "; in both cases, also give --data for " : "",
			    has_data(definition) ? found : "");

	if (!json_array_size(dirs))
		return EXIT_OK;
	return print_error(EXIT_FAILED, remedy,
			   "--unit %s: the server can write to %s, where the nodes have different files",
			   field_text(json_object_get(definition, "unit"), "name"), names);
}

int service_unit_take(struct netctl *c, json_t *args, json_t *old)
{
	json_t *definition = json_object_get(args, "definition"),
	       *translation = json_object_get(definition, "unit");
	const char *unit = field_text(translation, "name"),
		   *nodes = field_text(json_object_get(args, "rules"), "nodes");
	const bool is_new = !old;
	json_auto_t *answers = nullptr;
	int r;

	if (service_has_unit(old, unit))
		json_object_del(json_object_get(local, "description"), "writable");
	r = query(c, "unit-describe", service_survey_request(local, definition), &answers)
		    ?: compare_nodes(answers, unit, nodes) ?: note_active_nodes(args, answers, is_new) ?: check_undeclared(definition, answers, nodes);
	if (r != EXIT_OK || c->take_args)
		return r;
	print_notes(c, definition, answers, nodes);
	print_rival_notes(c, args, unit);
	return is_new && !json_object_get(definition, "node") ? make_state_directories(translation) : EXIT_OK;
}
