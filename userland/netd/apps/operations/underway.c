// SPDX-License-Identifier: GPL-2.0
/* Registry of the migrations, checkpoints and restores in progress on this node. */
#include "underway.h"

#include <stddef.h>
#include <string.h>

#include "userland/netd/ctl/losses.h"
#include "userland/netd/netd.h"

static struct app_operation_in_progress *all;

void app_operation_register(struct app_operation_in_progress *u, enum underway_what what, const char *app)
{
	u->what = what;
	u->app = app;
	u->next = all;
	all = u;
	app_state_losses_begin_collecting(app);
}

void app_operation_unregister(struct app_operation_in_progress *u)
{
	struct app_operation_in_progress **p = &all;

	while (*p && *p != u)
		p = &(*p)->next;
	if (*p)
		*p = u->next;
}

bool app_operation_any_in_progress(unsigned int what)
{
	const struct app_operation_in_progress *u = all;

	while (u && !(u->what & what))
		u = u->next;
	return u;
}

bool app_operation_is_in_progress(struct netd *n, const char *app, unsigned int what)
{
	for (const struct app_operation_in_progress *u = all; u; u = u->next)
		if (u->what & what && strcmp(u->app, app) == 0)
			return true;
	return what & UNDERWAY_MOVE && kddm_find_object(n->sets.moves, app, strlen(app));
}
