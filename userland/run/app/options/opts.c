// SPDX-License-Identifier: GPL-2.0
/* Parses the options of ssi-run. The only side effects are messages on stderr. */
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/options/option_store.h"
#include "userland/run/app/options/opts_int.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/image/podman_options.h"

/* Many jobs run the same command, so the default name gets a random suffix. */
static int name_job(struct run_opts *o, const char *base)
{
	uint64_t random;
	const char *why;

	if (getrandom(&random, sizeof(random), 0) < 0) {
		log_err("cannot choose a name for the job: %s; use --name", strerror(errno));
		return -1;
	}
	snprintf(o->name, sizeof(o->name), "%.40s-%010llx", opts_name_ok(base, &why) ? base : "job",
		 (unsigned long long)random >> 24);
	return 0;
}

static int set_name(struct run_opts *o, const char *cmd)
{
	const char *name = o->given_name;
	const char *slash = strrchr(cmd, '/'), *base = slash ? slash + 1 : cmd, *why;

	if (!name && o->job)
		return name_job(o, base);
	if (!name)
		name = base;
	if (!opts_name_ok(name, &why) && !(o->again && o->share && opts_full_name_ok(name))) {
		log_err("'%s' is not a valid application name; %s (--name)", name, why);
		return -1;
	}
	memcpy(o->name, name, strlen(name) + 1);
	return 0;
}

static bool is_utf8(const char *value)
{
	json_t *text = json_string(value);
	bool is = text != nullptr;

	json_decref(text);
	return is;
}

static bool share_options_invalid(struct run_opts *o)
{
	const bool is_invalid = !o->share && !o->again && (o->weight >= 0 || o->by_client);

	if (is_invalid)
		log_err("--weight and --affinity require --share");
	if (o->weight < 0)
		o->weight = WEIGHT_DEFAULT;
	return is_invalid;
}

static bool is_empty_rule(const struct run_opts *o, const char *key)
{
	return !*(field_or_dash(o->rules, key));
}

/* Returns the reason why the placement options do not fit together, or NULL. */
static const char *placement_conflict(const struct run_opts *o)
{
	if (!o->job && (json_object_get(o->rules, "cpus") || json_object_get(o->rules, "memory")))
		return "--cpus and --memory require --job; to limit an application, use --cpu-max and "
		       "--memory-max";
	if (o->job && (o->share || o->health.what || o->image_options.health))
		return "--job cannot be combined with --share or --health, which are for services";
	if (!o->again && (is_empty_rule(o, "nodes") || is_empty_rule(o, "apart")))
		return "--nodes and --apart need a value that is not empty; omit the option to set no rule";
	if (o->queued && o->detach)
		return "DRMAA jobs cannot use --detach";
	if (o->n_data && !strcmp(o->node, OPTS_NODE_AUTO))
		return "--node auto cannot be combined with --data; name the node that has the directory";
	if (*o->node && !o->detach && o->share)
		return "--node with --share requires --detach";
	for (int i = 0; (*o->node || o->job) && i < o->n_options; i++)
		if (!is_utf8(o->options[i]))
			return "with --node or --job, the options must be valid UTF-8";
	return nullptr;
}

/* Returns the reason why the settings do not fit together, or NULL. */
static const char *settings_conflict(json_t *settings, bool image)
{
	bool forking = field_equals(settings, "type", "forking");
	static char text[96];

	if (!forking && json_object_get(settings, "pid-file") && !json_object_get(settings, "replaces"))
		return "--pid-file requires --type forking";
	if (forking && image)
		return "--type forking cannot be combined with --image; run the program in the foreground";
	each_run_option(option) {
		if (image && option->flags & OPTION_NOT_IN_IMAGE && json_object_get(settings, option->name)) {
			snprintf(text, sizeof(text), "--%s cannot be combined with --image; omit it",
				 option->name);
			return text;
		}
	}
	return nullptr;
}

static const char *shadow_conflict(json_t *settings)
{
	const json_int_t interval = field_int(settings, "shadow"),
			 max_age = field_int(settings, "shadow-max-age");

	if (!interval)
		return max_age ? "--shadow-max-age requires --shadow; set or omit both" : nullptr;
	if (json_object_get(settings, "volume") || json_object_get(settings, "exclusive"))
		return "--shadow cannot be combined with --volume or --exclusive, because their files would "
		       "be newer than the shadow's memory; use --data";
	return max_age > 0 && max_age <= interval ? "--shadow-max-age must be longer than --shadow" : nullptr;
}

/* Separates the places in the image from the --data directories. */
static int split_volumes(struct run_opts *o)
{
	for (int i = 0; i < o->n_data; i++)
		if (!(o->data[i] = image_option_data(&o->image_options, i, o->data[i])))
			return -1;
	return 0;
}

/* A container engine starts the program outside the application, or in namespaces that cannot migrate. */
static void suggest_image(char *const *cmd)
{
	const char *program = strrchr(*cmd, '/') ? strrchr(*cmd, '/') + 1 : *cmd;

	if (strcmp(program, "podman") && strcmp(program, "docker"))
		return;
	while (*++cmd && strcmp(*cmd, "run"))
		;
	if (*cmd)
		log_warn("a container that %s runs cannot be migrated; use `ssi-run --image IMAGE` instead",
			 program);
}

/* Checks the words after the options, and gets the default name of an image. Returns 0 or -1. */
static int check_command(struct run_opts *o, char image_name[OPTS_NAME_MAX + 1])
{
	if (*o->image_options.reference) {
		image_reference_name(o->image_options.reference, image_name, OPTS_NAME_MAX + 1);
		return split_volumes(o);
	}
	if (o->image_options.dependent) {
		log_err("--%s requires --image", o->image_options.dependent);
		return -1;
	}
	if (!*o->cmd || !**o->cmd) {
		log_err("no command given. Usage: ssi-run [OPTION]... [--] CMD [ARG]...; see ssi-run --help");
		return -1;
	}
	if (!o->remote)
		suggest_image(o->cmd);
	return 0;
}

static enum opts_result take_option(struct run_opts *o, const char *word, const struct option_use *use)
{
	if (use->kind == WORD_LACKS_VALUE)
		log_err("%s needs a value; see ssi-run --help", word);
	else if (use->kind == WORD_UNKNOWN || use->option->scope == FOR_SERVICE)
		log_err("unknown option %s; %s", word, podman_option_remedy(word) ?: "see ssi-run --help");
	else
		return option_parse_and_store(o, use->option, (char *)use->value);
	return OPTS_ERROR;
}

static enum opts_result read_options(struct run_opts *o, int argc, char **argv)
{
	enum opts_result result = OPTS_RUN;
	int at = 1;

	o->given_name = nullptr;
	o->weight = -1;
	o->rules = json_object();
	o->settings = json_object();
	o->options = argv + 1;
	while (result == OPTS_RUN && at < argc) {
		const struct option_use use = option_read(argv[at], argv[at + 1]);

		if (use.kind == WORD_ARGUMENT || use.kind == WORD_DASHES) {
			at += use.kind == WORD_DASHES;
			break;
		}
		result = take_option(o, argv[at], &use);
		at += use.n_words;
		o->n_options = at - 1;
	}
	if (!o->supervisor)
		o->cmd = argv + at;
	if (o->job && !json_object_get(o->rules, "cpus"))
		json_object_set_new(o->rules, "cpus", json_integer(1));
	return result;
}

/* Returns true if the search for CMD at the start can have another result than one in this process. */
static bool may_be_elsewhere(const struct run_opts *o)
{
	const struct image_options *given = &o->image_options;

	return *o->node || o->job || volume_option_name(o) || json_object_get(o->settings, "pre") ||
	       (**o->cmd != '/' && (given->workdir || given->env || given->env_files));
}

enum opts_result opts_parse(struct run_opts *o, int argc, char **argv)
{
	char image_name[OPTS_NAME_MAX + 1];
	const enum opts_result result = read_options(o, argc, argv);
	const char *conflict;
	int c;

	if (result != OPTS_RUN || o->supervisor)
		return result;
	if (!o->image_options.health) /* otherwise the image has the defaults */
		health_defaults(&o->health);
	if (check_command(o, image_name) < 0 || share_options_invalid(o))
		return OPTS_ERROR;
	conflict = shadow_conflict(o->settings) ?: volume_option_apply(o) ?: placement_conflict(o) ?: settings_conflict(o->settings, *o->image_options.reference);
	if (conflict) {
		log_err("%s", conflict);
		return OPTS_ERROR;
	}
	if (o->remote)
		o->node[0] = '\0';
	if (!*o->node && opts_resolve_data(o) < 0)
		return OPTS_ERROR;
	if (*o->image_options.reference) /* the image has the user, the directory and the command */
		return set_name(o, image_name) < 0 ? OPTS_ERROR : OPTS_RUN;
	if (set_name(o, *o->cmd) < 0 || (!o->remote && !o->again && opts_resolve_user(o) < 0))
		return OPTS_ERROR;
	if (o->again || o->remote) /* the start record has the directory and the PATH */
		return OPTS_RUN;
	if (o->image_options.workdir)
		snprintf(o->cwd, sizeof(o->cwd), "%s", o->image_options.workdir);
	else if (!getcwd(o->cwd, sizeof(o->cwd))) {
		log_err("the current directory no longer exists; change to another one");
		return OPTS_ERROR;
	}
	c = may_be_elsewhere(o) ? 0 : opts_find_command(*o->cmd);
	if (c)
		log_err("cannot run '%s': %s", *o->cmd,
			c == 127 ? "no such command; check its name and PATH"
				 : "not an executable file; check its permissions");
	return c == 127 ? OPTS_NOT_FOUND : c == 126 ? OPTS_NOT_RUNNABLE : OPTS_RUN;
}
