// SPDX-License-Identifier: GPL-2.0
/* Prints a line for each link that leads out of a volume. */
#include "outside.h"

#include <fnmatch.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "userland/lib/appfiles/not_data.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fd_path.h"
#include "volume.h"

/* Paths are those that the application sees. */
static struct {
	int root;
	char place[PATH_MAX];
	dev_t device; /* of the volume, or 0 for a plain directory */
} scan;

static char *read_link(int dir, const char *name, char text[PATH_MAX])
{
	const ssize_t length = readlinkat(dir, name, text, PATH_MAX - 1);

	text[length < 0 ? 0 : length] = '\0';
	return sandbox_path_is_within(text, IMAGE_ROOT) ? text + strlen(IMAGE_ROOT) : text;
}

static bool is_outside_data(const char *path)
{
	static const char *const others[] = {NOT_DATA_DIRS, "/var/run", "/var/lock", "/proc", "/sys", "/dev"};
	_free_ char *logs = realpath("/var/log", nullptr);

	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		if (sandbox_path_is_within(path, others[i]))
			return false;
	return *path == '/' && !sandbox_path_is_within(path, scan.place) &&
	       !(logs && sandbox_path_is_within(path, logs)) && fnmatch(NOT_DATA_NAMES, path, FNM_EXTMATCH);
}

static void print_path(const char *path, const char *after)
{
	for (; *path; path++)
		putchar(*path >= ' ' && *path <= '~' ? *path : '?');
	fputs(after, stdout);
}

/* ---- links ---- */

/* A missing target counts too, because that is how such a link appears after a failover. */
static const char *missing_target(const char *link, char *text, char out[2 * PATH_MAX])
{
	strcpy(out, *text == '/' ? "/" : link);
	*strrchr(out, '/') = '\0';
	for (const char *part; (part = strsep(&text, "/"));)
		if (!strcmp(part, ".."))
			*(strrchr(out, '/') ?: out) = '\0';
		else if (*part && strcmp(part, "."))
			sprintf(out + strlen(out), "/%s", part);
	return out;
}

/* The owner of the link's directory stands for the application's user, who is not known before the first start. */
static bool can_hold_data(int target, int link_dir)
{
	struct stat st, dir;

	if (fstat(target, &st) < 0 || fstat(link_dir, &dir) < 0)
		return false;
	return S_ISDIR(st.st_mode) ||
	       (S_ISREG(st.st_mode) && st.st_mode & (st.st_uid || !dir.st_uid ? 0222 : 0022));
}

static void check_link(const struct dir_entry *e, const char *path)
{
	_close_ int fd = image_open(scan.root, path, O_PATH);
	char text[PATH_MAX], missing[2 * PATH_MAX];
	const char *target = fd >= 0 ? read_link(AT_FDCWD, fd_path(fd).text, text)
				     : missing_target(path, read_link(e->dir, e->name, text), missing);

	if (!is_outside_data(target) || (fd >= 0 && !can_hold_data(fd, e->dir)))
		return;
	print_path(path + strlen(scan.place) + 1, " -> ");
	print_path(target, "\n");
}

/* Reads only directories and links, and not the inodes of files. Closes `fd`. */
static void find_links(int fd, char path[PATH_MAX], size_t length)
{
	dir_each(e, fdopendir(fd)) {
		const size_t end = length + (size_t)snprintf(path + length, PATH_MAX - length, "/%s", e.name);
		struct stat st;

		if (e.type == DT_UNKNOWN && fstatat(e.dir, e.name, &st, AT_SYMLINK_NOFOLLOW) == 0)
			e.type = IFTODT(st.st_mode);
		if (end < PATH_MAX && e.type == DT_LNK)
			check_link(&e, path);
		else if (end < PATH_MAX && e.type == DT_DIR)
			find_links(openat(e.dir, e.name, O_DIRECTORY | O_NOFOLLOW | O_NOATIME), path, end);
	}
}

/* ---- the place of the volume ---- */

/* A mount in the root of an image follows the mount from which it is bound, and replaces that result. */
static bool find_mount(pid_t pid)
{
	_procfs_ struct procfs mounts = procfs_open(pid, "mountinfo");
	char root[64] = "";

	for (struct procfs_mount m; procfs_next_mount(&mounts, &m);) {
		const char *prefix = sandbox_path_is_within(m.path, IMAGE_ROOT) ? IMAGE_ROOT : "";

		if (m.device != (major(scan.device) << 20 | minor(scan.device)) ||
		    strcmp(m.root, "/" VOLUME_CONTENT))
			continue;
		snprintf(scan.place, sizeof(scan.place), "%s", m.path + strlen(prefix));
		snprintf(root, sizeof(root), "/proc/%d/root%s", pid, prefix);
	}
	return (scan.root = open(root, O_PATH)) >= 0;
}

static int open_place(const char *source, pid_t pid)
{
	struct stat st;

	if (stat(source, &st) < 0)
		return -1;
	scan.device = st.st_rdev;
	if (S_ISBLK(st.st_mode) ? !find_mount(pid)
				: !realpath(source, scan.place) || (scan.root = open("/", O_PATH)) < 0)
		return -1;
	return image_open(scan.root, scan.place, O_DIRECTORY | O_NOATIME);
}

int outside_main(char *const *args)
{
	const int fd = open_place(args[0], args[1] ? atoi(args[1]) : 0);
	char path[PATH_MAX];

	if (fd < 0)
		return fail("%s is neither a readable directory nor a mounted volume", args[0]);
	prctl(PR_SET_PDEATHSIG,
	      SIGKILL); /* the next netd could not end a search that keeps the volume mounted */
	find_links(fd, strcpy(path, scan.place), strlen(scan.place));
	return 0;
}
