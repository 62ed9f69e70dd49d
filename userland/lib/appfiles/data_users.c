// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/data_users.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/fanotify.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/kernel/running_fds.h"

#define LINK_SIZE 96 /* for a path below /proc/PID */

static struct procfs open_fdinfo(pid_t pid, int fd)
{
	char name[32];

	snprintf(name, sizeof(name), "fdinfo/%d", fd);
	return procfs_open(pid, name);
}

/* ---- users ---- */

struct search {
	struct statx dir;
	struct data_user *user;
};

/* Cached attributes suffice, and an unreachable file server does not block the call. */
static int stat_cached(const char *path, int flags, struct statx *sx)
{
	return statx(AT_FDCWD, path, flags | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, sx);
}

/* Returns true if `dir` is one of the components of `path` after its first `skip` characters. */
static bool leads_through(const struct statx *dir, char *path, size_t skip)
{
	struct statx sx;

	for (char *slash; (slash = strrchr(path + skip, '/')); *slash = '\0')
		if (stat_cached(path, 0, &sx) == 0 && sx.stx_ino == dir->stx_ino &&
		    sx.stx_dev_major == dir->stx_dev_major && sx.stx_dev_minor == dir->stx_dev_minor)
			return true;
	return false;
}

/*
 * A container has the directory under another path, which is valid only below the root of its processes. A mount
 * point also contains netssi's own files, which stay where they are.
 */
static bool is_inside(const struct search *s, pid_t pid, const char *name)
{
	char path[LINK_SIZE + PATH_MAX];
	size_t root = (size_t)snprintf(path, sizeof(path), "/proc/%d/root", pid);

	if (strstr(name, "/" DATA_INSIDE "/" DATA_STAND_IN "."))
		return false;
	snprintf(path + root, sizeof(path) - root, "%s", name);
	if (leads_through(&s->dir, path, root))
		return true;
	snprintf(path, sizeof(path), "%s", name); /* after chroot(), the name is relative to our root */
	return leads_through(&s->dir, path, 0);
}

static bool read_path(const char *link, char name[PATH_MAX])
{
	ssize_t n = readlink(link, name, PATH_MAX - 1);

	name[n > 0 ? n : 0] = '\0';
	return *name == '/' && strncmp(name, "/dev/", 5) != 0;
}

/* A program that keeps a directory open can create files in it. */
static bool may_write(const char *link, pid_t pid, int fd)
{
	_procfs_ struct procfs info = open_fdinfo(pid, fd);
	unsigned int flags;
	struct statx sx;

	while (procfs_next_line(&info))
		if (strncmp(info.line, "lock:", 5) == 0 ||
		    (sscanf(info.line, "flags: %o", &flags) == 1 && flags & O_ACCMODE))
			return true;
	return stat_cached(link, 0, &sx) == 0 && S_ISDIR(sx.stx_mode);
}

static bool fd_uses(const struct search *s, pid_t pid)
{
	char name[PATH_MAX];

	running_each_fd(f, pid)
		if (read_path(f.path, name) && may_write(f.path, pid, f.number) && is_inside(s, pid, name))
			return true;
	return false;
}

static bool mapping_uses(const struct search *s, pid_t pid)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	struct procfs_map map;

	while (procfs_next_map(&maps, &map))
		if (procfs_map_writes_file(&map) && *map.path == '/' && is_inside(s, pid, map.path))
			return true;
	return false;
}

static bool process_uses(struct search *s, pid_t pid)
{
	char link[LINK_SIZE], cwd[PATH_MAX];

	snprintf(link, sizeof(link), "/proc/%d/cwd", pid);
	if (read_path(link, cwd) && is_inside(s, pid, cwd))
		snprintf(s->user->reason, sizeof(s->user->reason),
			 "this is the working directory of process %d (%.16s)", pid, procfs_stat(pid).comm);
	else if (fd_uses(s, pid) || mapping_uses(s, pid))
		snprintf(s->user->reason, sizeof(s->user->reason),
			 "process %d (%.16s) uses files in this directory", pid, procfs_stat(pid).comm);
	else
		return false;
	return true;
}

bool data_user_find(const char *dir, struct data_user *user)
{
	struct search s = {.user = user};

	if (stat_cached(dir, AT_SYMLINK_NOFOLLOW, &s.dir) < 0 || !S_ISDIR(s.dir.stx_mode))
		return false;
	proc_each_process(e)
		if (process_uses(&s, e.number))
			return true;
	return false;
}

/* ---- fanotify marks ---- */

struct marks {
	unsigned int device; /* of the directory, in the encoding of fdinfo */
	unsigned int mask;   /* the events of all marks on that device */
};

static unsigned int hex_field(const char *line, const char *key)
{
	const char *at = strstr(line, key);

	return at ? (unsigned int)strtoul(at + strlen(key), nullptr, 16) : 0;
}

static void add_group(struct marks *m, pid_t pid, int fd)
{
	char link[LINK_SIZE], name[32] = "";
	_procfs_ struct procfs info = {0};

	snprintf(link, sizeof(link), "/proc/%d/fd/%d", pid, fd);
	if (readlink(link, name, sizeof(name) - 1) < 0 || strcmp(name, "anon_inode:[fanotify]") != 0)
		return;
	info = open_fdinfo(pid, fd);
	while (procfs_next_line(&info)) {
		unsigned int mount = hex_field(info.line, "fanotify mnt_id:");

		if ((mount ? procfs_mount_device(pid, mount) : hex_field(info.line, " sdev:")) == m->device)
			m->mask |= hex_field(info.line, " mask:");
	}
}

static void add_process(struct marks *m, pid_t pid)
{
	running_each_fd(e, pid)
		add_group(m, pid, e.number);
}

enum data_watch data_watch_find(const pid_t *pids, const char *dir)
{
	struct marks m = {0};
	struct statx sx;

	if (statx(AT_FDCWD, dir, 0, STATX_MNT_ID, &sx) < 0)
		return DATA_UNWATCHED;
	m.device = procfs_mount_device(0, sx.stx_mnt_id);
	if (!pids)
		proc_each_process(e)
			add_process(&m, e.number);
	for (; pids && *pids; pids++)
		add_process(&m, *pids);
	if (m.mask & (FAN_OPEN_PERM | FAN_ACCESS_PERM))
		return DATA_READS_GUARDED;
	return m.mask & (FAN_OPEN | FAN_ACCESS | FAN_CLOSE_NOWRITE) ? DATA_READS_REPORTED : DATA_UNWATCHED;
}
