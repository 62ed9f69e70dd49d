// SPDX-License-Identifier: GPL-2.0
#include <stdio.h>
#include <string.h>

#include "userland/lib/proto/options/app_rules.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/version.h"
#include "userland/run/app/options/option_fields.h"
#include "userland/run/app/options/option_store.h"
#include "userland/run/app/options/opts_int.h"

static void store_setting(json_t *settings, const struct run_option *option, json_t *value)
{
	if (!(option->flags & OPTION_REPEATS))
		json_object_set(settings, option->name, value);
	else if (json_object_get(settings, option->name))
		json_array_append(json_object_get(settings, option->name), value);
	else
		json_object_set_new(settings, option->name, json_pack("[O]", value));
}

static enum opts_result store_rule(struct run_opts *o, const char *key, json_t *value)
{
	struct app_rules rules = {0};
	const char *why;

	json_object_set(o->rules, key, value);
	o->job = field_true(o->rules, "job");
	why = app_rules_parse(o->rules, &rules);
	if (why)
		log_err("%s", why);
	return why ? OPTS_ERROR : OPTS_RUN;
}

/* A start for another node gets the environment with the start record, and may lack the file. */
static enum opts_result store_image_option(struct run_opts *o, const char *name, const char *text)
{
	const char *dependent = o->image_options.dependent;

	if (o->remote && !strcmp(name, "env-file"))
		return OPTS_RUN;
	if (image_option(&o->image_options, name, text) < 0)
		return OPTS_ERROR;
	if (!strcmp(name, "env") || !strcmp(name, "env-file") || !strcmp(name, "workdir"))
		o->image_options.dependent = dependent;
	return OPTS_RUN;
}

static void store_field(struct run_opts *o, const struct run_option *option, json_t *value, const char *text)
{
	const struct option_field *field = option_field_find(option->name);

	switch (field->type) {
	case FIELD_SWITCH:
		option_field(bool, o, field) = json_is_true(value) || json_integer_value(value);
		if (json_is_string(value))
			store_setting(o->settings, option, value);
		else
			json_object_del(o->settings, option->name);
		break;
	case FIELD_NUMBER:
		option_field(int, o, field) = (int)json_integer_value(value);
		break;
	case FIELD_NAME:
		snprintf(&option_field(char, o, field), OPTS_NAME_MAX + 1, "%s", text);
		break;
	case FIELD_WORD:
		option_field(const char *, o, field) = text;
	}
}

static enum opts_result store_health_check(struct health_spec *h, char *text)
{
	const char *path, *why;
	int port;

	if (health_kind(text, &port, &path, &why) == HEALTH_NONE) {
		log_err("--health %s: %s", text, why);
		return OPTS_ERROR;
	}
	h->what = text;
	return OPTS_RUN;
}

/* A restart passes the settings as JSON. */
static enum opts_result store_restart_settings(struct run_opts *o, const char *text)
{
	json_auto_t *both = json_loads(text, 0, nullptr);

	opts_take_settings(o, both);
	o->written = json_incref(json_object_get(both, "written"));
	o->exited_ms = (uint64_t)field_int(both, "exited_ms");
	if (o->again && both)
		return OPTS_RUN;
	log_err("--again-with is for use by ssi-run only");
	return OPTS_ERROR;
}

static enum opts_result act_on_option(struct run_opts *o, const char *name, char *text)
{
	if (!strcmp(name, "health"))
		return store_health_check(&o->health, text);
	if (!strcmp(name, "again-with"))
		return store_restart_settings(o, text);
	if (!strcmp(name, "data")) {
		opts_append_data(o, text);
		return OPTS_RUN;
	}
	if (!strcmp(name, "again")) {
		o->again = true;
		snprintf(o->former_home, sizeof(o->former_home), "%s", text ?: "");
		return OPTS_RUN;
	}
	if (!strcmp(name, "version"))
		puts("ssi-run " SSI_VERSION);
	else
		opts_print_help();
	return OPTS_DONE;
}

static enum opts_result store_value(struct run_opts *o, const struct run_option *option, json_t *value,
				    char *text)
{
	switch (option->target) {
	case TO_SETTINGS:
		store_setting(o->settings, option, value);
		break;
	case TO_RULES:
		return store_rule(o, option->name, value);
	case TO_IMAGE:
		return store_image_option(o, option->name, text);
	case TO_FIELD:
		store_field(o, option, value, text);
		break;
	case TO_FUNCTION:
		return act_on_option(o, option->name, text);
	}
	return OPTS_RUN;
}

enum opts_result option_parse_and_store(struct run_opts *o, const struct run_option *option, char *text)
{
	json_auto_t *value = option_parse_value(option, text);

	/* COMPAT(0.6): its restart repeats --listen, which the settings have already. */
	if (value &&
	    !(option->flags & OPTION_ONCE && !o->again && json_object_get(o->settings, option->name)))
		return store_value(o, option, value, text);
	log_err("--%s %.80s: use %s", option->name, text, option->valid);
	return OPTS_ERROR;
}

/* ---- Restart ---- */

static void add_option(json_t *words, const struct run_option *option, const char *text)
{
	if (option->parse && (!text || !*text))
		return;
	json_array_append_new(words, json_sprintf("--%s", option->name));
	if (option->parse)
		json_array_append_new(words, json_string_nocheck(text));
}

static void add_number(json_t *words, const struct run_option *option, int number)
{
	json_auto_t *text = option_format_number(option, number);

	add_option(words, option, json_string_value(text));
}

static void add_field(json_t *words, const struct run_opts *o, const struct run_option *option)
{
	const struct option_field *field = option_field_find(option->name);

	if (field->type == FIELD_NAME)
		add_option(words, option, &option_field(char, o, field));
	else if (field->type == FIELD_NUMBER)
		add_number(words, option, option_field(int, o, field));
	else if (option_field(bool, o, field))
		add_number(words, option, 1);
}

json_t *options_to_restart_words(const struct run_opts *o)
{
	json_auto_t *both = json_pack("{sO* sO* sO* sI}", "settings", o->settings, "unit_limits",
				      o->unit_limits, "written", o->written, "exited_ms",
				      (json_int_t)o->exited_ms);
	_free_ char *settings = json_dumps(both, JSON_COMPACT);
	json_t *words = json_pack("[s s s s]", "--name", o->name, "--again-with", settings);

	each_run_option(option) {
		if (option->target == TO_RULES && option->flags & OPTION_RESTARTS)
			add_option(words, option, field_string(o->rules, option->name));
		else if (option->target == TO_FIELD && option->flags & OPTION_RESTARTS)
			add_field(words, o, option);
	}
	for (int i = 0; i < opts_n_volumes(o); i++)
		add_option(words, option_find("data"), o->data[i]);
	add_option(words, option_find("health"), o->health.what);
	return words;
}
