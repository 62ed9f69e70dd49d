// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/util/text/unit_file.h"

#include <errno.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/text/text_file.h"
#include "userland/lib/util/text/trim.h"

#define FILE_MAX (16 << 20)

/* Returns the next line with its continuation lines and without comments, or NULL. The caller frees it. */
static char *next_joined_line(char **rest)
{
	size_t size = 0, len = 0;
	char *joined = nullptr;

	for (const char *text; (text = text_next_line(rest));) {
		const size_t part = strlen(text);
		const char first = text[strspn(text, " \t")];

		if (first == '#' || first == ';')
			continue;
		joined = grow(joined, &size, len, part + 1);
		memcpy(joined + len, text, part);
		joined[len += part] = '\0';
		if (!part || joined[len - 1] != '\\')
			break;
		joined[len - 1] = ' ';
	}
	return joined;
}

int unit_file_read(FILE *file, unit_setting_fn *fn, void *arg)
{
	_free_ char *text = text_read(file, FILE_MAX);
	char section[32] = "", *rest = text;

	if (!text)
		return -errno;
	for (char *line; (line = next_joined_line(&rest)); free(line)) {
		char *key = typed_trim(line), *value = strchr(key, '=');

		if (*key == '[') {
			snprintf(section, sizeof(section), "%.*s", (int)strcspn(key + 1, "]"), key + 1);
		} else if (value && value > key) {
			*value++ = '\0';
			fn(arg, section, typed_trim(key), typed_trim(value));
		}
	}
	return 0;
}
