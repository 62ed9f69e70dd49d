// SPDX-License-Identifier: GPL-2.0
#include "ckpt/sockets/unix/file_servers.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"

constexpr int LINKS_MAX = 40; /* as in the kernel */

static bool needs_server(const char *type)
{
	static const char *const prefixes[] = {"9p",	"afs",	"autofs",  "beegfs", "ceph",
					       "cifs",	"fuse", "gfs2",	   "lustre", "nfs",
					       "ocfs2", "smb",	"virtiofs"};

	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
		if (!strncmp(type, prefixes[i], strlen(prefixes[i])))
			return true;
	return false;
}

json_t *file_servers_list(int pid)
{
	_procfs_ struct procfs table = procfs_open(pid, "mountinfo");
	json_t *points = json_object();

	/* systemd puts an automount point into /proc on every machine. */
	for (struct procfs_mount m; procfs_next_mount(&table, &m);)
		if (needs_server(m.type) && m.path[1] && strncmp(m.path, "/proc/", 6) &&
		    strncmp(m.path, "/sys/", 5))
			json_object_set_new_nocheck(points, m.path, json_true());
	return points;
}

struct walk {
	const json_t *points;
	char seen[PATH_MAX]; /* the process's root directory, followed by `here` */
	char *here;	     /* the current directory, which has no symlinks and is "" for the root */
	int links;
};

/* Resolves `path`, and stops at the first mount point. */
static bool meets_mount(struct walk *w, const char *path)
{
	char *here = w->here;

	if (*path == '/')
		*here = '\0';
	for (size_t len; (len = strcspn(path += strspn(path, "/"), "/")); path += len) {
		char *end = strchr(here, '\0'), text[PATH_MAX] = "";

		if (len <= 2 && strspn(path, ".") == len) {
			*(len == 2 && *here ? strrchr(here, '/') : end) = '\0';
			continue;
		}
		snprintf(end, (size_t)(w->seen + PATH_MAX - end), "/%.*s", (int)len, path);
		if (json_object_get(w->points, here))
			return true;
		if (readlink(w->seen, text, sizeof(text) - 1) <= 0)
			continue;
		*end = '\0';
		if (++w->links > LINKS_MAX || meets_mount(w, text))
			return true;
	}
	return false;
}

bool file_servers_have(const json_t *points, int pid, const char *path)
{
	struct walk w;

	if (!json_object_size(points) || *path != '/')
		return false;
	w = (struct walk){points};
	w.here = w.seen + (pid ? snprintf(w.seen, sizeof(w.seen), "/proc/%d/root", pid) : 0);
	return meets_mount(&w, path);
}
