// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/healthcheck.h"

#include <string.h>
#include <sys/param.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define NS_PER_MS	 1000000
#define DEFAULT_MS	 30000 /* Docker's defaults */
#define DEFAULT_FAILURES 3
#define SHORTEST_MS	 100
#define LONGEST_MS	 (24 * 3600 * 1000)
#define MOST_FAILURES	 1000

static json_t *shell_words(json_t *shell)
{
	return json_array_size(shell) ? json_copy(shell) : json_pack("[ss]", "/bin/sh", "-c");
}

/* "Test" is ["CMD", WORD...], ["CMD-SHELL", LINE] or ["NONE"]. */
static char *command_of(json_t *test, json_t *shell)
{
	const char *form = json_string_value(json_array_get(test, 0)) ?: "";
	json_t *words = !strcmp(form, "CMD-SHELL") ? shell_words(shell)
			: !strcmp(form, "CMD")	   ? json_array()
						   : nullptr;
	char *text;

	for (size_t i = 1; i < json_array_size(test); i++)
		json_array_append(words, json_array_get(test, i));
	text = words && json_array_size(test) > 1 ? json_dumps(words, JSON_COMPACT) : nullptr;
	json_decref(words);
	return text;
}

static int ms_of(json_t *given, const char *key)
{
	json_int_t ns = field_int(given, key);

	return ns <= 0 ? DEFAULT_MS : (int)MAX(SHORTEST_MS, MIN(ns / NS_PER_MS, LONGEST_MS));
}

json_t *image_healthcheck(json_t *given, json_t *shell)
{
	_free_ char *what = command_of(json_object_get(given, "Test"), shell);
	json_int_t failures = field_int(given, "Retries");

	if (!what)
		return nullptr;
	return json_pack("{ss si si si si}", "what", what, "start_ms", ms_of(given, "StartPeriod"),
			 "interval_ms", ms_of(given, "Interval"), "timeout_ms", ms_of(given, "Timeout"),
			 "failures", failures > 0 ? (int)MIN(failures, MOST_FAILURES) : DEFAULT_FAILURES);
}
