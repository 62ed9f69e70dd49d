// SPDX-License-Identifier: GPL-2.0
/* No message shows the value of a variable, because it may be a secret. */
#include "userland/tools/service/service_request.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/proto/options/listen.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/units.h"
#include "userland/tools/commands/advice.h"
#include "userland/tools/service/service_unit.h"
#include "userland/tools/service/service_written.h"

#define DURATION_MAX_MS 86400000
#define MESSAGES_MAX	4096
#define NAME_LEN_MAX	63
#define DIGEST_LEN_MAX	135 /* sha512 */
#define SEE_HELP	"see `netctl service add --help`"

/* ---- the command line ---- */

/* `text` is NAME=VALUE, or NAME for the caller's value. */
static int set_variable(json_t *env, const char *text)
{
	size_t len = strcspn(text, "=");
	_free_ char *name = must(strndup(text, len));
	const char *value = text[len] ? text + len + 1 : getenv(name);

	if (!len || strpbrk(name, " \t"))
		return print_error(EXIT_USAGE, "use NAME=VALUE or NAME", "--env: the name is not valid");
	if (!value)
		return print_error(EXIT_USAGE, "export it, or use NAME=VALUE",
				   "--env %s: the variable is not set", name);
	json_object_set_new(env, name, json_string(value));
	return EXIT_OK;
}

/* The list is sorted, so that the order of the options makes no difference. */
static void add_after(json_t *definition, const char *names)
{
	_free_ char *copy = must(strdup(names));
	json_t *after = json_incref(json_object_get(definition, "after")) ?: json_array();

	json_object_set_new(definition, "after", after);
	for (char *rest = copy, *name; (name = strsep(&rest, ","));) {
		size_t at = 0;

		while (at < json_array_size(after) &&
		       strcmp(json_string_value(json_array_get(after, at)), name) < 0)
			at++;
		if (!field_contains(definition, "after", name))
			json_array_insert_new(after, at, json_string(name));
	}
}

static int set_duration(json_t *definition, const char *key, const char *option, const char *text)
{
	const int64_t ms = units_ms(text, 1000);

	if (ms < 0 || ms > DURATION_MAX_MS)
		return print_error(EXIT_USAGE, "use a duration from 0 to 24h, such as 30s", "--%s: bad value",
				   option);
	json_object_set_new(definition, key, json_integer(ms));
	return EXIT_OK;
}

/* Exports of releases 0.4 to 0.6 have such values. ssi-run checks them as options. */
static bool is_rule(const char *text)
{
	const size_t len = strcspn(text, "=") + 1;

	return !strncmp(text, "move=", len) || !strncmp(text, "checkpoint=", len) ||
	       !strncmp(text, "nodes=", len) || !strncmp(text, "apart=", len);
}

static bool is_vip_list(const char *text)
{
	struct listen_list list;

	return !strcmp(text, "vips=none") ||
	       (!strncmp(text, "vips=", 5) && listen_list_parse(text + 5, &list));
}

static int set_resolved(json_t *args, const char *text)
{
	static const char characters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:";
	const size_t len = strcspn(text, "=");
	const char *value = text + len + (text[len] == '=');
	const bool is_name = !strncmp(text, "home=", len + 1) || !strncmp(text, "node=", len + 1) ||
			     !strncmp(text, "hostname=", len + 1);

	if (!is_rule(text) && !is_vip_list(text) &&
	    ((!is_name && strncmp(text, "digest=", len + 1)) || !*value || value[strspn(value, characters)] ||
	     strlen(value) > (is_name ? NAME_LEN_MAX : DIGEST_LEN_MAX) || is_name == !!strchr(value, ':')))
		return print_error(
			EXIT_USAGE,
			"use home=NODE, node=NODE, hostname=NAME, digest=sha256:HEX or vips=VIP,...|none",
			"--resolved: bad value");
	json_object_setn_new(json_object_get(args, is_rule(text) ? DEFINITION_OVERRIDES : "resolved"), text,
			     len, json_string(value));
	return EXIT_OK;
}

static int take_own(json_t *args, const char *option, const char *value)
{
	json_t *definition = json_object_get(args, "definition"), *env = json_object_get(definition, "env");

	if (!strcmp(option, "env"))
		return set_variable(env, value);
	if (!strcmp(option, "min-healthy"))
		return set_duration(definition, "min_healthy_ms", option, value);
	if (!strcmp(option, "drain-timeout"))
		return set_duration(definition, "drain_timeout_ms", option, value);
	if (!strcmp(option, "resolved"))
		return set_resolved(args, value);
	if (!strcmp(option, "after"))
		add_after(definition, value);
	else if (!strcmp(option, "keep-env"))
		json_object_set_new(env, value, json_null());
	else if (!strcmp(option, "env-file"))
		json_array_append_new(json_object_get(definition, "env_files"), json_string(value));
	else if (!strcmp(option, "instances"))
		json_object_set_new(args, option, json_integer(strtoll(value, nullptr, 10)));
	else if (!strcmp(option, "node") && strcmp(value, "auto"))
		json_object_set_new(definition, option, json_string(value));
	else if (!strcmp(option, "unit"))
		json_object_set_new(args, option, json_string(value));
	else if (!strcmp(option, "no-sandbox") || !strcmp(option, "no-data"))
		json_array_append_new(json_object_get(definition, "options"), json_sprintf("--%s", option));
	else if (!strcmp(option, "omit"))
		json_array_append_new(json_object_get(definition, "options"),
				      json_sprintf(UNIT_OMIT "=%s", value));
	else if (!value)
		json_object_set_new(args, strcmp(option, "stopped") ? "no_wait" : option, json_true());
	return EXIT_OK;
}

const struct netctl_option *service_own_option(const struct netctl_command *cmd, const char *word)
{
	const size_t len = strcspn(word, "=");

	for (const struct netctl_option *o = cmd->options; o->name && !strncmp(word, "--", 2); o++)
		if (strlen(o->name) + 2 == len && !strncmp(word + 2, o->name, len - 2))
			return o;
	return cmd == &cmd_service_set ? service_own_option(&cmd_service_add, word) : nullptr;
}

struct option_use service_read_option(const struct netctl *c, int i)
{
	const char *word = c->rest[i];
	const char *next = i + 1 < c->n_rest && strcmp(c->rest[i + 1], "--") ? c->rest[i + 1] : nullptr;
	const struct netctl_option *own = service_own_option(c->command, word);
	struct option_use use = option_read(word, next);

	if (own && own->kind != VALUE_NONE && !use.value && next) {
		use.value = next;
		use.n_words = 2;
	}
	return use;
}

static int take_option(struct netctl *c, json_t *args, int i, const struct option_use *use)
{
	const struct netctl_option *o = service_own_option(c->command, c->rest[i]);
	json_t *stored = json_object_get(json_object_get(args, "definition"), "options");
	const char *wrong;

	if (!o) {
		if (advice_is_publish(c->rest[i], c->rest[i + 1]) || !netctl_common_option(c, c->rest[i]))
			for (int k = 0; k < use->n_words; k++)
				json_array_append_new(stored, json_string(c->rest[i + k]));
		return EXIT_OK;
	}
	if (o->kind == VALUE_NONE)
		return use->value ? print_error(EXIT_USAGE, SEE_HELP, "--%s takes no value", o->name)
				  : take_own(args, o->name, nullptr);
	if (!use->value || !strcmp(use->value, "--"))
		return print_error(EXIT_USAGE, SEE_HELP, "a value is missing after --%s", o->name);
	wrong = netctl_validate_value(o->kind, o->choices, use->value);
	return wrong ? print_error(EXIT_USAGE, wrong, "--%s: bad value", o->name)
		     : take_own(args, o->name, use->value);
}

static bool is_utf8(const char *text)
{
	json_t *string = json_string(text);

	json_decref(string);
	return string != nullptr;
}

int service_request_parse(struct netctl *c, json_t *args)
{
	json_t *definition = json_pack("{s[] s[] s{} s[]}", "options", "command", "env", "env_files");
	int i, r = EXIT_OK;

	json_object_set_new(args, "definition", definition);
	json_object_set_new(args, "instances", json_integer(1));
	json_object_set_new(args, "resolved", json_object());
	json_object_set_new(args, DEFINITION_OVERRIDES, json_object());
	json_object_set_new(args, "name", json_string(c->arg[0]));
	for (i = 0; i < NETCTL_OPTIONS; i++)
		if (c->option[i])
			return print_error(EXIT_USAGE, "put the options after the name",
					   "service add: --%s precedes the name",
					   c->command->options[i].name);
	for (i = -1; i < c->n_rest; i++)
		if (!is_utf8(i < 0 ? c->arg[0] : c->rest[i]))
			return print_error(EXIT_USAGE, "use UTF-8",
					   "service add: an argument is not valid UTF-8");
	for (i = 0; r == EXIT_OK && i < c->n_rest && strcmp(c->rest[i], "--");) {
		const struct option_use use = service_read_option(c, i);

		r = take_option(c, args, i, &use);
		i += use.n_words;
	}
	while (++i < c->n_rest)
		json_array_append_new(json_object_get(definition, "command"), json_string(c->rest[i]));
	if (r == EXIT_OK && !json_object_get(args, "unit") &&
	    (option_value(definition, "no-sandbox") || option_value(definition, "omit")))
		return print_error(EXIT_USAGE, "omit the option",
				   UNIT_NO_SANDBOX " and " UNIT_OMIT " require --unit");
	return r;
}

/* ---- ssi-run's check ---- */

/* Returns the wait status, or -errno. */
static int run_describe(const char *name, int definition, int out, int messages)
{
	const int fds[] = {CHILD_INHERITS, out, messages, [SERVICE_DESCRIBE_FD] = definition};

	static_assert(SERVICE_DESCRIBE_FD == 3, "every lower fd needs an entry");
	return child_run((const char *const[]){"ssi-run", SERVICE_DESCRIBE_OPTION, name, nullptr}, fds, 4);
}

/* Sets *description to a new reference, or to NULL if the definition is wrong. Returns as run_describe(). */
static int ask_ssi_run(const char *name, json_t *definition, json_t **description, char text[MESSAGES_MAX])
{
	_close_ int in = memfd_create("definition", MFD_CLOEXEC), out = memfd_create("out", MFD_CLOEXEC);
	_close_ int messages = memfd_create("messages", MFD_CLOEXEC);
	int status = json_dumpfd(definition, in, 0) || lseek(in, 0, SEEK_SET)
			     ? -errno
			     : run_describe(name, in, out, messages);

	if (status >= 0 && pread(messages, text, MESSAGES_MAX - 1, 0) < 0)
		status = -errno;
	lseek(out, 0, SEEK_SET);
	*description = status ? nullptr : json_loadfd(out, 0, nullptr);
	return status;
}

/* ssi-run prints "error; remedy". */
static int refuse_definition(const char *name, const char *text)
{
	const char *end = strstr(text, "; ") ?: text + strlen(text);

	return print_error(EXIT_USAGE, *end ? end + 2 : SEE_HELP, "service %s: %.*s", name, (int)(end - text),
			   text);
}

static int describe(struct netctl *c, const char *name, json_t *definition, json_t *old, json_t **description)
{
	/* A check of a command file must not import an image. */
	json_auto_t *request =
		json_pack("{so*}", "stored",
			  old || c->take_args ? json_pack("{sO*}", "options", json_object_get(old, "options"))
					      : nullptr);
	char text[MESSAGES_MAX] = "";
	int status;

	json_object_update(request, definition);
	status = ask_ssi_run(name, request, description, text);
	if (status < 0)
		return print_error(EXIT_FAILED, "check PATH, or reinstall netssi", "cannot run ssi-run: %s",
				   strerror(-status));
	if (!*description)
		return refuse_definition(name, *text ? service_failure(text)
						     : "--help and --version are not options of a service");
	if (!c->json && !c->take_args)
		fputs(text, stderr);
	return EXIT_OK;
}

/*
 * Options that mean the same as the stored ones are replaced by those, so that the definition is unchanged. So are
 * the resolved directories, because a path may be a link on this node and not on another one.
 */
static void keep_spelling(json_t *definition, json_t *description, json_t *old)
{
	if (!old || !fields_match(old, definition, "unit") || !options_mean_the_same(old, definition))
		return;
	json_object_set(definition, "options", json_object_get(old, "options"));
	json_object_set(description, "data", json_object_get(old, "data"));
}

static bool is_unchanged(json_t *definition, json_t *old)
{
	json_auto_t *stored = json_copy(old);

	json_object_del(stored, "instances");
	return json_equal(stored, definition);
}

/* ---- the environment ---- */

/* As with ssi-run, --env takes precedence over --env-file. Both replace the variables of `base`, which may be NULL. */
static int complete_environment(json_t *definition, json_t *base, json_t *from_files, json_t *old)
{
	json_t *env = json_object_get(definition, "env"), *all = json_copy(base) ?: json_object(), *value;
	const char *name;
	int r = EXIT_OK;

	for (size_t i = 0; i < json_array_size(from_files); i++)
		set_variable(all, json_string_value(json_array_get(from_files, i)));
	json_object_foreach(env, name, value)
	{
		const char *text = json_string_value(value)
					   ?: field_string(json_object_get(old, "env"), name);

		if (!text && (text = getenv(name)))
			fprintf(stderr, "netctl: --keep-env %s: no value is stored, so yours is used\n",
				name);
		if (r == EXIT_OK && (!text || json_object_set_new(all, name, json_string(text)) < 0))
			r = print_error(EXIT_USAGE,
					"export the variable, or use a file from `netctl export --secrets`",
					"--keep-env %s: the service has no such variable yet", name);
	}
	json_object_set_new(definition, "env", all);
	return r;
}

/* ---- the whole request ---- */

/* Any release may have exported a command that is in a file or has --resolved. */
static void convert_if_exported(const struct netctl *c, json_t *args, json_t *row)
{
	json_t *definition = json_object_get(args, "definition"),
	       *overrides = json_object_get(args, DEFINITION_OVERRIDES), *unused;
	const char *name;
	void *next;

	if (!c->take && !json_object_size(json_object_get(args, "resolved")) && !json_object_size(overrides))
		return;
	/*
	 * COMPAT(0.6): an override that netd has not folded into the definition yet is no change. If netd folds it
	 * meanwhile, "base" makes the request fail, so that the rule is not lost.
	 */
	json_object_foreach_safe(overrides, next, name, unused)
	{
		if (!fields_match(overrides, json_object_get(row, "resolved"), name))
			continue;
		json_object_del(overrides, name);
		json_object_set(args, "base", json_object_get(row, "definition"));
	}
	json_object_set(definition, DEFINITION_OVERRIDES, overrides);
	json_object_del(args, DEFINITION_OVERRIDES);
	definition_convert(definition);
}

/* Sets *is_kept if the instances can keep running. A second call does not read the files of --env-file again. */
static int derive(struct netctl *c, json_t *args, json_t *old, bool *is_kept)
{
	json_t *definition = json_object_get(args, "definition");
	const char *name = field_text(args, "name");
	json_auto_t *description = nullptr;
	int r = describe(c, name, definition, old, &description);

	r = r
		    ?: complete_environment(definition, json_object_get(args, "base_env"),
					    json_object_get(description, "env"), old);
	if (r != EXIT_OK)
		return r;
	json_object_del(definition, "env_files");
	json_array_extend(json_object_get(definition, "options"), json_object_get(description, "options"));
	keep_spelling(definition, description, old);
	json_object_set(definition, "data", json_object_get(description, "data"));
	json_object_set(definition, "volume", json_object_get(description, "volume"));
	json_object_set(args, "rules", json_object_get(description, "rules"));
	json_object_set(args, "share", json_object_get(description, "share"));
	*is_kept = service_keep_derived(definition, old);
	return EXIT_OK;
}

/* A translation that release 0.3 has stored cannot be compared with the unit, so it stays until a change needs a restart. */
static int try_stored_translation(struct netctl *c, json_t *args, json_t *old, bool *is_kept)
{
	int r;

	json_object_set(json_object_get(args, "definition"), "unit", json_object_get(old, "unit"));
	r = derive(c, args, old, is_kept);
	if (*is_kept && !c->take_args && !c->json)
		fprintf(stderr,
			"note: %s runs a stored copy of its unit; it gets the unit's sandbox and current "
			"settings "
			"with the next change that needs a restart\n",
			field_text(args, "name"));
	return r;
}

int service_request_complete(struct netctl *c, json_t *args, json_t *row)
{
	json_t *definition = json_object_get(args, "definition"), *old = json_object_get(row, "definition");
	const char *unit = field_string(args, "unit");
	bool is_kept = false;
	int r = EXIT_OK;

	convert_if_exported(c, args, row);
	if (unit && service_has_unit(old, unit) && !field_true(json_object_get(old, "unit"), "probe"))
		r = try_stored_translation(c, args, old, &is_kept);
	if (r != EXIT_OK || is_kept)
		return r;
	r = unit ? service_unit_read(c, args, row) : EXIT_OK;
	if (r == EXIT_OK && unit)
		service_keep_translation(definition, old);
	r = r ?: service_unit_check_protections(definition) ?: derive(c, args, old, &is_kept);
	if (r == EXIT_OK && unit && !field_true(args, "is_revision") &&
	    !(c->take && is_unchanged(definition, old)))
		r = service_unit_take(c, args, old);
	return r == SERVICE_UNIT_ELSEWHERE ? service_request_complete(c, args, row) : r;
}
