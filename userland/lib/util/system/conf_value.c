// SPDX-License-Identifier: GPL-2.0
#include "conf_value.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/trim.h"

void conf_value(const char *key, char *out, size_t size)
{
	_fclose_ FILE *f = fopen("/etc/netssi/netd.conf", "re");
	char line[1024], *eq, *value;
	const char *why;

	while (f && fgets(line, sizeof(line), f)) {
		eq = strchr(line, '=');
		if (!eq)
			continue;
		*eq = '\0';
		value = strcasecmp(typed_trim(typed_start(line)), key) ? NULL : typed_value(eq + 1, &why);
		if (value)
			snprintf(out, size, "%s", value);
	}
}
