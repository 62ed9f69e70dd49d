/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The name of an application's control group, which is a unit of systemd: ssi-NAME.scope. systemd refuses a scope with the
 * '@' of NAME@NODE, so ':' stands for that; no application has one in its name.
 */
#ifndef SSI_APP_SCOPE_H
#define SSI_APP_SCOPE_H

#include <stdio.h>
#include <string.h>

#define APP_SCOPE_PREFIX "ssi-"
#define APP_SCOPE_SUFFIX ".scope"

struct app_scope {
	char name[128];
};

static inline struct app_scope app_scope(const char *app)
{
	struct app_scope s;
	char *at;

	snprintf(s.name, sizeof(s.name), APP_SCOPE_PREFIX "%.100s" APP_SCOPE_SUFFIX, app);
	at = strchr(s.name, '@');
	if (at)
		*at = ':';
	return s;
}

/* Makes the application's name of what stood between prefix and suffix. */
static inline void app_scope_undo(char *name)
{
	char *colon = strchr(name, ':');

	if (colon)
		*colon = '@';
}

#endif
