// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/proto/options/option_values.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "userland/lib/proto/options/listen.h"
#include "userland/lib/proto/options/option_limits.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/text/units.h"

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
	"checkpoint_restore", nullptr,
};
/* clang-format on */

static bool read_number(const char *text, int base, long long min, long long max, long long *out)
{
	char *end;

	errno = 0;
	*out = strtoll(text, &end, base);
	return end != text && !*end && !errno && *out >= min && *out <= max;
}

static json_t *in_range(const struct run_option *s, long long n)
{
	return n >= s->min && n <= s->max ? json_integer(n) : nullptr;
}

json_t *value_as_number(const struct run_option *s, const char *text)
{
	long long n;

	return read_number(text, 10, s->min, s->max, &n) ? json_integer(n) : nullptr;
}

/* Unlike value_as_number(), this refuses a sign and leading spaces. */
json_t *value_as_digits(const struct run_option *s, const char *text)
{
	return *text >= '0' && *text <= '9' ? value_as_number(s, text) : nullptr;
}

json_t *value_as_mode(const struct run_option *s, const char *text)
{
	long long n;

	return read_number(text, 8, s->min, s->max, &n) ? json_integer(n) : nullptr;
}

json_t *value_as_size(const struct run_option *s, const char *text)
{
	return in_range(s, units_bytes(text));
}

json_t *value_as_duration(const struct run_option *s, const char *text)
{
	return in_range(s, units_ms(text, 1000));
}

json_t *value_as_cpus(const struct run_option *s, const char *text)
{
	char *end;
	double us = strtod(text, &end) * 1e6;

	if (!strcmp(end, "%"))
		us /= 100;
	else if (*end)
		return nullptr;
	return us > 0 && us <= (double)s->max ? in_range(s, (long long)(us + 0.5)) : nullptr;
}

json_t *value_as_signal(const struct run_option *s, const char *text)
{
	const char *name = strncasecmp(text, "SIG", 3) ? text : text + 3;

	for (int sig = 1; sig < SIGRTMIN; sig++)
		if (sigabbrev_np(sig) && !strcasecmp(name, sigabbrev_np(sig)))
			return json_integer(sig);
	return value_as_number(s, text);
}

json_t *value_as_text(const struct run_option *s, const char *text)
{
	return *text && strlen(text) <= (size_t)s->max ? json_string(text) : nullptr;
}

json_t *value_as_path(const struct run_option *s, const char *text)
{
	return *text == '/' && text[strlen(text) - 1] != '/' ? value_as_text(s, text) : nullptr;
}

/* `valid` lists the words, as in "a, b or c". Returns the word at this index, or NULL. */
static json_t *word_at(const struct run_option *s, long long index)
{
	_free_ char *copy = must(strdup(s->valid));

	for (char *rest = copy, *word; (word = strsep(&rest, ", "));)
		if (*word && strcmp(word, "or") && index-- == 0)
			return json_string(word);
	return nullptr;
}

/* Returns the index of the word, counted from `min`. */
json_t *value_as_choice(const struct run_option *s, const char *text)
{
	for (long long i = 0;; i++) {
		json_auto_t *word = word_at(s, i);

		if (!word)
			return nullptr;
		if (!strcmp(json_string_value(word), text))
			return json_integer(s->min + i);
	}
}

json_t *value_as_word(const struct run_option *s, const char *text)
{
	json_auto_t *index = value_as_choice(s, text);

	return index ? json_string(text) : nullptr;
}

json_t *value_as_loss(const struct run_option *s, const char *text)
{
	return kind_is_loss(kind_from_name(text)) ? json_string(text) : nullptr;
}

/* Control characters are allowed, for multi-line commands. */
json_t *value_as_utf8(const struct run_option *s, const char *text)
{
	return json_string(text);
}

/* The target checks the text. */
json_t *value_as_anything(const struct run_option *s, const char *text)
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

json_t *value_as_name(const struct run_option *s, const char *text)
{
	const char *why;

	return opts_name_ok(text, &why) ? json_string(text) : nullptr;
}

json_t *value_as_unit(const struct run_option *s, const char *text)
{
	const char *suffix = strrchr(text, '.');

	return suffix && suffix > text && !strcmp(suffix, ".service") && !strchr(text, '/')
		       ? value_as_text(s, text)
		       : nullptr;
}

json_t *value_as_listen(const struct run_option *s, const char *text)
{
	struct listen_list list;

	return listen_list_parse(text, &list) ? value_as_text(s, text) : nullptr;
}

json_t *value_as_per_node(const struct run_option *s, const char *text)
{
	return per_node_is_valid(text) ? value_as_text(s, text) : nullptr;
}

/* Returns 0 for vip, 1 for node, or an address. */
json_t *value_as_source(const struct run_option *s, const char *text)
{
	struct in6_addr addr;

	if (!strcmp(text, "vip") || !strcmp(text, "node"))
		return json_integer(!strcmp(text, "node"));
	return inet_pton(strchr(text, ':') ? AF_INET6 : AF_INET, text, &addr) == 1 ? json_string(text)
										   : nullptr;
}

/* Returns [path, mode]. */
json_t *value_as_directory(const struct run_option *s, const char *text)
{
	_free_ char *path = must(strndup(text, strcspn(text, ":")));
	const char *colon = strchr(text, ':');
	long long mode = 0755;

	if (!path || (colon && !read_number(colon + 1, 8, 0, 07777, &mode)))
		return nullptr;
	return json_pack("[o I]", value_as_path(s, path), (json_int_t)mode);
}

json_t *value_as_runtime_directory(const struct run_option *s, const char *text)
{
	return strncmp(text, "/run/", strlen("/run/")) || strstr(text, "/.") || strstr(text, "//") ||
			       !strncmp(text, "/run/netssi", strlen("/run/netssi"))
		       ? nullptr
		       : value_as_directory(s, text);
}

/* Returns [name, path]. */
json_t *value_as_volume(const struct run_option *s, const char *text)
{
	const size_t len = strcspn(text, ":/");
	_free_ char *path = text[len] == ':' ? must(strdup(text + len + 1)) : nullptr;

	if (!path || !len || len > OPTS_NAME_MAX || strchr(path, ':'))
		return nullptr;
	for (size_t end = strlen(path); end > 1 && path[end - 1] == '/';)
		path[--end] = '\0';
	return json_pack("[s% o]", text, len, value_as_path(s, path));
}

static bool read_ulimit(const char *text, long long *out)
{
	*out = -1;
	return !strcmp(text, UNLIMITED) || !strcmp(text, "unlimited") ||
	       read_number(text, 10, -1, LLONG_MAX, out);
}

/* Returns [resource, soft, hard]. */
json_t *value_as_ulimit(const struct run_option *s, const char *text)
{
	_free_ char *copy = must(strdup(text));
	char *rest = copy, *name = strsep(&rest, "="), *first = strsep(&rest, ":");
	long long soft, hard;

	if (!first || !read_ulimit(first, &soft) || !read_ulimit(rest ?: first, &hard) ||
	    (rlim_t)soft > (rlim_t)hard)
		return nullptr;
	for (int i = 0; i < RLIM_NLIMITS; i++)
		if (!strcasecmp(name, ulimit_names[i]))
			return json_pack("[i I I]", i, (json_int_t)soft, (json_int_t)hard);
	return nullptr;
}

/* Returns a bit mask. */
json_t *value_as_capabilities(const struct run_option *s, const char *text)
{
	_free_ char *copy = must(strdup(text));
	json_int_t mask = 0;

	for (char *rest = copy, *name; (name = strsep(&rest, ","));) {
		int i = 0;

		name += strncasecmp(name, "cap_", 4) ? 0 : 4;
		while (capability_names[i] && strcasecmp(name, capability_names[i]))
			i++;
		if (!capability_names[i])
			return nullptr;
		mask |= 1LL << i;
	}
	return json_integer(mask);
}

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
		return nullptr;
	if (option->parse == value_as_source)
		return json_string(number ? "node" : "vip");
	if (option->parse == value_as_choice)
		return word_at(option, number - option->min);
	return json_sprintf("%d%s", number, option->parse == value_as_duration ? "ms" : "");
}
