// SPDX-License-Identifier: GPL-2.0
/* Names applications in the problems of the status. */
#include "affected.h"

#include <stdio.h>

#include "userland/lib/util/cleanup.h"

#define NAMES_MAX 10

json_t *problem_text_append_affected_apps(json_t *text, json_t *apps)
{
	size_t size, count = 0;
	_free_ char *whole = nullptr;
	FILE *f = must(open_memstream(&whole, &size));
	const char *name;
	json_t *unused;

	fputs(json_string_value(text) ?: "", f);
	json_object_foreach(apps, name, unused) if (count++ < NAMES_MAX)
		fprintf(f, "%s %s", count > 1 ? "," : ", which can affect", name);
	fputs(count > NAMES_MAX ? " and others" : "", f);
	fclose(f);
	json_string_set(text, whole);
	return text;
}
