// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/options/settings.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/units.h"
#include "userland/run/base/cgroup_limits.h"
#include "userland/run/app/options/opts.h"

#define UNLIMITED   "infinity"
#define COMMAND_MAX 4096
#define CPUS_MAX    65535

const char *const ulimit_names[RLIM_NLIMITS] = {
	[RLIMIT_CPU] = "cpu",		[RLIMIT_FSIZE] = "fsize",
	[RLIMIT_DATA] = "data",		[RLIMIT_STACK] = "stack",
	[RLIMIT_CORE] = "core",		[RLIMIT_RSS] = "rss",
	[RLIMIT_NPROC] = "nproc",	[RLIMIT_NOFILE] = "nofile",
	[RLIMIT_MEMLOCK] = "memlock",	[RLIMIT_AS] = "as",
	[RLIMIT_LOCKS] = "locks",	[RLIMIT_SIGPENDING] = "sigpending",
	[RLIMIT_MSGQUEUE] = "msgqueue", [RLIMIT_NICE] = "nice",
	[RLIMIT_RTPRIO] = "rtprio",	[RLIMIT_RTTIME] = "rttime",
};

/* clang-format off */
const char *const capability_names[] = {
	"chown", "dac_override", "dac_read_search", "fowner", "fsetid", "kill", "setgid", "setuid", "setpcap",
	"linux_immutable", "net_bind_service", "net_broadcast", "net_admin", "net_raw", "ipc_lock", "ipc_owner",
	"sys_module", "sys_rawio", "sys_chroot", "sys_ptrace", "sys_pacct", "sys_admin", "sys_boot", "sys_nice",
	"sys_resource", "sys_time", "sys_tty_config", "mknod", "lease", "audit_write", "audit_control", "setfcap",
	"mac_override", "mac_admin", "syslog", "wake_alarm", "block_suspend", "audit_read", "perfmon", "bpf",
	"checkpoint_restore", NULL,
};
/* clang-format on */

enum { REPEATS = 1, NOT_IN_IMAGE = 2, MAY_BE_UNLIMITED = 4, ONCE = 8 };

struct setting {
	const char *name;
	/* Returns NULL for an invalid value. An option without a value has no parser. */
	json_t *(*parse)(const struct setting *s, const char *text);
	const char *valid;
	int flags;
	long long min, max;
};

/* ---- Values ---- */

static bool read_number(const char *text, int base, long long min, long long max, long long *out)
{
	char *end;

	errno = 0;
	*out = strtoll(text, &end, base);
	return end != text && !*end && !errno && *out >= min && *out <= max;
}

static json_t *in_range(const struct setting *s, long long n)
{
	return n >= s->min && n <= s->max ? json_integer(n) : NULL;
}

static json_t *parse_number(const struct setting *s, const char *text)
{
	long long n;

	return read_number(text, 10, s->min, s->max, &n) ? json_integer(n) : NULL;
}

static json_t *parse_mode(const struct setting *s, const char *text)
{
	long long n;

	return read_number(text, 8, s->min, s->max, &n) ? json_integer(n) : NULL;
}

static json_t *parse_size(const struct setting *s, const char *text)
{
	return in_range(s, units_bytes(text));
}

static json_t *parse_duration(const struct setting *s, const char *text)
{
	return in_range(s, units_ms(text, 1000));
}

static json_t *parse_cpus(const struct setting *s, const char *text)
{
	char *end;
	double us = strtod(text, &end) * 1e6;

	if (!strcmp(end, "%"))
		us /= 100;
	else if (*end)
		return NULL;
	return us > 0 && us <= (double)s->max ? in_range(s, (long long)(us + 0.5)) : NULL;
}

static json_t *parse_signal(const struct setting *s, const char *text)
{
	const char *name = strncasecmp(text, "SIG", 3) ? text : text + 3;

	for (int sig = 1; sig < SIGRTMIN; sig++)
		if (sigabbrev_np(sig) && !strcasecmp(name, sigabbrev_np(sig)))
			return json_integer(sig);
	return parse_number(s, text);
}

static json_t *parse_text(const struct setting *s, const char *text)
{
	return *text && strlen(text) <= (size_t)s->max ? json_string(text) : NULL;
}

static json_t *parse_path(const struct setting *s, const char *text)
{
	return *text == '/' && text[strlen(text) - 1] != '/' ? parse_text(s, text) : NULL;
}

/* `valid` lists the words, as in "a, b or c". */
static json_t *parse_word(const struct setting *s, const char *text)
{
	_free_ char *copy = strdup(s->valid);

	for (char *rest = copy, *word; *text && (word = strsep(&rest, ", "));)
		if (!strcmp(word, text) && strcmp(word, "or"))
			return json_string(text);
	return NULL;
}

static json_t *parse_unit(const struct setting *s, const char *text)
{
	const char *suffix = strrchr(text, '.');

	return suffix && suffix > text && !strcmp(suffix, ".service") && !strchr(text, '/')
		       ? parse_text(s, text)
		       : NULL;
}

/* Returns [path, mode]. */
static json_t *parse_directory(const struct setting *s, const char *text)
{
	_free_ char *path = strndup(text, strcspn(text, ":"));
	const char *colon = strchr(text, ':');
	long long mode = 0755;

	if (!path || (colon && !read_number(colon + 1, 8, 0, 07777, &mode)))
		return NULL;
	return json_pack("[o I]", parse_path(s, path), (json_int_t)mode);
}

static json_t *parse_runtime_directory(const struct setting *s, const char *text)
{
	return strncmp(text, "/run/", strlen("/run/")) || strstr(text, "/.") || strstr(text, "//") ||
			       !strncmp(text, "/run/netssi", strlen("/run/netssi"))
		       ? NULL
		       : parse_directory(s, text);
}

/* Returns [name, path]. */
static json_t *parse_volume(const struct setting *s, const char *text)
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
static json_t *parse_ulimit(const struct setting *s, const char *text)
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
static json_t *parse_capabilities(const struct setting *s, const char *text)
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

#define MEMORY                                                                                       \
	parse_size, "a size of at least 1M with its unit, such as 512M or 1.5GiB", MAY_BE_UNLIMITED, \
		1 << 20, LLONG_MAX
#define DURATION                                                                                           \
	parse_duration, "a duration from 100ms to 20d, such as 90s, or " UNLIMITED, MAY_BE_UNLIMITED, 100, \
		20 * 86400000
#define SIGNAL	     parse_signal, "a signal that `kill -l` lists", 0, 1, 64
#define COMMAND_TEXT "a shell command of 1 to 4096 bytes in UTF-8"
#define COMMAND	     parse_text, COMMAND_TEXT, REPEATS, 0, COMMAND_MAX

static const struct setting settings_table[] = {
	{"memory-max", MEMORY},
	{"memory-high", MEMORY},
	{"swap-max", parse_size, "0, or a size with its unit, such as 512M", MAY_BE_UNLIMITED, 0, LLONG_MAX},
	{"cpu-max", parse_cpus, "a number of CPUs from 0.01, such as 1.5 or 150%", MAY_BE_UNLIMITED, 10000,
	 CPUS_MAX * 1000000LL},
	{"cpu-weight", parse_number, "1 to 10000", 0, 1, 10000},
	{"tasks-max", parse_number, "8 to 4194304", MAY_BE_UNLIMITED, 8, LIMIT_TASKS_HIGHEST},
	{"groups", parse_text, "group names or numbers, separated by commas", NOT_IN_IMAGE, 0, COMMAND_MAX},
	{"capabilities", parse_capabilities, "names from capabilities(7), separated by commas", NOT_IN_IMAGE},
	{"no-new-privileges"},
	{"ulimit", parse_ulimit, "NAME=SOFT[:HARD] with a name from prlimit(1), such as nofile=1024:65536",
	 REPEATS},
	{"umask", parse_mode, "an octal mode, such as 027", NOT_IN_IMAGE, 0, 0777},
	{"nice", parse_number, "-20 to 19", 0, -20, 19},
	{"oom-score-adj", parse_number, "-1000 to 1000", 0, -1000, 1000},
	{"directory", parse_directory,
	 "an absolute path, optionally with an octal mode, such as /run/app:750", REPEATS | NOT_IN_IMAGE, 0,
	 PATH_MAX - 1},
	{"runtime-directory", parse_runtime_directory,
	 "a path below /run, optionally with an octal mode, such as /run/app:750", REPEATS | NOT_IN_IMAGE, 0,
	 PATH_MAX - 1},
	{"exclusive", parse_path, "the absolute path of a directory, without a final slash", REPEATS, 0,
	 PATH_MAX - 1},
	{"volume", parse_volume,
	 "NAME:DIR once, with a name from `netctl volumes` and an absolute path; for a directory of the "
	 "node, use --data or --mount",
	 ONCE, 0, PATH_MAX - 1},
	{"type", parse_word, "simple, notify, notify-reload or forking"},
	{"pid-file", parse_path, "the absolute path of a file", 0, 0, PATH_MAX - 1},
	{"pre", COMMAND},
	{"post", COMMAND},
	{"reload", COMMAND},
	{"stop", COMMAND},
	{"post-stop", parse_text, COMMAND_TEXT, REPEATS | NOT_IN_IMAGE, 0, COMMAND_MAX},
	{"kill-mode", parse_word, "mixed or control-group", NOT_IN_IMAGE},
	{"reload-signal", SIGNAL},
	{"stop-signal", SIGNAL},
	{"start-timeout", DURATION},
	{"stop-timeout", DURATION},
	{"replaces", parse_unit, "the full name of a service unit, such as nginx.service", 0, 0,
	 NAME_MAX - 2},
	{0},
};

const char *setting_name(size_t index, bool *has_value)
{
	*has_value = settings_table[index].parse;
	return settings_table[index].name;
}

const char *setting_parse(json_t *settings, const char *name, const char *value)
{
	const struct setting *s = settings_table;
	json_t *parsed;

	while (strcmp(s->name, name))
		s++;
	if (s->flags & ONCE && json_object_get(settings, name))
		return s->valid;
	if (!s->parse)
		parsed = json_true();
	else
		parsed = s->flags & MAY_BE_UNLIMITED && !strcmp(value, UNLIMITED) ? json_integer(-1)
										  : s->parse(s, value);
	if (!parsed)
		return s->valid;
	if (!(s->flags & REPEATS))
		json_object_set_new(settings, name, parsed);
	else if (json_object_get(settings, name))
		json_array_append_new(json_object_get(settings, name), parsed);
	else
		json_object_set_new(settings, name, json_pack("[o]", parsed));
	return NULL;
}

const char *settings_conflict(json_t *settings, bool image)
{
	bool forking = field_equals(settings, "type", "forking");
	static char text[96];

	if (!forking && json_object_get(settings, "pid-file") && !json_object_get(settings, "replaces"))
		return "--pid-file requires --type forking";
	if (forking && image)
		return "--type forking cannot be combined with --image; run the program in the foreground";
	for (const struct setting *s = settings_table; image && s->name; s++) {
		if (s->flags & NOT_IN_IMAGE && json_object_get(settings, s->name)) {
			snprintf(text, sizeof(text), "--%s cannot be combined with --image; omit it",
				 s->name);
			return text;
		}
	}
	return NULL;
}
