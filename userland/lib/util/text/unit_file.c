// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/util/text/unit_file.h"

#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define BLANKS		" \t\r\n"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

static char *trim_blanks(char *text)
{
	text += strspn(text, BLANKS);
	for (size_t len = strlen(text); len && strchr(BLANKS, text[len - 1]);)
		text[--len] = '\0';
	return text;
}

/* Returns the next line with its continuation lines and without comments, or NULL. The caller frees it. */
static char *read_joined_line(FILE *file)
{
	_free_ char *line = NULL;
	size_t line_size = 0, size = 0, len = 0;
	char *joined = NULL;

	while (getline(&line, &line_size, file) > 0) {
		const char *text = line + (strncmp(line, BYTE_ORDER_MARK, 3) ? 0 : 3);
		const size_t part = strcspn(text, "\r\n");
		const char first = text[strspn(text, BLANKS)];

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

void unit_file_read(FILE *file, unit_setting_fn *fn, void *arg)
{
	char section[32] = "";

	for (char *line; (line = read_joined_line(file)); free(line)) {
		char *key = trim_blanks(line), *value = strchr(key, '=');

		if (*key == '[') {
			snprintf(section, sizeof(section), "%.*s", (int)strcspn(key + 1, "]"), key + 1);
		} else if (value && value > key) {
			*value++ = '\0';
			fn(arg, section, trim_blanks(key), trim_blanks(value));
		}
	}
}
