// SPDX-License-Identifier: GPL-2.0
/* Reads the unit and runs the probe for one start of a service. */
#include "userland/lib/proto/options/option_words.h"
#include "userland/run/system/unit_block.h"
#include "userland/run/unit/unit.h"

#include <errno.h>

#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/init_protocol.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/app/start/start_refresh.h"
#include "userland/run/unit/facts.h"
#include "userland/run/unit/filters.h"
#include "userland/run/unit/probe.h"
#include "userland/run/unit/translate.h"
#include "userland/run/unit/treatment.h"

static struct {
	json_t *definition;
	json_t *files, *digests; /* EnvironmentFile=, and what the last probe has found there */
} started;

static int open_unit(struct unit_source *u, json_t *definition)
{
	const char *name = field_text(json_object_get(definition, "unit"), "name");
	const int err = unit_source_open(u, name) ?: u->reply ? 0 : -ENOENT;

	if (err)
		log_err("cannot read %s: %s; install or unmask it on this node", name, strerror(-err));
	unit_apply_options(u, definition);
	return err;
}

/* The unit may have changed since the service was added, or this node's systemd may be older. */
static int replace_translation(json_t *definition, json_t *current)
{
	const char *key = unit_newly_refused(current, json_object_get(definition, "unit"));

	json_object_set_new(definition, "unit", current);
	if (key)
		log_err("%s: " UNIT_REFUSED_TEXT "; remove it from the unit, or give the service " UNIT_OMIT
			" %s",
			field_text(current, "name"), key, key);
	return key ? -EINVAL : 0;
}

int unit_read_for_start(json_t *definition)
{
	json_auto_t *refusal = nullptr;
	_unit_source_ u = {0};
	int err;

	if (!field_true(json_object_get(definition, "unit"), "probe"))
		return 0;
	err = open_unit(&u, definition);
	if (err)
		return err;
	json_object_del(u.state,
			"TriggeredBy"); /* a socket that was enabled later must not prevent a failover */
	refusal = unit_refusal(&u);
	if (refusal) {
		log_err("%s: %s; %s", field_text(u.state, "Id"), field_text(refusal, "error"),
			field_text(refusal, "remedy"));
		return -EINVAL;
	}
	return replace_translation(definition, unit_translate_again(&u, definition));
}

/* The operator's options say where the program writes. */
static json_t *writable_paths(const struct run_opts *o)
{
	static const char *const options[] = {"directory", "runtime-directory", "exclusive"};
	json_t *paths = json_pack("[s*]", volume_option_place(o)), *value;
	size_t i;

	for (int d = 0; d < o->n_data; d++)
		json_array_append_new(paths, json_string(o->data[d]));
	for (size_t k = 0; k < ARRAY_SIZE(options); k++)
		json_array_foreach(json_object_get(o->settings, options[k]), i, value)
			json_array_append(paths, json_array_get(value, 0) ?: value);
	return paths;
}

/* The unit's commands precede those of the operator, who has not written them for the sandbox. */
static void confine_commands(json_t *commands, json_t *properties, const char *property)
{
	json_t *exec;
	size_t i;

	json_array_foreach(json_object_get(properties, property), i, exec)
	{
		const char *command = json_string_value(json_array_get(commands, i));

		if (command && !unit_command_leaves_sandbox(properties, exec))
			json_array_set_new(commands, i, json_sprintf("%c%s", INIT_CONFINED, command));
	}
}

static int record_probe(struct run_opts *o, const struct unit_probe *probe, const struct unit_source *u)
{
	static const char *const options[][2] = {{"pre", "ExecStartPreEx"},
						 {"post", "ExecStartPostEx"},
						 {"reload", "ExecReloadEx"},
						 {"stop", "ExecStopEx"},
						 {"post-stop", "ExecStopPostEx"}};
	const int err = start_record_capture_unit(o, &probe->start);
	json_auto_t *filters = unit_filters(u);

	if (err < 0)
		log_err("cannot record how the unit is started: %s; check the free memory", strerror(-err));
	if (probe->start.mounts)
		json_object_set_new(o->settings, SETTING_SANDBOX, json_true());
	if (json_object_size(filters))
		json_object_set(o->settings, SETTING_FILTERS, filters);
	for (size_t i = 0; probe->start.confinement && i < ARRAY_SIZE(options); i++)
		confine_commands(json_object_get(o->settings, options[i][0]), u->settings, options[i][1]);
	return err;
}

static int run_probe(struct unit_probe *probe, struct unit_source *u, const struct run_opts *o, bool is_trial)
{
	json_t *definition = started.definition, *unit = json_object_get(definition, "unit");
	json_auto_t *writable = writable_paths(o);
	char group[16];
	const struct probe_terms terms = {.user = o->user ?: "",
					  .group = o->user ? group : "",
					  .command = json_array_size(json_object_get(definition, "command"))
							     ? nullptr
							     : json_object_get(unit, "command"),
					  .writable = writable,
					  .is_trial = is_trial};
	int err;

	snprintf(group, sizeof(group), "%u", o->gid);
	json_decref(started.digests);
	started.digests = unit_environment_facts(started.files);
	err = unit_probe_run(probe, u, &terms);
	if (err < 0)
		log_err("%s", probe->error);
	return err;
}

static int refresh_environment(struct run_opts *o)
{
	json_auto_t *digests = unit_environment_facts(started.files);
	_unit_source_ u = {0};
	_unit_probe_ probe = {0};

	if (json_equal(digests, started.digests))
		return 0;
	return open_unit(&u, started.definition) ?: run_probe(&probe, &u, o, false) ?: start_record_revise(o, &probe.start);
}

int unit_capture_start(struct run_opts *o, json_t *definition, bool is_trial)
{
	json_t *unit = json_object_get(definition, "unit");
	_unit_source_ u;
	_unit_probe_ probe = {0};
	const int err = open_unit(&u, definition);

	if (err)
		return err;
	started.definition = definition;
	started.files = json_incref(json_object_get(u.settings, "EnvironmentFiles"));
	if (json_array_size(started.files))
		start_refresh = refresh_environment;
	/* A unit that stops removes the probe's directories. node_setup() reports errors. */
	unit_block(field_text(unit, "name"));
	return run_probe(&probe, &u, o, is_trial) ?: record_probe(o, &probe, &u);
}
