// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/translate.h"

#include <ctype.h>
#include <fnmatch.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <sys/resource.h>

#include "userland/lib/proto/options/option_limits.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/init_protocol.h"
#include "userland/run/system/cgroup_limits.h"
#include "userland/run/unit/filters.h"
#include "userland/run/unit/syntax.h"
#include "userland/run/unit/treatment.h"

#define TIMEOUT_MAX_S (20 * 86400)

struct translation {
	const struct unit_source *source;
	json_t *unit; /* its properties */
	json_t *keys; /* the settings that have not been applied yet */
	const struct translation_terms *terms;
	json_t *options, *command, *notes;
};

/* Marks the setting as applied, and returns true if the unit has it. */
static bool take(struct translation *t, const char *key)
{
	return json_object_del(t->keys, key) == 0;
}

static void take_all(struct translation *t, const char *const *keys)
{
	while (*keys)
		take(t, *keys++);
}

#define TAKE(t, ...) take_all(t, (const char *const[]){__VA_ARGS__, nullptr})

#define add_option(t, name, ...)                                          \
	(json_array_append_new((t)->options, json_sprintf("--%s", name)), \
	 json_array_append_new((t)->options, json_sprintf(__VA_ARGS__)))

static const char *text_at(json_t *array, size_t i)
{
	return json_string_value(json_array_get(array, i));
}

/* Appends a word to the text in *list, which the caller frees. */
static void join(char **list, const char *separator, const char *word, const char *suffix)
{
	_free_ char *old = take_ptr(*list);

	*list = must_format("%s%s%s%s", old ?: "", old ? separator : "", word, suffix);
}

/* ---- User ---- */

static void add_user(struct translation *t)
{
	const char *user = field_text(t->unit, "User"), *group = field_text(t->unit, "Group"), *name;
	/* With PrivateUsers=, capabilities have no effect on the node. */
	json_int_t capabilities = unit_treatment(t->source, "PrivateUsers") == TREAT_SANDBOX_EQUIVALENT
					  ? 0
					  : field_int(t->unit, "AmbientCapabilities");
	_free_ char *groups = nullptr, *names = nullptr;

	TAKE(t, "User", "Group", "SupplementaryGroups", "AmbientCapabilities");
	if (*user || *group)
		add_option(t, "user", "%s%s%s", *user ? user : "root", *group ? ":" : "", group);
	for (size_t i = 0; (name = text_at(json_object_get(t->unit, "SupplementaryGroups"), i)); i++)
		join(&groups, ",", name, "");
	if (groups)
		add_option(t, "groups", "%s", groups);
	for (int i = 0; capability_names[i]; i++)
		if (capabilities >> i & 1)
			join(&names, ",", capability_names[i], "");
	if (names)
		add_option(t, "capabilities", "%s", names);
	if (!t->source->has_sandbox && !json_object_get(t->source->omitted, "NoNewPrivileges") &&
	    take(t, "NoNewPrivileges") && field_true(t->unit, "NoNewPrivileges"))
		json_array_append_new(t->options, json_string("--no-new-privileges"));
}

/* ---- Directories ---- */

static void add_directories(struct translation *t, const char *key, const char *base, const char *option)
{
	const char *name;
	char mode[48];

	snprintf(mode, sizeof(mode), "%sMode", key);
	for (size_t i = 0; (name = text_at(json_object_get(t->unit, key), i)); i++)
		add_option(t, option, "%s%s:%o", base, name, (int)field_int(t->unit, mode));
}

const char *unit_working_directory(json_t *properties)
{
	const char *dir = field_text(properties, "WorkingDirectory"), *name = field_text(properties, "User");
	const struct passwd *user = getpwnam(*name ? name : "root");

	dir += *dir == '!'; /* the directory may be missing */
	return !strcmp(dir, "~") && user ? user->pw_dir : dir;
}

/* The package has created the ConfigurationDirectory=. */
static void add_places(struct translation *t)
{
	const char *workdir = unit_working_directory(t->unit), *dir;
	const bool is_removed = field_equals(t->unit, "RuntimeDirectoryPreserve", "no");
	json_t *unused;

	if (is_removed || field_equals(t->unit, "RuntimeDirectoryPreserve", "yes"))
		take(t, "RuntimeDirectoryPreserve");
	add_directories(t, "RuntimeDirectory", "/run/", is_removed ? "runtime-directory" : "directory");
	add_directories(t, "CacheDirectory", "/var/cache/", "directory");
	add_directories(t, "LogsDirectory", "/var/log/", "directory");
	if (t->terms->has_no_data)
		add_directories(t, "StateDirectory", "/var/lib/", "directory");
	json_object_foreach(t->terms->data, dir, unused) add_option(t, "data", "%s", dir);
	if (*workdir == '/' && take(t, "WorkingDirectory"))
		add_option(t, "workdir", "%s", workdir);
}

/* ---- Limits and attributes ---- */

static void lower_limits(json_t *unit, uint64_t limits[LIMITS])
{
	for (enum limit i = 0; i < LIMITS; i++) {
		json_t *value = json_object_get(unit, limit_names[i].property);

		if (value && (uint64_t)json_integer_value(value) < limits[i])
			limits[i] = (uint64_t)json_integer_value(value);
	}
}

/* The application cannot join the slice, because all applications are fenced together in ssi.slice. */
static void add_slice_limits(json_t *slices, uint64_t limits[LIMITS])
{
	json_t *slice;
	size_t i;

	json_array_foreach(slices, i, slice)
	{
		json_object_del(slice, limit_names[LIMIT_CPU_WEIGHT].property);
		lower_limits(slice, limits);
	}
}

static void add_limits(struct translation *t)
{
	uint64_t limits[LIMITS];

	for (enum limit i = 0; i < LIMITS; i++) {
		limits[i] = LIMIT_NONE;
		if (!take(t, limit_names[i].setting)) /* systemd's default for tasks depends on the node */
			json_object_del(t->unit, limit_names[i].property);
	}
	lower_limits(t->unit, limits);
	add_slice_limits(t->source->slices, limits);
	if (take(t, "Slice"))
		json_array_append_new(t->notes, json_sprintf("the limits of %s apply to this service alone",
							     field_text(t->unit, "Slice")));
	for (enum limit i = 0; i < LIMITS; i++) {
		if (limits[i] == LIMIT_NONE)
			continue;
		if (i == LIMIT_CPU_MAX)
			add_option(t, limit_names[i].option, "%g%%", (double)limits[i] / 1e4);
		else if (i <= LIMIT_SWAP_MAX)
			add_option(t, limit_names[i].option, "%lluK", (unsigned long long)limits[i] >> 10);
		else
			add_option(t, limit_names[i].option, "%llu", (unsigned long long)limits[i]);
	}
}

static void add_attributes(struct translation *t)
{
	for (int i = 0; i < RLIM_NLIMITS; i++) {
		char key[32], soft[40];

		snprintf(key, sizeof(key), "Limit%s", ulimit_names[i]);
		for (char *c = key + strlen("Limit"); *c; c++)
			*c = (char)toupper(*c);
		snprintf(soft, sizeof(soft), "%sSoft", key);
		if (take(t, key))
			add_option(t, "ulimit", "%s=%lld:%lld", ulimit_names[i], field_int(t->unit, soft),
				   field_int(t->unit, key));
	}
	if (take(t, "UMask"))
		add_option(t, "umask", "%03o", (int)field_int(t->unit, "UMask"));
	if (take(t, "Nice"))
		add_option(t, "nice", "%lld", field_int(t->unit, "Nice"));
	if (take(t, "OOMScoreAdjust"))
		add_option(t, "oom-score-adj", "%lld", field_int(t->unit, "OOMScoreAdjust"));
}

/* ---- Commands; each is [path, argv, flags, ...] ---- */

static bool has_flag(json_t *exec, const char *flag)
{
	json_auto_t *flags = json_pack("{sO}", "flags", json_array_get(exec, 2));

	return field_contains(flags, "flags", flag);
}

static bool runs_as_root(json_t *exec)
{
	return has_flag(exec, "privileged") || has_flag(exec, "no-setuid");
}

bool unit_command_leaves_sandbox(json_t *properties, json_t *exec)
{
	return has_flag(exec, "privileged") || field_true(properties, "PermissionsStartOnly");
}

static json_t *words_of(json_t *exec)
{
	json_t *words = json_copy(json_array_get(exec, 1));

	json_array_set(words, 0, json_array_get(exec, 0));
	return words;
}

/* The caller frees the text. */
static char *shell_command(json_t *exec)
{
	json_auto_t *words = words_of(exec);
	bool expand = !has_flag(exec, "no-env-expand"), splits = false;
	_free_ char *command = syntax_shell_command(words, expand);
	const char *word, *name;

	for (size_t i = 0; expand && (word = text_at(words, i)); i++) {
		name = syntax_split_variable(word);
		splits |= name && strcmp(name, "MAINPID");
	}
	return must_format("%s%s%s", splits ? "set -f; " : "", command,
			   has_flag(exec, "ignore-failure") ? " || :" : "");
}

static void add_commands(struct translation *t, const char *key, const char *option)
{
	char property[32];
	json_t *exec;
	size_t i;

	take(t, key);
	snprintf(property, sizeof(property), "%sEx", key);
	json_array_foreach(json_object_get(t->unit, property), i, exec)
	{
		_free_ char *command = shell_command(exec);
		bool as_root = runs_as_root(exec) || field_true(t->unit, "PermissionsStartOnly");

		add_option(t, option, "%.*s%s", as_root, &(char){INIT_AS_ROOT}, command);
	}
}

/* systemd expands the variables when it starts the probe, and turns "$$" into "$". */
json_t *unit_command_words(json_t *properties)
{
	json_t *exec = json_array_get(json_object_get(properties, "ExecStartEx"), 0), *words = words_of(exec);

	for (size_t i = 0; has_flag(exec, "no-env-expand") && text_at(words, i); i++) {
		_free_ char *copy = must(strdup(text_at(words, i))), *escaped = nullptr;

		for (char *rest = copy; rest;)
			join(&escaped, "$$", strsep(&rest, "$"), "");
		json_array_set_new(words, i, json_string(escaped));
	}
	return words;
}

static void add_main_command(struct translation *t, json_t *exec)
{
	const bool ignores = field_equals(t->unit, "Type", "forking") && has_flag(exec, "ignore-failure");
	json_auto_t *words = unit_command_words(t->unit);

	t->command = ignores ? json_pack("[s s s s]", "/bin/sh", "-c", "\"$$@\" || :", "sh") : json_array();
	json_array_extend(t->command, words);
}

static void add_timeout(struct translation *t, const char *property, const char *option)
{
	uint64_t ms = (uint64_t)field_int(t->unit, property) / 1000;

	if (!ms || ms / 1000 > TIMEOUT_MAX_S)
		add_option(t, option, "infinity");
	else if (ms % 1000)
		add_option(t, option, "%dms", ms < 100 ? 100 : (int)ms);
	else
		add_option(t, option, "%ds", (int)(ms / 1000));
}

static void add_signal(struct translation *t, const char *property, const char *option)
{
	int sig = (int)field_int(t->unit, property);

	if (sigabbrev_np(sig))
		add_option(t, option, "%s", sigabbrev_np(sig));
	else
		add_option(t, option, "%d", sig);
}

static void add_lifecycle(struct translation *t)
{
	const char *type = field_text(t->unit, "Type");

	TAKE(t, "Type", "ExecStart", "PIDFile", "NotifyAccess", "PermissionsStartOnly", "TimeoutSec",
	     "TimeoutStartSec", "TimeoutStopSec", "ReloadSignal");
	if (!strncmp(type, "notify", strlen("notify")) || !strcmp(type, "forking"))
		add_option(t, "type", "%s", type);
	if (*field_text(t->unit, "PIDFile"))
		add_option(t, "pid-file", "%s", field_text(t->unit, "PIDFile"));
	add_main_command(t, json_array_get(json_object_get(t->unit, "ExecStartEx"), 0));
	add_commands(t, "ExecStartPre", "pre");
	add_commands(t, "ExecStartPost", "post");
	add_commands(t, "ExecReload", "reload");
	add_commands(t, "ExecStop", "stop");
	add_commands(t, "ExecStopPost", "post-stop");
	if (field_equals(t->unit, "KillMode", "control-group")) {
		take(t, "KillMode");
		add_option(t, "kill-mode", "control-group");
	}
	if (!strcmp(type, "notify-reload"))
		add_signal(t, "ReloadSignal", "reload-signal");
	if (take(t, "KillSignal"))
		add_signal(t, "KillSignal", "stop-signal");
	add_timeout(t, "TimeoutStartUSec", "start-timeout");
	add_timeout(t, "TimeoutStopUSec", "stop-timeout");
}

/* ---- What remains ---- */

/* Omits the device policy that only PrivateDevices= implies. */
static json_t *filter_names(const struct unit_source *u)
{
	json_auto_t *filters = unit_filters(u);
	json_t *names = json_array(), *unused;
	const char *key;

	json_object_foreach(filters, key, unused)
	{
		if (!strncmp(key, "IP", strlen("IP")) ||
		    (json_object_get(u->keys, key) && unit_treatment(u, key) == TREAT_FILTER))
			json_array_append_new(names, json_string(key));
	}
	return names;
}

/* Sets the fields "sandbox", "filters", "omitted" and "refused". */
static void sort_the_rest(struct translation *t, json_t *unit)
{
	json_t *sandbox = json_array(), *omitted = json_array(), *refused = json_array(), *unused;
	const char *key;

	json_object_foreach(t->keys, key, unused)
	{
		const enum treatment treatment = unit_treatment(t->source, key);

		if (treatment == TREAT_SANDBOX || treatment == TREAT_SANDBOX_EQUIVALENT)
			json_array_append_new(sandbox, json_string(key));
		else if (treatment == TREAT_REFUSED || treatment == TREAT_SANDBOX_REFUSED)
			json_array_append_new(refused, json_string(key));
		else if (treatment == TREAT_OMITTED)
			json_array_append_new(omitted, json_string(key));
	}
	unit_refuse_slice_settings(t->source, refused);
	json_array_extend(omitted, refused);
	json_object_update_new(unit,
			       json_pack("{so so so so}", "sandbox", sandbox, "filters",
					 filter_names(t->source), "omitted", omitted, "refused", refused));
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Returns the sorted services of a setting such as After=, without those that systemd adds. */
static json_t *ordered_services(struct translation *t, const char *key)
{
	json_t *all = json_object_get(t->unit, key), *services = json_array();
	_free_ const char **names = must(calloc(json_array_size(all) + 1, sizeof(*names)));
	size_t n = 0;

	for (size_t i = 0; text_at(all, i); i++)
		if (fnmatch("!(systemd-*).service", text_at(all, i), FNM_EXTMATCH) == 0)
			names[n++] = text_at(all, i);
	qsort(names, n, sizeof(*names), compare_names);
	for (size_t i = 0; i < n; i++)
		json_array_append_new(services, json_string(names[i]));
	return services;
}

static void add_order(struct translation *t, json_t *unit)
{
	static const char *const keys[] = {"Requires", "Requisite", "BindsTo", "PartOf"};
	json_auto_t *required = json_array();

	TAKE(t, "After", "Before");
	json_object_update_new(unit,
			       json_pack("{sb so so}", "probe", true, "after", ordered_services(t, "After"),
					 "before", ordered_services(t, "Before")));
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		json_auto_t *services = ordered_services(t, keys[i]);

		json_array_extend(required, services);
	}
	json_object_set(unit, "requires", required);
}

static json_t *refusal(const char *error, const char *remedy)
{
	return json_pack("{ss ss}", "error", error, "remedy", remedy);
}

static json_t *refuse_command(json_t *unit)
{
	json_t *all = json_object_get(unit, "ExecStartEx"), *exec = json_array_get(all, 0);
	const char *path = text_at(exec, 0) ?: "", *first = text_at(json_array_get(exec, 1), 0) ?: "";

	if (field_equals(unit, "Type", "oneshot") || json_array_size(all) != 1)
		return refusal("the unit does not keep a program running",
			       "name the unit that does, such as postgresql@17-main");
	if (!strcmp(basename(path), "ssi-run"))
		return refusal("a drop-in already runs the unit under ssi-run",
			       "stop the unit, delete that drop-in, and run systemctl daemon-reload");
	if (strcmp(basename(path), basename(first)) ||
	    (runs_as_root(exec) && (*field_text(unit, "User") || *field_text(unit, "Group"))))
		return refusal("ExecStart= has the prefix @, or + or ! together with User=",
			       "add a drop-in without that prefix");
	return nullptr;
}

json_t *unit_refusal(const struct unit_source *u)
{
	json_t *unit = u->settings;
	const char *id = field_text(unit, "Id"), *trigger;

	if (field_equals(unit, "LoadState", "not-found"))
		return refusal("the unit is not installed", "install its package");
	if (!field_equals(unit, "LoadState", "loaded"))
		return refusal("the unit is masked or invalid",
			       "see systemctl status, and unmask or correct it");
	if (field_equals(unit, "Type", "dbus") ||
	    fnmatch("@(netd.*|netssi-*|systemd-*|dbus*)", id, FNM_EXTMATCH) == 0)
		return refusal("this system service must stay on its node",
			       "choose a service that can run on any node");
	for (size_t i = 0; (trigger = text_at(json_object_get(u->state, "TriggeredBy"), i)); i++)
		if (strstr(trigger, ".socket"))
			return refusal(
				"the unit uses socket activation",
				"disable and stop its .socket unit if the program can open its own sockets");
	if (field_true(unit, "DynamicUser"))
		return refusal("the unit has a dynamic user, which exists only on one node",
			       "create a user on all nodes, and add a drop-in with User= and DynamicUser=no");
	if (*field_text(unit, "RootDirectory") || *field_text(unit, "RootImage"))
		return refusal("the unit has its own root directory", "run the program with --image");
	return refuse_command(unit);
}

static json_t *state_directory(json_t *unit)
{
	const struct passwd *user = getpwnam(field_text(unit, "User"));
	const struct group *group = getgrnam(field_text(unit, "Group"));

	if (!json_array_size(json_object_get(unit, "StateDirectory")))
		return nullptr;
	return json_pack("{sI sI sI}", "uid",
			 user ? (json_int_t)user->pw_uid : atoll(field_text(unit, "User")), "gid",
			 (json_int_t)(group  ? group->gr_gid
				      : user ? user->pw_gid
					     : 0),
			 "mode", field_int(unit, "StateDirectoryMode"));
}

json_t *unit_translate(struct unit_source *u, const struct translation_terms *terms)
{
	json_auto_t *options = json_array(), *notes = json_array(), *keys = json_copy(u->keys);
	struct translation t = {u, u->settings, keys, terms, options, nullptr, notes};
	json_t *unit =
		json_pack("{ss sO s{}}", "name", field_text(u->state, "Id"), "options", options, "env");

	add_option(&t, "replaces", "%s", field_text(u->state, "Id"));
	add_user(&t);
	add_places(&t);
	add_limits(&t);
	add_attributes(&t);
	add_lifecycle(&t);
	json_object_set_new(unit, "command", t.command);
	add_order(&t, unit);
	sort_the_rest(&t, unit);
	return json_pack("{so sO so*}", "unit", unit, "notes", notes, "state",
			 terms->has_no_data ? nullptr : state_directory(u->settings));
}

json_t *unit_translate_again(struct unit_source *u, json_t *definition)
{
	json_t *stored = json_object_get(definition, "unit");
	json_auto_t *data = json_object(), *description = nullptr;
	const struct translation_terms terms = {
		.data = data,
		.has_no_data = option_value(definition, "no-data") && !option_value(definition, "data"),
	};

	each_option_use(use, stored)
		if (!strcmp(use.name, "data"))
			json_object_set(data, use.value, json_true());
	description = unit_translate(u, &terms);
	return json_incref(json_object_get(description, "unit"));
}
