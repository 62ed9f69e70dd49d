// SPDX-License-Identifier: GPL-2.0
#include "userland/run/service.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/app/options/ineffective.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/run.h"
#include "userland/run/system/env_file.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/image/volumes.h"
#include "userland/run/service_defaults.h"
#include "userland/run/trial.h"
#include "userland/run/unit/unit.h"
#include "userland/run/update.h"

#define LAST_OPTION "last" /* the value of a final --node, which shows that all options were parsed */

static json_t *words; /* kept, because the options point to its strings */
static char **word_list;
static json_t *started;

json_t *service_probed_definition(void)
{
	return field_true(json_object_get(started, "unit"), "probe") ? started : nullptr;
}

static void add_word(const char *word)
{
	json_array_append_new(words, json_string(word));
}

static void add_options(json_t *layer)
{
	json_t *stored = json_object_get(layer, "options");

	each_option_use(use, layer) {
		if (use.option && use.option->scope == FOR_SERVICE)
			continue;
		for (int i = 0; i < use.n_words; i++)
			json_array_append(words, json_array_get(stored, use.at + (size_t)i));
	}
}

/*
 * The words are only in memory, so the process list does not show the values. The supervisor runs programs as
 * root, so its own environment must not change.
 */
static void add_environment(json_t *layer)
{
	const char *name;
	json_t *value;

	json_object_foreach(json_object_get(layer, "env"), name, value)
	{
		json_array_append_new(words,
				      json_sprintf("--env=%s=%s", name, json_string_value(value) ?: ""));
	}
}

/* Parses the words so far, followed by the definition. A check is like a start on another node. */
static enum opts_result parse_definition(struct run_opts *o, json_t *definition, bool check)
{
	json_t *unit = json_object_get(definition, "unit"), *command = json_object_get(definition, "command");
	size_t n;

	if (options_imply_image_check(definition))
		add_word("--health-from-image");
	add_options(unit);
	add_options(definition);
	if (check)
		add_word("--node=" LAST_OPTION);
	add_word("--");
	json_array_extend(words, json_array_size(command) ? command : json_object_get(unit, "command"));
	n = json_array_size(words);
	word_list = must(calloc(n + 1, sizeof(*word_list)));
	for (size_t i = 0; i < n; i++)
		word_list[i] = (char *)(json_string_value(json_array_get(words, i)) ?: "");
	return opts_parse(o, (int)n, word_list);
}

/* ---- ssi-run --service ---- */

static void apply_kept(struct run_opts *o, json_t *kept)
{
	struct image_options *image = &o->image_options;

	field_copy(kept, "home", o->former_home, sizeof(o->former_home));
	if (!o->share)
		json_object_set(o->settings, DEFAULT_HOSTNAME, json_object_get(kept, "hostname"));
	/* A courier gets its rules here. COMPAT(0.6): so does an instance with overrides of `netctl rules`. */
	json_object_update(o->rules, json_object_get(kept, "rules"));
	if (json_object_get(kept, "weight"))
		o->weight = (int)field_int(kept, "weight");
	image->kept = json_object_get(kept, "image");
	image->has_run = field_string(image->kept, "file") && !field_true(kept, "redefined");
	if (field_true(kept, "pull") && image->pull != PULL_NEVER)
		image->pull = PULL_ALWAYS;
}

static enum opts_result prepare_start(struct run_opts *o, json_t *definition, const char *app)
{
	json_t *kept = json_object_get(definition, "kept");
	enum opts_result result;

	/* The next netd repeats a start that is still pulling its image. The supervisor is a child of this process. */
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	definition_convert(definition); /* COMPAT(0.6): its netd passes abbreviations on */
	if (dup2(STDOUT_FILENO, STDERR_FILENO) < 0 || chdir("/") < 0)
		return OPTS_ERROR;
	log_init("ssi-run", LOG_INFO); /* stderr is no longer the journal */
	run_to_null(0, 0);
	service_reset_process(field_true(json_object_get(definition, "unit"), "probe"));
	service_await_boot(field_string(json_object_get(definition, "unit"), "name"));
	if (unit_read_for_start(definition) < 0)
		return OPTS_ERROR;
	json_array_append_new(words, json_sprintf("--name=%.*s", (int)strcspn(app, "@"), app));
	add_environment(json_object_get(definition, "unit"));
	add_environment(definition);
	result = parse_definition(o, definition, false);
	snprintf(o->name, sizeof(o->name), "%s", app);
	apply_kept(o, kept);
	o->generation = field_int(definition, "generation");
	o->written = json_incref(json_object_get(definition, "written"));
	o->service = !field_true(definition, SERVICE_COURIER);
	if (!o->service)
		json_object_set_new(o->settings, SERVICE_COURIER, json_true());
	if (json_object_get(definition, "unit"))
		json_object_set_new(o->settings, SETTING_UNIT, json_true());
	started = definition;
	return result;
}

/* netd starts a service with data only on the node that has it. */
static enum opts_result start_instance(struct run_opts *o, json_t *definition, const char *app)
{
	const enum opts_result result = prepare_start(o, definition, app);

	for (int i = 0; result == OPTS_RUN && i < o->n_data; i++)
		image_volumes_create_default(o->data[i]);
	return result;
}

/* The image is imported while the instance that is to be replaced still runs. */
static enum opts_result try_start(struct run_opts *o, json_t *definition, const char *app)
{
	const enum opts_result result = prepare_start(o, definition, app);

	if (result != OPTS_RUN)
		return result;
	if (field_string(definition, "check_data"))
		return trial_finds_data(o, field_equals(definition, "check_data", "adopt")) ? OPTS_DONE
											    : OPTS_ERROR;
	if (!limits_are_supported())
		return OPTS_ERROR;
	if (field_true(definition, "update"))
		return json_dumpfd(update_describe(o), STDOUT_FILENO, JSON_COMPACT) ? OPTS_ERROR : OPTS_DONE;
	if (service_probed_definition() && unit_capture_start(o, definition, true) < 0)
		return OPTS_ERROR;
	return trial_finds_files(o, field_true(definition, SERVICE_DATA_FOLLOWS)) ? OPTS_DONE : OPTS_ERROR;
}

/* ---- ssi-run --describe ---- */

/* Returns the reason why options that ssi-run accepts do not suit a service, or NULL. */
static const char *unsuitable(const struct run_opts *o, const char *name)
{
	if (o->job || o->supervisor || o->again || o->queued)
		return "--job cannot be used, because the cluster keeps a service running";
	if (strcmp(o->node, LAST_OPTION))
		return !strcmp(o->cmd[-1], "--") ? "the last option needs a value"
						 : "an argument is not an option; put -- before the command";
	if (strcmp(o->name, name))
		return "--name cannot be used, because the application has the name of the service";
	if (o->share && o->n_data)
		return "--share cannot be combined with --data, because each instance would have different "
		       "data; add one service for each directory";
	for (int i = 0; i < o->n_data; i++)
		if (*o->data[i] != '/')
			return "--data needs an absolute path";
	return nullptr;
}

/* The directory may be on another node, or be a dangling link here. */
static json_t *resolved_path(const char *dir)
{
	_free_ char *copy = must(strdup(dir)), *real = realpath(dir, nullptr), *above = nullptr;
	char *slash;

	if (real)
		return json_string(real);
	while ((slash = strrchr(copy, '/')) > copy && !slash[1])
		*slash = '\0';
	*slash = '\0';
	above = realpath(copy, nullptr);
	return json_sprintf("%s/%s", above ?: copy, slash + 1);
}

static void add_default_data(json_t *result, const struct run_opts *o, json_t *stored)
{
	json_auto_t *values = nullptr;
	json_t *value;
	size_t i;

	if (!*o->image_options.reference || o->share || volume_option_name(o) ||
	    json_object_get(o->settings, "no-data"))
		return;
	values = image_volumes_default_data(&o->image_options, o->name, stored);
	json_array_foreach(values, i, value)
	{
		const char *text = json_string_value(value);
		_free_ char *dir = must(strndup(text, strcspn(text, ":")));

		json_array_append_new(json_object_get(result, "options"), json_string("--data"));
		json_array_append(json_object_get(result, "options"), value);
		json_array_append_new(json_object_get(result, "data"), resolved_path(dir));
	}
}

static enum opts_result describe(struct run_opts *o, json_t *definition, const char *name)
{
	json_t *result = json_pack("{s[] s[] s[]}", "data", "env", "options"), *path;
	const char *why;
	size_t i;

	json_array_append_new(words, json_sprintf("--name=%s", name));
	add_word("--node=first");
	if (parse_definition(o, definition, true) != OPTS_RUN)
		return OPTS_ERROR;
	why = unsuitable(o, name);
	if (why) {
		log_err("%s", why);
		return OPTS_ERROR;
	}
	if (!check_ineffective_options(o, definition))
		return OPTS_ERROR;
	json_array_foreach(json_object_get(definition, "env_files"), i, path)
	{
		if (env_file_read(json_string_value(path) ?: "", json_object_get(result, "env")) < 0)
			return OPTS_ERROR;
	}
	for (int d = 0; d < o->n_data; d++)
		json_array_append_new(json_object_get(result, "data"), resolved_path(o->data[d]));
	add_default_data(result, o, json_object_get(definition, "stored"));
	json_object_set_new(result, "volume", json_string(volume_option_name(o)));
	json_object_set(result, "rules", o->rules);
	json_object_set_new(result, "share", json_boolean(o->share));
	if (json_dumpf(result, stdout, JSON_COMPACT) == 0)
		return OPTS_DONE;
	log_err("--env-file: a variable is not valid UTF-8; save the file as UTF-8");
	return OPTS_ERROR;
}

static enum opts_result parse_command_line(struct run_opts *o, int argc, char **argv)
{
	const enum opts_result result = opts_parse(o, argc, argv);

	if (result == OPTS_RUN && !o->again && !o->supervisor && !check_ineffective_options(o, nullptr))
		return OPTS_ERROR;
	return result;
}

enum opts_result service_parse(struct run_opts *o, int argc, char **argv)
{
	const bool tries = argc == 3 && !strcmp(argv[1], SERVICE_TRY_OPTION);
	const bool start = tries || (argc == 3 && !strcmp(argv[1], SERVICE_START_OPTION));
	json_t *definition;

	if (!start && (argc != 3 || strcmp(argv[1], SERVICE_DESCRIBE_OPTION)))
		return parse_command_line(o, argc, argv);
	definition = json_loadfd(start ? STDIN_FILENO : SERVICE_DESCRIBE_FD, 0, nullptr);
	if (!definition) {
		log_err("%s is for use by netssi's own programs; see `netctl service add --help`", argv[1]);
		return OPTS_ERROR;
	}
	words = json_pack("[s s]", "ssi-run", "--detach");
	return (tries ? try_start : start ? start_instance : describe)(o, definition, argv[2]);
}
