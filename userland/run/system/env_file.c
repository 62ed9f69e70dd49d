// SPDX-License-Identifier: GPL-2.0
/* No message shows the text of a line, because it may be a secret. */
#include "userland/run/system/env_file.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/text_file.h"
#include "userland/lib/util/text/trim.h"

#define FILE_MAX (4 << 20) /* more than execve() accepts by default */

static const char *why_invalid(const char *name)
{
	if (!strncmp(name, "export ", strlen("export ")))
		return "remove the word export";
	if (!*name || strpbrk(name, " \t"))
		return "write the name directly before the =";
	return typed_odd(name);
}

/* podman takes a value as it is, whereas Compose removes or replaces these parts. */
static const char *why_ambiguous(const char *value)
{
	if (*value == '"' || *value == '\'')
		return "quotes";
	if (strstr(value, " #"))
		return "a comment";
	if (*value && (isblank((unsigned char)*value) || isblank((unsigned char)value[strlen(value) - 1])))
		return "blanks around its value";
	for (const char *at = value; (at = strchr(at, '$')); at++)
		if (at[1] && (isalpha((unsigned char)at[1]) || strchr("_{$", at[1])))
			return "a $";
	return nullptr;
}

/* As with podman, a name without a value passes on the caller's variable. */
static int add_line(const char *path, int number, char *line, json_t *list)
{
	char *rest = line;
	const char *name = strsep(&rest, "="), *why, *value;
	_free_ char *variable = nullptr;

	why = why_invalid(rest ? name : typed_trim(line));
	if (why) {
		log_err("--env-file %s: line %d is not NAME=VALUE; %s", path, number, why);
		return -1;
	}
	value = rest ?: getenv(name);
	if (!value) {
		log_warn("--env-file %s: line %d is skipped, because it has no = and names no variable that "
			 "is set",
			 path, number);
		return 0;
	}
	if (rest && (why = why_ambiguous(rest))) {
		log_err("--env-file %s: line %d has %s, which Compose and podman read differently; write "
			"only the "
			"value itself, or only the name to pass on your own variable",
			path, number, why);
		return -1;
	}
	variable = must_format("%s=%s", name, value);
	return json_array_append_new(list, json_string_nocheck(variable));
}

int env_file_parse(const char *path, FILE *file, json_t *list)
{
	_free_ char *text = text_read(file, FILE_MAX);
	char *rest = text, *line;

	if (!text) {
		log_err("--env-file %s: %s", path, text_strerror(errno));
		return -1;
	}
	for (int number = 1; (line = text_next_line(&rest)); number++) {
		line += strspn(line, " \t");
		if (*line && *line != '#' && add_line(path, number, line, list) < 0)
			return -1;
	}
	return 0;
}

int env_file_read(const char *path, json_t *list)
{
	_fclose_ FILE *file = fopen(path, "re");

	return env_file_parse(path, file, list);
}
