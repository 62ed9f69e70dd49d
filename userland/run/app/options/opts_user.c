// SPDX-License-Identifier: GPL-2.0
/* Resolves --user and --groups with this node's user database. */
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/options/opts_int.h"

#define GROUPS_MAX 1024

/* Returns the decimal number in `text`, or -1 if `text` is anything else. */
static int parse_id(const char *text)
{
	long n = *text && !text[strspn(text, "0123456789")] ? strtol(text, nullptr, 10) : -1;

	return n > INT_MAX ? -1 : (int)n;
}

static bool find_group(const char *name, gid_t *gid)
{
	const struct group *group = getgrnam(name);

	*gid = group ? group->gr_gid : (gid_t)parse_id(name);
	if (*gid == (gid_t)-1)
		log_err("unknown group '%s'; `getent group` lists the groups", name);
	return *gid != (gid_t)-1;
}

/* Returns the user's groups and those of --groups, or NULL. */
static char *groups_text(const struct run_opts *o)
{
	_free_ char *further = must(strdup(field_text(o->settings, "groups"))), *text = nullptr;
	gid_t list[GROUPS_MAX];
	int n = GROUPS_MAX;
	size_t size;
	FILE *f;

	if (getgrouplist(o->user, o->gid, list, &n) < 0)
		n = GROUPS_MAX;
	for (char *rest = further, *name; n < GROUPS_MAX && (name = strsep(&rest, ","));)
		if (*name && !find_group(name, &list[n++]))
			return nullptr;
	f = must(open_memstream(&text, &size));
	for (int i = 0; i < n; i++)
		fprintf(f, "%s%u", i ? "," : "", list[i]);
	fclose(f);
	return take_ptr(text);
}

int opts_resolve_user(struct run_opts *o)
{
	static char login[LOGIN_NAME_MAX];
	const char *user = o->user ?: json_object_get(o->settings, "groups") ? "0" : nullptr, *group;
	const struct passwd *pw;
	_free_ char *name = nullptr;

	o->uid = getuid();
	o->gid = getgid();
	if (!user)
		return 0;
	name = must(strndup(user, strcspn(user, ":")));
	group = strchr(user, ':');
	pw = getpwnam(name) ?: getpwuid((uid_t)parse_id(name));
	if (!pw) {
		log_err("unknown user '%s'; `getent passwd` lists the users", name);
		return -1;
	}
	o->uid = pw->pw_uid;
	o->gid = pw->pw_gid;
	snprintf(login, sizeof(login), "%s", pw->pw_name);
	o->user = login;
	o->home = must(strdup(pw->pw_dir));
	o->shell = must(strdup(pw->pw_shell));
	if (group && !find_group(group + 1, &o->gid))
		return -1;
	o->groups = groups_text(o);
	return o->groups ? 0 : -1;
}
