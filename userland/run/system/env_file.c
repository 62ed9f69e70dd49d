// SPDX-License-Identifier: GPL-2.0
/* No message shows the text of a line, because it may be a secret. */
#include "userland/run/system/env_file.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/trim.h"

#define FILE_MAX (4 << 20) /* more than execve() accepts by default */

static char *put_utf8(char *out, uint32_t c)
{
	const int more = (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

	*out++ = (char)(more ? 0xff80 >> more | c >> 6 * more : c);
	for (int i = more - 1; i >= 0; i--)
		*out++ = (char)(0x80 | (c >> 6 * i & 0x3f));
	return out;
}

/* The byte-order mark at the start of `data` says which byte of a unit is the high one. */
static uint32_t utf16_unit(const unsigned char *data, size_t at)
{
	const bool high = data[0] == 0xff;

	return (uint32_t)data[at + high] << 8 | data[at + !high];
}

/* iconv() would load a module that the host may lack, or that does not match the bundle's glibc. */
static char *from_utf16(const unsigned char *data, size_t len)
{
	_free_ char *text = len % 2 ? NULL : calloc(2, len);
	char *out = text;

	for (size_t at = 2; text && at < len; at += 2) {
		uint32_t c = utf16_unit(data, at);

		if ((c & 0xfc00) == 0xd800 && at + 2 < len && (utf16_unit(data, at + 2) & 0xfc00) == 0xdc00) {
			at += 2;
			c = 0x10000 + ((c & 0x3ff) << 10 | (utf16_unit(data, at) & 0x3ff));
		} else if (!c || (c & 0xf800) == 0xd800) {
			return NULL;
		}
		out = put_utf8(out, c);
	}
	return take_ptr(text);
}

/* Returns a string, or NULL if the data is not text. */
static char *decode(const char *data, size_t len)
{
	if (len >= 2 && (!memcmp(data, "\xff\xfe", 2) || !memcmp(data, "\xfe\xff", 2)))
		return from_utf16((const unsigned char *)data, len);
	return memchr(data, 0, len) ? NULL : strndup(data, len);
}

/* Returns the line at *rest and advances *rest, which is NULL after the last line. */
static char *next_line(char **rest)
{
	char *line = *rest, *end = line + strcspn(line, "\r\n");

	*rest = !*end ? NULL : end + (end[0] == '\r' && end[1] == '\n' ? 2 : 1);
	*end = '\0';
	return line;
}

static const char *why_invalid(const char *name)
{
	if (!strncmp(name, "export ", strlen("export ")))
		return "remove the word export";
	if (!*name || strpbrk(name, " \t"))
		return "write the name directly before the =";
	return typed_odd(name);
}

/* As with podman, a name without a value passes on the caller's variable. */
static int add_line(const char *path, int number, char *line, json_t *list)
{
	char *rest = line;
	const char *name = strsep(&rest, "="), *why, *value;
	_free_ char *variable = NULL;

	why = why_invalid(rest ? name : typed_trim(line));
	if (why) {
		log_err("--env-file %s: line %d is not NAME=VALUE; %s", path, number, why);
		return -1;
	}
	value = rest ?: getenv(name);
	if (!value) {
		log_warn("--env-file %s: line %d is skipped, because it has no = and names no variable that "
			 "is "
			 "set",
			 path, number);
		return 0;
	}
	if (rest && (*rest == '"' || *rest == '\'') && strrchr(rest + 1, *rest) == rest + strlen(rest) - 1)
		log_warn("--env-file %s: the quotes in line %d are part of the value; remove them unless the "
			 "program expects them",
			 path, number);
	if (asprintf(&variable, "%s=%s", name, value) < 0)
		abort();
	return json_array_append_new(list, json_string_nocheck(variable));
}

int env_file_parse(const char *path, const char *data, size_t len, json_t *list)
{
	_free_ char *text = decode(data, len);
	char *rest = text;

	if (!text) {
		log_err("--env-file %s: the file is not text in a known encoding; save it as UTF-8", path);
		return -1;
	}
	for (int number = 1; rest; number++) {
		char *line = typed_start(next_line(&rest)); /* concatenated files have several marks */

		line += strspn(line, " \t");
		if (*line && *line != '#' && add_line(path, number, line, list) < 0)
			return -1;
	}
	return 0;
}

int env_file_read(const char *path, json_t *list)
{
	_free_ char *data = malloc(FILE_MAX + 1);
	FILE *f = data ? fopen(path, "re") : NULL;
	size_t len = f ? fread(data, 1, FILE_MAX + 1, f) : 0;
	int err = !f || ferror(f) ? errno : len > FILE_MAX ? EFBIG : 0;

	if (f)
		fclose(f);
	if (!err)
		return env_file_parse(path, data, len, list);
	log_err("--env-file %s: %s", path, strerror(err));
	return -1;
}
