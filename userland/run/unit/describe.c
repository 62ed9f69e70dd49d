// SPDX-License-Identifier: GPL-2.0
/* `ssi-run --describe-unit`; see lib/proto/options/unit.h. */
#include "userland/run/unit/unit.h"

#include <errno.h>
#include <systemd/sd-daemon.h>

#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/table.h"
#include "userland/run/system/unit_block.h"
#include "userland/run/unit/data.h"
#include "userland/run/unit/facts.h"
#include "userland/run/unit/observe.h"
#include "userland/run/unit/pid_notes.h"
#include "userland/run/unit/probe.h"
#include "userland/run/unit/translate.h"
#include "userland/run/unit/treatment.h"
#include "userland/run/unit/writable.h"

#define DATA_REMEDY                                                                                     \
	"name its data directory with --data DIR, or give " UNIT_NO_DATA " if no file must follow the " \
	"service"

#define DESCRIPTION_MAX (240 << 10) /* netd reads 256 KiB */

static json_t *failure(json_t *error, const char *remedy)
{
	return json_pack("{so ss}", "error", error, "remedy", remedy);
}

/* The caller frees the text. */
static char *list_keys(json_t *set)
{
	json_auto_t *list = json_array();
	const char *key;
	json_t *unused;

	json_object_foreach(set, key, unused) json_array_append_new(list, json_string(key));
	return must(table_text(list, 0));
}

static json_t *find_configuration(const struct unit_data *data, const struct unit_probe *probe)
{
	json_auto_t *named = data->named ? json_copy(data->named) : json_object();
	json_t *word;
	size_t i;

	json_array_foreach(probe->start.cmd, i, word) unit_collect_paths(named, json_string_value(word));
	json_array_foreach(probe->start.env, i, word) unit_collect_paths(named, json_string_value(word));
	return unit_configuration_paths(named, data->dirs);
}

static json_t *translate(struct unit_source *u, const struct unit_request *request,
			 const struct unit_probe *probe, struct translation_terms terms)
{
	const bool is_decided = request->given || request->kept;
	const bool must_ask = !request->confirms && !request->shares;
	_cleanup_(unit_data_free) struct unit_data data;
	_free_ char *unclear = nullptr;
	json_t *description;

	unit_data_find(&data, u, request, unit_probe_variable(probe, "PGDATA"));
	unclear = list_keys(data.unclear);
	if (json_object_size(data.unclear) && must_ask)
		return failure(json_sprintf("the server uses %s, which may have its data", unclear),
			       DATA_REMEDY);
	terms.data = data.dirs;
	description = unit_translate(u, &terms);
	json_object_set_new(description, "is_assumed", json_boolean(!is_decided && !data.named));
	json_object_set_new(description, "paths", find_configuration(&data, probe));
	unit_note_pid_users(json_object_get(description, "notes"), u, request->service ?: "");
	return description;
}

/* A unit that cannot start is refused here, before anything has been stopped. */
static json_t *probe_and_translate(struct unit_source *u, const struct unit_request *request)
{
	json_t *given = request->given;
	const struct translation_terms terms = {.has_no_data = given && !json_array_size(given)};
	json_auto_t *command = unit_command_words(u->settings);
	_unit_probe_ probe;

	if (unit_probe_run(&probe, u,
			   &(struct probe_terms){field_text(u->settings, "User"),
						 field_text(u->settings, "Group"), command,
						 .is_trial = true}) < 0)
		return failure(json_string(probe.error), "correct the unit");
	return translate(u, request, &probe, terms);
}

/* A probe would take too long for `netctl status`, so the variables are searched without being expanded. */
static json_t *survey(struct unit_source *u, const struct unit_request *request)
{
	json_t *definition = request->definition, *item;
	json_auto_t *seen = unit_observe_server(u, request->service ?: "");
	json_auto_t *files = unit_environment_facts(json_object_get(u->settings, "EnvironmentFiles"));
	json_auto_t *words = unit_command_words(u->settings), *named = json_object(), *data = json_object();
	size_t i;

	json_object_update(named, json_object_get(seen, "named"));
	json_array_extend(words, json_object_get(u->settings, "Environment"));
	json_array_foreach(words, i, item) unit_collect_paths(named, json_string_value(item) ?: "");
	unit_collect_configured(named, files);
	json_array_foreach(request->given, i, item)
		json_object_set(data, json_string_value(item), json_true());
	return json_pack("{so so*}", "paths", unit_configuration_paths(named, data), "current",
			 field_true(json_object_get(definition, "unit"), "probe")
				 ? unit_translate_again(u, definition)
				 : nullptr);
}

static void add_directories(json_t *description, const struct unit_source *u,
			    const struct unit_request *request)
{
	json_auto_t *seen = nullptr;

	if (request->all) {
		json_object_set_new(description, "contents",
				    unit_dir_contents(request->writable, request->covered));
		return;
	}
	seen = unit_observe_server(u, request->service ?: "");
	json_object_set_new(description, "writable",
			    unit_writable_dirs(u, seen, json_object_get(description, "facts")));
}

static json_t *apply_options(struct unit_source *u, const struct unit_request *request)
{
	const char *wrong = unit_apply_options(u, request->definition);

	u->has_sandbox &= !request->no_sandbox; /* COMPAT(0.6): its netctl sends no options */
	return wrong ? failure(json_sprintf("%s= is no protection", wrong), "remove it from " UNIT_OMIT)
		     : nullptr;
}

static json_t *describe(const char *unit, const struct unit_request *request, bool *is_loaded)
{
	_unit_source_ u = {0};
	json_t *description;
	int err;

	if (sd_booted() <= 0)
		return failure(json_string("systemd is not running"), "specify the command instead");
	err = unit_source_open(&u, unit);
	if (err < 0)
		return failure(json_sprintf("systemd cannot load the unit: %s", strerror(-err)),
			       u.state ? "check that /run is not full"
				       : "name a service, and for a template an instance such as "
					 "postgresql@17-main");
	*is_loaded = true;
	unit_note_inputs(u.files);
	description = unit_refusal(&u) ?: apply_options(&u, request)
			      ?: request->all ? json_object()
			 : request->surveys   ? survey(&u, request)
					      : probe_and_translate(&u, request);
	if (json_object_get(description, "error"))
		return description;
	json_object_update_new(
		description,
		json_pack("{so sb so}", "facts",
			  unit_facts(u.settings, u.files,
				     request->all ? request->paths : json_object_get(description, "paths")),
			  "active",
			  !u.is_blocked && !field_equals(u.state, "ActiveState", "inactive") &&
				  !field_equals(u.state, "ActiveState", "failed") &&
				  strncmp(field_text(u.state, "SubState"), "auto-restart",
					  strlen("auto-restart")),
			  "dependents", unit_active_dependents(u.bus, field_text(u.state, "Id"))));
	json_object_set_new(description, "unblocked", json_boolean(!u.is_blocked));
	if (!request->surveys)
		add_directories(description, &u, request);
	return description;
}

int unit_describe_main(const char *name)
{
	json_auto_t *input = isatty(STDIN_FILENO) ? nullptr : json_loadfd(STDIN_FILENO, 0, nullptr),
		    *description = nullptr;
	const struct unit_request request = DECODE(unit_request, input);
	json_t *inputs = request.cached ? unit_record_inputs() : nullptr;
	char unit[NAME_MAX + 16];
	bool is_loaded = false;

	snprintf(unit, sizeof(unit), "%.255s%s", name,
		 strcmp(strrchr(name, '.') ?: "", ".service") ? ".service" : "");
	description = describe(unit, &request, &is_loaded);
	if (inputs && is_loaded &&
	    json_dumpb(description, nullptr, 0, 0) + json_dumpb(inputs, nullptr, 0, 0) < DESCRIPTION_MAX)
		json_object_set(description, "inputs", inputs);
	print_json(stdout, description, false);
	return print_finish(0, 1);
}
