// SPDX-License-Identifier: GPL-2.0
#include "conf_value.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/text_file.h"
#include "userland/lib/util/text/trim.h"

void conf_value(const char *key, char *out, size_t size)
{
	_free_ char *text = text_read_path("/etc/netssi/netd.conf", CONF_FILE_MAX);
	char *rest = text, *line, *eq, *value;
	const char *why;

	while ((line = text_next_line(&rest))) {
		eq = strchr(line, '=');
		if (!eq)
			continue;
		*eq = '\0';
		value = strcasecmp(typed_trim(line), key) ? nullptr : typed_value(eq + 1, &why);
		if (value)
			snprintf(out, size, "%s", value);
	}
}
