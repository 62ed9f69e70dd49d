// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/proto/options/live_options.h"

#include <stdio.h>
#include <string.h>

bool option_is_live(const char *name)
{
	static const char *const live[] = {
		"nodes",	  "apart",	     "move",	       "checkpoint",	  "weight",
		"health",	  "health-interval", "health-timeout", "health-failures", "health-from-image",
		"no-healthcheck", "start-timeout",   "stop-timeout",   "memory-max",	  "memory-high",
		"swap-max",	  "cpu-max",	     "cpu-weight",     "tasks-max",	  "shadow",
		"shadow-max-age"};

	for (size_t i = 0; i < sizeof(live) / sizeof(*live); i++)
		if (!strcmp(name, live[i]))
			return true;
	return false;
}

/* Returns {NAME: [VALUE]}. */
static json_t *fixed_options(json_t *definition)
{
	json_t *options = json_object(), *word;
	char name[64] = "";
	size_t i;

	json_array_foreach(json_object_get(definition, "options"), i, word)
	{
		const char *value = json_string_value(word) ?: "";

		if (!strncmp(value, "--", 2)) {
			snprintf(name, sizeof(name), "%.*s", (int)strcspn(value + 2, "="), value + 2);
			value = strchr(value, '=') ? strchr(value, '=') + 1 : NULL;
		}
		if (option_is_live(name))
			continue;
		if (!json_object_get(options, name))
			json_object_set_new(options, name, json_array());
		if (value)
			json_array_append_new(json_object_get(options, name), json_string(value));
	}
	return options;
}

bool fixed_options_match(json_t *a, json_t *b)
{
	json_auto_t *of_a = fixed_options(a), *of_b = fixed_options(b);

	return json_equal(of_a, of_b);
}
