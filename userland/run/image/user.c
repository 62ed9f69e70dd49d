// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/user.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/image/root.h"
#include "userland/lib/util/cleanup.h"

#define TABLE_MAX (16 << 20)
#define ID_MAX	  0x7fffffff /* the supervisor protocol has signed IDs */

/* The file may be a FIFO, or be very large. */
static FILE *open_table(int root, const char *path)
{
	_close_ int fd = image_open(root, path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || st.st_size > TABLE_MAX)
		return nullptr;
	return fdopen(take_fd(fd), "r");
}

static bool is_id(const char *text, unsigned int *id)
{
	if (!*text || text[strspn(text, "0123456789")] || strtoull(text, nullptr, 10) > ID_MAX)
		return false;
	*id = (unsigned int)strtoul(text, nullptr, 10);
	return true;
}

/* A number needs no entry. `name` receives the entry's name, or stays empty. */
static bool find_user(int root, const char *user, struct image_user *out, char name[256])
{
	_fclose_ FILE *f = open_table(root, "/etc/passwd");
	bool numeric = is_id(user, &out->uid);
	const struct passwd *pw;

	while (f && (pw = fgetpwent(f))) {
		if (numeric ? pw->pw_uid != out->uid : strcmp(pw->pw_name, user) != 0)
			continue;
		out->uid = pw->pw_uid;
		out->gid = pw->pw_gid;
		snprintf(name, 256, "%s", pw->pw_name);
		snprintf(out->home, sizeof(out->home), "%s", pw->pw_dir && *pw->pw_dir ? pw->pw_dir : "/");
		return true;
	}
	out->unnamed_user = out->uid != 0;
	return numeric || !strcmp(user, "root");
}

static bool find_group(int root, const char *group, gid_t *gid, gid_t *unnamed)
{
	_fclose_ FILE *f = open_table(root, "/etc/group");
	bool numeric = is_id(group, gid);
	const struct group *gr;

	while (f && (gr = fgetgrent(f))) {
		if (numeric ? gr->gr_gid != *gid : strcmp(gr->gr_name, group) != 0)
			continue;
		*gid = gr->gr_gid;
		return true;
	}
	*unnamed = *gid;
	return numeric;
}

static void add_group(struct image_user *out, gid_t gid)
{
	size_t len = strlen(out->groups);

	if (len + sizeof(",4294967295") <= sizeof(out->groups))
		sprintf(out->groups + len, "%s%u", len ? "," : "", gid);
}

static void add_memberships(int root, const char *name, struct image_user *out)
{
	_fclose_ FILE *f = open_table(root, "/etc/group");
	const struct group *gr;

	while (f && (gr = fgetgrent(f)))
		for (char **member = gr->gr_mem; member && *member; member++)
			if (!strcmp(*member, name) && gr->gr_gid != out->gid)
				add_group(out, gr->gr_gid);
}

bool image_user_find(int root, const char *spec, struct image_user *out)
{
	_free_ char *copy = must(strdup(spec));
	char *group = copy, *user = strsep(&group, ":"), name[256] = "";
	gid_t unused = 0;

	*out = (struct image_user){0};
	if (group && !*group)
		group = nullptr;
	if (!user || !find_user(root, *user ? user : "0", out, name) ||
	    (group && !find_group(root, group, &out->gid, &out->unnamed_group)) || out->uid > ID_MAX ||
	    out->gid > ID_MAX)
		return false;
	if (!group && out->unnamed_user)
		find_group(root, user, &unused, &out->unnamed_group);
	add_group(out, out->gid);
	if (!strchr(spec, ':') && *name)
		add_memberships(root, name, out);
	return true;
}
