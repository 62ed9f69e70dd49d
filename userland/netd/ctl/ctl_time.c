/* SPDX-License-Identifier: GPL-2.0 */
/* Formats the times in the results of control commands. */
#include <stdio.h>
#include <time.h>

#include "ctl.h"

json_t *ctl_time_to_json(uint64_t unix_ms)
{
	time_t t = unix_ms / 1000;
	char day[32], text[64];
	struct tm tm;

	if (!unix_ms || !gmtime_r(&t, &tm))
		return json_null();
	strftime(day, sizeof(day), "%Y-%m-%dT%H:%M:%S", &tm);
	snprintf(text, sizeof(text), "%s.%03uZ", day, (unsigned int)(unix_ms % 1000));
	return json_string(text);
}

void ctl_json_set_time_field(json_t *o, const char *key, uint64_t unix_ms)
{
	json_object_set_new(o, key, ctl_time_to_json(unix_ms));
}
