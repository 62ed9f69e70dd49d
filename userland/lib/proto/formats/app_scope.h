/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Name of an application's cgroup, which is the systemd unit ssi-NAME.scope. systemd rejects '@' in scope
 * names, so the '@' of NAME@NODE is encoded as ':', which cannot occur in an application name.
 */
#ifndef SSI_APP_SCOPE_H
#define SSI_APP_SCOPE_H

#include <stdio.h>
#include <string.h>

#define APP_SLICE	 "ssi.slice" /* below the cgroup root; contains the scopes */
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

/* Converts the text between prefix and suffix back to the application name, in place. */
static inline void app_scope_undo(char *name)
{
	char *colon = strchr(name, ':');

	if (colon)
		*colon = '@';
}

#endif
