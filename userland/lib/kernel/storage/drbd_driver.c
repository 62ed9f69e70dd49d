// SPDX-License-Identifier: GPL-2.0
#include "drbd_driver.h"

#include <string.h>

#include "drbd_state.h"
#include "userland/lib/util/cleanup.h"

#define TESTED_LINE "version: 8.4.11 (api:1/proto:86-101)"

struct drbd_driver drbd_driver_parse(const char *text)
{
	struct drbd_driver d = {*text ? DRBD_DRIVER_UNTESTED : DRBD_DRIVER_NONE};
	const char *api;

	for (size_t i = 0; i < sizeof(d.line) - 1 && text[i] && text[i] != '\n'; i++)
		d.line[i] = text[i] < ' ' || text[i] > '~' ? '?' : text[i];
	if (*text == '\n')
		strcpy(d.line, "no version");
	api = strstr(d.line, "(api:");
	if (!strcmp(d.line, TESTED_LINE))
		d.kind = DRBD_DRIVER_TESTED;
	else if (api && strtol(api + strlen("(api:"), nullptr, 10) != 1)
		d.kind = DRBD_DRIVER_INCOMPATIBLE;
	return d;
}

struct drbd_driver drbd_driver_read(void)
{
	_fclose_ FILE *f = fopen(DRBD_PROC, "re");
	char line[DRBD_DRIVER_LINE_SIZE];

	return drbd_driver_parse(!f ? "" : fgets(line, sizeof(line), f) ?: "\n");
}

void drbd_driver_warning(const char *node, const char *line, char text[DRBD_DRIVER_WARNING_SIZE])
{
	snprintf(text, DRBD_DRIVER_WARNING_SIZE,
		 "%.63s has an untested DRBD driver, which volumes %s: %.127s", node,
		 drbd_driver_parse(line).kind == DRBD_DRIVER_INCOMPATIBLE ? "cannot use" : "use nevertheless",
		 line);
}
