// SPDX-License-Identifier: GPL-2.0
/*
 * The list of applications. A linear list suffices, because it is short and only control requests search
 * it.
 */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/app.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct apps apps = LIST_HEAD_INITIALIZER(apps);

struct app *app_find(const char *name)
{
	struct app *a;

	LIST_FOREACH(a, &apps, entry)
		if (strcmp(a->name, name) == 0)
			return a;
	return nullptr;
}

/* Free the entries that have neither endpoints nor carriers, and await no outcome. */
static void free_unused_apps(void)
{
	for (struct app *a = LIST_FIRST(&apps), *next; a; a = next) {
		next = LIST_NEXT(a, entry);
		if (LIST_EMPTY(&a->endpoints) && LIST_EMPTY(&a->carriers) && !a->leaves) {
			LIST_REMOVE(a, entry);
			free(a);
		}
	}
}

struct app *app_get(const char *name)
{
	struct app *a = app_find(name);

	if (a)
		return a;
	free_unused_apps();
	a = must(calloc(1, sizeof(*a)));
	snprintf(a->name, sizeof(a->name), "%s", name);
	LIST_INSERT_HEAD(&apps, a, entry);
	return a;
}
