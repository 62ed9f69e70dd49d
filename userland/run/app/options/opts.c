// SPDX-License-Identifier: GPL-2.0
/* Parses the options of ssi-run. The only side effects are messages on stderr. */
#include <errno.h>
#include <getopt.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "userland/lib/proto/app_rules.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/units.h"
#include "userland/lib/util/version.h"
#include "userland/run/app/options/opts_int.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/options/switches.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/image/podman_options.h"

#define WEIGHT_DEFAULT 100
#define CPUS_MAX       65535
#define OPTIONS_MAX    128

/* append_options() adds those of switches.h and settings.h. */
static struct option options[OPTIONS_MAX] = {
	{"name", required_argument, NULL, 'n'},
	{"user", required_argument, NULL, 'u'},
	{"data", required_argument, NULL, 'd'},
	{"keeper", no_argument, NULL, 'k'},
	{"help", no_argument, NULL, 'h'},
	{"version", no_argument, NULL, 'v'},
	{"home", required_argument, NULL, 'H'},
	{"hostname", required_argument, NULL, 'U'},
	{"local-tcp", required_argument, NULL, 'l'}, /* long options only */
	{"health", required_argument, NULL, 'q'},
	{"health-interval", required_argument, NULL, 'I'},
	{"health-timeout", required_argument, NULL, 'T'},
	{"health-failures", required_argument, NULL, 'F'},
	{"again", optional_argument, NULL, 'A'},
	{"again-with", required_argument, NULL, 'W'},
	{"share", no_argument, NULL, 'g'},
	{"weight", required_argument, NULL, 'w'},
	{"node", required_argument, NULL, 'N'},
	{"nodes", required_argument, NULL, 'r'},
	{"apart", required_argument, NULL, 'r'},
	{"move", required_argument, NULL, 'r'},
	{"checkpoint", required_argument, NULL, 'r'},
	{"job", no_argument, NULL, 'j'},
	{"queued", no_argument, NULL, 'Q'},
	{"cpus", required_argument, NULL, 'C'},
	{"memory", required_argument, NULL, 'M'},
	{"image", required_argument, NULL, 'O'},
	{"mount", required_argument, NULL, 'O'},
	{"env", required_argument, NULL, 'O'},
	{"env-file", required_argument, NULL, 'O'},
	{"entrypoint", required_argument, NULL, 'O'},
	{"workdir", required_argument, NULL, 'O'},
	{"pull", required_argument, NULL, 'O'},
	{"init", no_argument, NULL, 'O'},
	{"health-from-image", no_argument, NULL, 'O'},
};

static void append_options(const char *(*name_at)(size_t index, bool *has_value), int val)
{
	struct option *next = options;
	const char *name;
	bool has_value;

	while (next->name && next->val != val)
		next++;
	for (size_t i = 0; (name = name_at(i, &has_value)); i++)
		next[i] = (struct option){name, has_value ? required_argument : no_argument, NULL, val};
}

bool opts_name_ok(const char *name, const char **why)
{
	static const char set[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
	size_t len = strlen(name);

	*why = "use 1 to 63 letters, digits, '.', '_' and '-', and do not start with '.' or '-'";
	return len > 0 && len <= OPTS_NAME_MAX && strspn(name, set) == len && *name != '.' && *name != '-';
}

bool opts_full_name_ok(const char *name)
{
	char own[OPTS_NAME_MAX + 1];
	const char *at = strchr(name, '@'), *why;

	snprintf(own, sizeof(own), "%.*s", (int)strcspn(name, "@"), name);
	return strlen(name) <= OPTS_NAME_MAX && opts_name_ok(own, &why) &&
	       (!at || opts_name_ok(at + 1, &why));
}

int opts_number(const char *text, int max)
{
	long n = *text && !text[strspn(text, "0123456789")] ? strtol(text, NULL, 10) : -1;

	return n > max ? -1 : (int)n;
}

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

static int set_name(struct run_opts *o, const char *name, const char *cmd)
{
	const char *slash = strrchr(cmd, '/'), *base = slash ? slash + 1 : cmd, *why;

	if (!name && o->job)
		return name_job(o, base);
	if (!name)
		name = base;
	if (!opts_name_ok(name, &why) && !(o->again && o->share && opts_full_name_ok(name))) {
		log_err("'%s' is not a valid application name; %s (--name)", name, why);
		return -1;
	}
	if (o->standby && strlen(name) == OPTS_NAME_MAX) {
		log_err("the name '%s' is too long for --standby; use at most 62 characters (--name)", name);
		return -1;
	}
	memcpy(o->name, name, strlen(name) + 1);
	return 0;
}

static int bad_option(const char *fmt, const char *what)
{
	log_err(fmt, what);
	return -1;
}

static int unknown_option(const char *arg)
{
	log_err("unknown option %s; %s", arg, podman_option_remedy(arg) ?: "see ssi-run --help");
	return -1;
}

static int set_hostname(struct run_opts *o, const char *name)
{
	const char *why;

	if (!opts_name_ok(name, &why)) {
		log_err("--hostname %s: %s", name, why);
		return -1;
	}
	strcpy(o->hostname, name);
	return 1;
}

const char *local_tcp_word(enum local_tcp way)
{
	static const char *const words[] = {
		[LOCAL_TCP_PLAIN] = "plain", [LOCAL_TCP_AUTO] = "auto", [LOCAL_TCP_SPIN] = "spin"};

	return words[way];
}

static int set_local_tcp(struct run_opts *o, const char *word)
{
	for (o->local_tcp = LOCAL_TCP_PLAIN; o->local_tcp <= LOCAL_TCP_SPIN; o->local_tcp++)
		if (strcmp(word, local_tcp_word(o->local_tcp)) == 0)
			return 1;
	o->local_tcp = LOCAL_TCP_DEFAULT;
	return bad_option("--local-tcp %s: use plain, auto or spin", word);
}

static int set_localhost(struct run_opts *o, const char *name)
{
	const char *why;

	if (!opts_name_ok(name, &why)) {
		log_err("--home %s: %s", name, why);
		return -1;
	}
	memcpy(o->localhost, name, strlen(name) + 1);
	return 1;
}

/* Control characters are allowed, for multi-line commands. */
static bool is_utf8(const char *value)
{
	json_t *text = json_string(value);
	bool is = text != NULL;

	json_decref(text);
	return is;
}

#define HEALTH_TIMES "use a duration from 100ms to 24h, such as 1.5s"

static int set_health(struct health_spec *h, int c, const char *value)
{
	const char *path, *why;
	int port;

	switch (c) {
	case 'q':
		if (!is_utf8(value))
			return bad_option("--health %s: not valid UTF-8", value);
		if (health_kind(value, &port, &path, &why) == HEALTH_NONE) {
			log_err("--health %s: %s", value, why);
			return -1;
		}
		h->what = optarg;
		return 1;
	case 'I':
		h->interval_ms = health_ms(value);
		return h->interval_ms > 0 ? 1 : bad_option("--health-interval %s: " HEALTH_TIMES, value);
	case 'T':
		h->timeout_ms = health_ms(value);
		return h->timeout_ms > 0 ? 1 : bad_option("--health-timeout %s: " HEALTH_TIMES, value);
	default:
		h->failures = opts_number(value, HEALTH_FAILURES_MAX);
		return h->failures > 0 ? 1 : bad_option("--health-failures %s: use 1 to 1000", value);
	}
}

/* Steals `value`. */
static int set_rule(struct run_opts *o, const char *key, json_t *value)
{
	struct app_rules rules = {0};
	const char *why;

	if (json_object_set_new(o->rules, key, value) < 0)
		return bad_option("--%s: the value is not valid UTF-8", key);
	why = app_rules_parse(o->rules, &rules);
	return why ? bad_option("%s", why) : 1;
}

static int placement_option(struct run_opts *o, const struct option *option)
{
	json_int_t n;
	const char *why;

	switch (option->val) {
	case 'N':
		if (!opts_name_ok(optarg, &why))
			return bad_option("--node %s: use auto, or a name from `netctl nodes`", optarg);
		strcpy(o->node, optarg);
		return 1;
	case 'j':
		o->job = true;
		return set_rule(o, "job", json_true());
	case 'C':
		n = opts_number(optarg, CPUS_MAX);
		return n > 0 ? set_rule(o, "cpus", json_integer(n))
			     : bad_option("--cpus %s: use a whole number from 1 to 65535", optarg);
	case 'M':
		n = units_bytes(optarg);
		return n >= 0 ? set_rule(o, "memory", json_integer(n))
			      : bad_option(
					"--memory %s: use a size with its unit, such as 512M, 1.5GiB or 2GB",
					optarg);
	default:
		return set_rule(o, option->name, json_string(optarg));
	}
}

/* Returns 1 to continue, 0 if help or version was printed, or -1 on error. */
static int one_option(struct run_opts *o, int c, const char **name, char *arg)
{
	switch (c) {
	case 'n':
		*name = optarg;
		return 1;
	case 'u':
		o->user = optarg;
		return 1;
	case 'g':
		o->share = true;
		return 1;
	case 'w':
		o->weight = opts_number(optarg, OPTS_WEIGHT_MAX);
		return o->weight < 0 ? bad_option("--weight %s: use 0 to 1000", optarg) : 1;
	case 'd':
		return opts_append_data(o, optarg) < 0 ? -1 : 1;
	case 'H':
		return set_localhost(o, optarg);
	case 'U':
		return set_hostname(o, optarg);
	case 'l':
		return set_local_tcp(o, optarg);
	case 'q':
	case 'I':
	case 'T':
	case 'F':
		return set_health(&o->health, c, optarg);
	case 'Q':
		o->queued = true;
		return 1;
	case 'A':
		o->again = true;
		snprintf(o->former_home, sizeof(o->former_home), "%s", optarg ?: "");
		return 1;
	case 'k':
		o->supervisor = true;
		return 1;
	case 'h':
		fputs(opts_usage, stdout);
		return 0;
	case 'v':
		puts("ssi-run " SSI_VERSION);
		return 0;
	case ':':
		return bad_option("%s needs a value; see ssi-run --help", arg);
	default:
		return unknown_option(arg);
	}
}

static bool share_options_invalid(struct run_opts *o)
{
	const char *why = !o->share && (o->weight >= 0 || o->by_client)
				  ? "--weight and --affinity require --share"
			  : o->share && o->standby ? "--share cannot be combined with --standby, because "
						     "each instance has its own name; "
						     "omit one of them"
						   : NULL;

	if (why)
		log_err("%s", why);
	if (o->weight < 0)
		o->weight = WEIGHT_DEFAULT;
	return why;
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
	if (o->job && (o->standby || o->share || o->health.what || o->image_options.health || o->n_data))
		return "--job cannot be combined with --standby, --share, --health or --data, which are for "
		       "services";
	if (!o->again && (is_empty_rule(o, "nodes") || is_empty_rule(o, "apart")))
		return "--nodes and --apart need a value that is not empty; omit the option to set no rule";
	if (o->queued && o->detach)
		return "DRMAA jobs cannot use --detach";
	if (o->n_data && !strcmp(o->node, OPTS_NODE_AUTO))
		return "--node auto cannot be combined with --data; name the node that has the directory";
	if (*o->node && !o->detach && (o->standby || o->share))
		return "--node with --standby or --share requires --detach";
	for (int i = 0; (*o->node || o->job) && i < o->n_options; i++)
		if (!is_utf8(o->options[i]))
			return "with --node or --job, the options must be valid UTF-8";
	return NULL;
}

/* A start for another node gets the environment with the start record, and may lack the file. */
static int read_image_option(struct run_opts *o, const char *name)
{
	const char *dependent = o->image_options.dependent;

	if (o->remote && !strcmp(name, "env-file"))
		return 1;
	if (image_option(&o->image_options, name, optarg) < 0)
		return -1;
	if (!strcmp(name, "env") || !strcmp(name, "env-file") || !strcmp(name, "workdir"))
		o->image_options.dependent = dependent;
	return 1;
}

static int read_setting(struct run_opts *o, const char *name)
{
	const char *valid = setting_parse(o->settings, name, optarg);

	if (valid)
		log_err("--%s %.80s: use %s", name, optarg, valid);
	return valid ? -1 : 1;
}

/* A restart passes the settings as JSON. */
static int read_restart_settings(struct run_opts *o)
{
	json_auto_t *both = json_loads(optarg, 0, NULL);

	opts_take_settings(o, both);
	return o->again && both ? 1 : bad_option("%s is for use by ssi-run only", "--again-with");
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
	if (o->image_options.dependent)
		return bad_option("--%s requires --image", o->image_options.dependent);
	if (!*o->cmd || !**o->cmd) {
		log_err("no command given. Usage: ssi-run [OPTION]... [--] CMD [ARG]...; see ssi-run --help");
		return -1;
	}
	if (!o->remote)
		suggest_image(o->cmd);
	return 0;
}

static void note_given(struct run_opts *o, const char *option)
{
	if (!json_object_get(o->given, option))
		json_object_set_new(o->given, option, json_array());
	json_array_append_new(json_object_get(o->given, option), json_string(optarg ?: ""));
}

/* Returns like one_option(). */
static int read_options(struct run_opts *o, int argc, char **argv, const char **name)
{
	int c, at, r = 1, word = 1; /* optind does not advance within a word such as -it */

	o->weight = -1;
	o->rules = json_object();
	o->settings = json_object();
	o->given = json_object();
	append_options(switch_name, 'B');
	append_options(setting_name, 'V');
	o->options = argv + 1;
	optind = 1;
	opterr = 0;
	while (r == 1 && (c = getopt_long(argc, argv, "+:", options, &at)) != -1) {
		if (!strchr("V?:", c))
			note_given(o, options[at].name);
		if (c == 'O')
			r = read_image_option(o, options[at].name);
		else if (c == 'B')
			r = switch_parse(o, options[at].name, optarg) ? 1 : -1;
		else if (c == 'V')
			r = read_setting(o, options[at].name);
		else if (c == 'W')
			r = read_restart_settings(o);
		else if (strchr("NrjCM", c))
			r = placement_option(o, &options[at]);
		else
			r = one_option(o, c, name, argv[word]);
		word = optind;
		o->n_options = optind - 1;
	}
	if (o->job && !json_object_get(o->rules, "cpus"))
		json_object_set_new(o->rules, "cpus", json_integer(1));
	return r;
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
	const char *name = NULL, *conflict;
	int c, r = read_options(o, argc, argv, &name);

	if (r < 1)
		return r == 0 ? OPTS_DONE : OPTS_ERROR;
	if (o->supervisor)
		return OPTS_RUN;
	if (!o->image_options.health) /* otherwise the image has the defaults */
		health_defaults(&o->health);
	o->cmd = argv + optind;
	if (check_command(o, image_name) < 0 || share_options_invalid(o))
		return OPTS_ERROR;
	conflict = volume_option_apply(o) ?: placement_conflict(o) ?: settings_conflict(o->settings, *o->image_options.reference);
	if (conflict) {
		log_err("%s", conflict);
		return OPTS_ERROR;
	}
	if (o->remote)
		o->node[0] = '\0';
	if (!*o->node && opts_resolve_data(o) < 0)
		return OPTS_ERROR;
	if (o->standby && o->n_data) {
		log_err("--standby cannot be combined with --data: after a node failure the standby would "
			"start with a stale %s; use shared storage or the program's own replication",
			o->data[0]);
		return OPTS_ERROR;
	}
	if (*o->image_options.reference) /* the image has the user, the directory and the command */
		return set_name(o, name, image_name) < 0 ? OPTS_ERROR : OPTS_RUN;
	if (set_name(o, name, *o->cmd) < 0 || (!o->remote && !o->again && opts_resolve_user(o) < 0))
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
