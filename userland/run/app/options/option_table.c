// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/options/option_table.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "userland/lib/proto/options/listen.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/units.h"
#include "userland/run/app/options/opts_int.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/system/cgroup_limits.h"

#define UNLIMITED   "infinity"
#define COMMAND_MAX 4096
#define CPUS_MAX    65535
#define NAME_TEXT   "1 to 63 letters, digits, '.', '_' and '-', and do not start with '.' or '-'"

/* ---- Values ---- */

static bool read_number(const char *text, int base, long long min, long long max, long long *out)
{
	char *end;

	errno = 0;
	*out = strtoll(text, &end, base);
	return end != text && !*end && !errno && *out >= min && *out <= max;
}

static json_t *in_range(const struct run_option *s, long long n)
{
	return n >= s->min && n <= s->max ? json_integer(n) : NULL;
}

static json_t *parse_number(const struct run_option *s, const char *text)
{
	long long n;

	return read_number(text, 10, s->min, s->max, &n) ? json_integer(n) : NULL;
}

/* Unlike parse_number(), this refuses a sign and leading spaces. */
static json_t *parse_digits(const struct run_option *s, const char *text)
{
	return *text >= '0' && *text <= '9' ? parse_number(s, text) : NULL;
}

static json_t *parse_mode(const struct run_option *s, const char *text)
{
	long long n;

	return read_number(text, 8, s->min, s->max, &n) ? json_integer(n) : NULL;
}

static json_t *parse_size(const struct run_option *s, const char *text)
{
	return in_range(s, units_bytes(text));
}

static json_t *parse_duration(const struct run_option *s, const char *text)
{
	return in_range(s, units_ms(text, 1000));
}

static json_t *parse_cpus(const struct run_option *s, const char *text)
{
	char *end;
	double us = strtod(text, &end) * 1e6;

	if (!strcmp(end, "%"))
		us /= 100;
	else if (*end)
		return NULL;
	return us > 0 && us <= (double)s->max ? in_range(s, (long long)(us + 0.5)) : NULL;
}

static json_t *parse_signal(const struct run_option *s, const char *text)
{
	const char *name = strncasecmp(text, "SIG", 3) ? text : text + 3;

	for (int sig = 1; sig < SIGRTMIN; sig++)
		if (sigabbrev_np(sig) && !strcasecmp(name, sigabbrev_np(sig)))
			return json_integer(sig);
	return parse_number(s, text);
}

static json_t *parse_text(const struct run_option *s, const char *text)
{
	return *text && strlen(text) <= (size_t)s->max ? json_string(text) : NULL;
}

static json_t *parse_path(const struct run_option *s, const char *text)
{
	return *text == '/' && text[strlen(text) - 1] != '/' ? parse_text(s, text) : NULL;
}

/* `valid` lists the words, as in "a, b or c". Returns the word at this index, or NULL. */
static json_t *word_at(const struct run_option *s, long long index)
{
	_free_ char *copy = strdup(s->valid);

	for (char *rest = copy, *word; (word = strsep(&rest, ", "));)
		if (*word && strcmp(word, "or") && index-- == 0)
			return json_string(word);
	return NULL;
}

/* Returns the index of the word, counted from `min`. */
static json_t *parse_choice(const struct run_option *s, const char *text)
{
	for (long long i = 0;; i++) {
		json_auto_t *word = word_at(s, i);

		if (!word)
			return NULL;
		if (!strcmp(json_string_value(word), text))
			return json_integer(s->min + i);
	}
}

static json_t *parse_word(const struct run_option *s, const char *text)
{
	json_auto_t *index = parse_choice(s, text);

	return index ? json_string(text) : NULL;
}

/* Control characters are allowed, for multi-line commands. */
static json_t *parse_utf8(const struct run_option *s, const char *text)
{
	return json_string(text);
}

/* The target checks the text. */
static json_t *parse_anything(const struct run_option *s, const char *text)
{
	return json_null();
}

bool opts_name_ok(const char *name, const char **why)
{
	static const char set[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
	size_t len = strlen(name);

	*why = "use " NAME_TEXT;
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

static json_t *parse_name(const struct run_option *s, const char *text)
{
	const char *why;

	return opts_name_ok(text, &why) ? json_string(text) : NULL;
}

static json_t *parse_unit(const struct run_option *s, const char *text)
{
	const char *suffix = strrchr(text, '.');

	return suffix && suffix > text && !strcmp(suffix, ".service") && !strchr(text, '/')
		       ? parse_text(s, text)
		       : NULL;
}

static json_t *parse_listen(const struct run_option *s, const char *text)
{
	struct listen_list list;

	return listen_list_parse(text, &list) ? parse_text(s, text) : NULL;
}

/* Returns [path, mode]. */
static json_t *parse_directory(const struct run_option *s, const char *text)
{
	_free_ char *path = strndup(text, strcspn(text, ":"));
	const char *colon = strchr(text, ':');
	long long mode = 0755;

	if (!path || (colon && !read_number(colon + 1, 8, 0, 07777, &mode)))
		return NULL;
	return json_pack("[o I]", parse_path(s, path), (json_int_t)mode);
}

static json_t *parse_runtime_directory(const struct run_option *s, const char *text)
{
	return strncmp(text, "/run/", strlen("/run/")) || strstr(text, "/.") || strstr(text, "//") ||
			       !strncmp(text, "/run/netssi", strlen("/run/netssi"))
		       ? NULL
		       : parse_directory(s, text);
}

/* Returns [name, path]. */
static json_t *parse_volume(const struct run_option *s, const char *text)
{
	const size_t len = strcspn(text, ":/");
	_free_ char *path = text[len] == ':' ? must(strdup(text + len + 1)) : NULL;

	if (!path || !len || len > OPTS_NAME_MAX || strchr(path, ':'))
		return NULL;
	for (size_t end = strlen(path); end > 1 && path[end - 1] == '/';)
		path[--end] = '\0';
	return json_pack("[s% o]", text, len, parse_path(s, path));
}

static bool read_ulimit(const char *text, long long *out)
{
	*out = -1;
	return !strcmp(text, UNLIMITED) || !strcmp(text, "unlimited") ||
	       read_number(text, 10, -1, LLONG_MAX, out);
}

/* Returns [resource, soft, hard]. */
static json_t *parse_ulimit(const struct run_option *s, const char *text)
{
	_free_ char *copy = strdup(text);
	char *rest = copy, *name = strsep(&rest, "="), *first = strsep(&rest, ":");
	long long soft, hard;

	if (!first || !read_ulimit(first, &soft) || !read_ulimit(rest ?: first, &hard) ||
	    (rlim_t)soft > (rlim_t)hard)
		return NULL;
	for (int i = 0; i < RLIM_NLIMITS; i++)
		if (!strcasecmp(name, ulimit_names[i]))
			return json_pack("[i I I]", i, (json_int_t)soft, (json_int_t)hard);
	return NULL;
}

/* Returns a bit mask. */
static json_t *parse_capabilities(const struct run_option *s, const char *text)
{
	_free_ char *copy = strdup(text);
	json_int_t mask = 0;

	for (char *rest = copy, *name; (name = strsep(&rest, ","));) {
		int i = 0;

		name += strncasecmp(name, "cap_", 4) ? 0 : 4;
		while (capability_names[i] && strcasecmp(name, capability_names[i]))
			i++;
		if (!capability_names[i])
			return NULL;
		mask |= 1LL << i;
	}
	return json_integer(mask);
}

/* ---- Options ---- */

#define MEMORY                                                                                              \
	parse_size, "a size of at least 1M with its unit, such as 512M or 1.5GiB", OPTION_MAY_BE_UNLIMITED, \
		1 << 20, LLONG_MAX
#define DURATION                                                                                             \
	parse_duration, "a duration from 100ms to 20d, such as 90s, or " UNLIMITED, OPTION_MAY_BE_UNLIMITED, \
		100, 20 * 86400000
#define SIGNAL	     parse_signal, "a signal that `kill -l` lists", 0, 1, 64
#define COMMAND_TEXT "a shell command of 1 to 4096 bytes in UTF-8"
#define COMMAND	     parse_text, COMMAND_TEXT, OPTION_REPEATS, 0, COMMAND_MAX
#define UTF8	     parse_utf8, "valid UTF-8", OPTION_RESTARTS
#define HEALTH_TIME                                                                                   \
	parse_duration, "a duration from 100ms to 24h, such as 1.5s", OPTION_RESTARTS, HEALTH_MS_MIN, \
		HEALTH_MS_MAX
#define FIELD(kind, member)  .target = TO_##kind, .field = offsetof(struct run_opts, member)
#define SWITCH(member, flag) .flags = OPTION_RESTARTS, FIELD(SWITCH, member), .hello_key = flag

const struct run_option run_options[RUN_OPTIONS_MAX] = {
	{"name", parse_anything, FIELD(TEXT, given_name)},
	{"user", parse_anything, FIELD(TEXT, user)},
	{"data", parse_anything, .flags = OPTION_RESTARTS, .target = TO_DATA},
	{"home", parse_name, NAME_TEXT, OPTION_RESTARTS, FIELD(NAME, localhost)},
	{"hostname", parse_name, NAME_TEXT, OPTION_RESTARTS, FIELD(NAME, hostname), .hello_key = "hostname"},
	{"detach", SWITCH(detach, "detached")},
	{"standby", SWITCH(standby, "standby")},
	{"ipc", parse_choice, "own or host", SWITCH(ipc_host, "ipc-host")},
	{"source", parse_choice, "vip or node", SWITCH(source_node, "source-node")},
	{"calls", parse_choice, "movable or all", SWITCH(calls_all, "calls-all")},
	{"affinity", parse_choice, "connection or client", SWITCH(by_client, "by-client")},
	{"share", SWITCH(share, NULL)},
	{"weight", parse_digits, "0 to 1000", OPTION_RESTARTS, 0, OPTS_WEIGHT_MAX, FIELD(NUMBER, weight),
	 .hello_key = "weight"},
	{"local-tcp", parse_choice, "plain, auto or spin", OPTION_RESTARTS, LOCAL_TCP_PLAIN, LOCAL_TCP_SPIN,
	 FIELD(NUMBER, local_tcp)},
	{"health", UTF8, .target = TO_HEALTH},
	{"health-interval", HEALTH_TIME, FIELD(NUMBER, health.interval_ms)},
	{"health-timeout", HEALTH_TIME, FIELD(NUMBER, health.timeout_ms)},
	{"health-failures", parse_digits, "1 to 1000", OPTION_RESTARTS, 1, HEALTH_FAILURES_MAX,
	 FIELD(NUMBER, health.failures)},
	{"help", .target = TO_HELP},
	{"version", .target = TO_VERSION},

	/* Only netssi's own programs use these. */
	{"keeper", FIELD(SWITCH, supervisor)},
	{"queued", FIELD(SWITCH, queued)},
	{"again", parse_anything, .target = TO_AGAIN},
	{"again-with", parse_anything, .target = TO_AGAIN_WITH},

	{"node", parse_name, "auto, or a name from `netctl nodes`", FIELD(NAME, node)},
	{"nodes", UTF8, .target = TO_RULES},
	{"apart", UTF8, .target = TO_RULES},
	{"move", UTF8, .target = TO_RULES},
	{"checkpoint", UTF8, .target = TO_RULES},
	{"job", .target = TO_RULES},
	{"cpus", parse_digits, "a whole number from 1 to 65535", 0, 1, CPUS_MAX, TO_RULES},
	{"memory", parse_size, "a size with its unit, such as 512M, 1.5GiB or 2GB", 0, 0, LLONG_MAX,
	 TO_RULES},

	{"image", parse_anything, .target = TO_IMAGE},
	{"mount", parse_anything, .target = TO_IMAGE},
	{"env", parse_anything, .target = TO_IMAGE},
	{"env-file", parse_anything, .target = TO_IMAGE},
	{"entrypoint", parse_anything, .target = TO_IMAGE},
	{"workdir", parse_anything, .target = TO_IMAGE},
	{"pull", parse_anything, .target = TO_IMAGE},
	{"init", .target = TO_IMAGE},
	{"health-from-image", .target = TO_IMAGE},

	/* The settings. */
	{"listen", parse_listen,
	 "the option once, with localhost or up to 16 VIPs without a port or prefix, separated by commas",
	 OPTION_ONCE | OPTION_RESTARTS, 0, COMMAND_MAX},
	{"memory-max", MEMORY},
	{"memory-high", MEMORY},
	{"swap-max", parse_size, "0, or a size with its unit, such as 512M", OPTION_MAY_BE_UNLIMITED, 0,
	 LLONG_MAX},
	{"cpu-max", parse_cpus, "a number of CPUs from 0.01, such as 1.5 or 150%", OPTION_MAY_BE_UNLIMITED,
	 10000, CPUS_MAX * 1000000LL},
	{"cpu-weight", parse_number, "1 to 10000", 0, 1, 10000},
	{"tasks-max", parse_number, "8 to 4194304", OPTION_MAY_BE_UNLIMITED, 8, LIMIT_TASKS_HIGHEST},
	{"groups", parse_text, "group names or numbers, separated by commas", OPTION_NOT_IN_IMAGE, 0,
	 COMMAND_MAX},
	{"capabilities", parse_capabilities, "names from capabilities(7), separated by commas",
	 OPTION_NOT_IN_IMAGE},
	{"no-new-privileges"},
	{"ulimit", parse_ulimit, "NAME=SOFT[:HARD] with a name from prlimit(1), such as nofile=1024:65536",
	 OPTION_REPEATS},
	{"umask", parse_mode, "an octal mode, such as 027", OPTION_NOT_IN_IMAGE, 0, 0777},
	{"nice", parse_number, "-20 to 19", 0, -20, 19},
	{"oom-score-adj", parse_number, "-1000 to 1000", 0, -1000, 1000},
	{"directory", parse_directory,
	 "an absolute path, optionally with an octal mode, such as /run/app:750",
	 OPTION_REPEATS | OPTION_NOT_IN_IMAGE, 0, PATH_MAX - 1},
	{"runtime-directory", parse_runtime_directory,
	 "a path below /run, optionally with an octal mode, such as /run/app:750",
	 OPTION_REPEATS | OPTION_NOT_IN_IMAGE, 0, PATH_MAX - 1},
	{"exclusive", parse_path, "the absolute path of a directory, without a final slash", OPTION_REPEATS,
	 0, PATH_MAX - 1},
	{"volume", parse_volume,
	 "NAME:DIR once, with a name from `netctl volumes` and an absolute path; for a directory of the "
	 "node, use --data or --mount",
	 OPTION_ONCE, 0, PATH_MAX - 1},
	{"type", parse_word, "simple, notify, notify-reload or forking"},
	{"pid-file", parse_path, "the absolute path of a file", 0, 0, PATH_MAX - 1},
	{"pre", COMMAND},
	{"post", COMMAND},
	{"reload", COMMAND},
	{"stop", COMMAND},
	{"post-stop", parse_text, COMMAND_TEXT, OPTION_REPEATS | OPTION_NOT_IN_IMAGE, 0, COMMAND_MAX},
	{"kill-mode", parse_word, "mixed or control-group", OPTION_NOT_IN_IMAGE},
	{"reload-signal", SIGNAL},
	{"stop-signal", SIGNAL},
	{"start-timeout", DURATION},
	{"stop-timeout", DURATION},
	{"shadow", parse_duration,
	 "a duration from 100ms to 24h, such as 10s; `--unset shadow` removes a service's shadow", 0, 100,
	 86400000},
	{"shadow-max-age", DURATION},
	{"replaces", parse_unit, "the full name of a service unit, such as nginx.service", 0, 0,
	 NAME_MAX - 2},
	{0},
};

json_t *option_parse_value(const struct run_option *option, const char *text)
{
	if (!option->parse)
		return json_true();
	if (option->flags & OPTION_MAY_BE_UNLIMITED && !strcmp(text, UNLIMITED))
		return json_integer(-1);
	return option->parse(option, text);
}

json_t *option_format_number(const struct run_option *option, int number)
{
	if (number < option->min)
		return NULL;
	if (option->parse == parse_choice)
		return word_at(option, number - option->min);
	return json_sprintf("%d%s", number, option->parse == parse_duration ? "ms" : "");
}
