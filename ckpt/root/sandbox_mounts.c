// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/sandbox_mounts.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#define INACCESSIBLE "/run/systemd/inaccessible/"
#define LOOKUP	     (AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC)

/* ---- binding ---- */

static int bind_path(const char *from, const char *to)
{
	return mount(from, to, nullptr, MS_BIND | MS_REC, nullptr) < 0 ? -errno : 0;
}

static int pass_device(int node_dev, int dev, const char *name)
{
	_close_ int tree = open_tree(node_dev, name, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	struct stat st;

	if (tree < 0 || fstat(tree, &st) < 0)
		return errno == ENOENT ? 0 : -errno;
	if ((S_ISDIR(st.st_mode) ? mkdirat(dev, name, 0755) : mknodat(dev, name, S_IFREG, 0)) < 0)
		return -errno;
	return move_mount(tree, "", dev, name, MOVE_MOUNT_F_EMPTY_PATH) < 0 ? -errno : 0;
}

static int bind_devices(const char *path)
{
	static const char *const passed[] = {"null", "zero", "full", "random", "urandom",
					     "tty",  "pts",  "shm",  "mqueue", "hugepages"};
	static const char *const links[][2] = {{"fd", "/proc/self/fd"},
					       {"stdin", "/proc/self/fd/0"},
					       {"stdout", "/proc/self/fd/1"},
					       {"stderr", "/proc/self/fd/2"},
					       {"log", "/run/systemd/journal/dev-log"}};
	_close_ int node_dev = open(path, O_PATH | O_CLOEXEC), dev = -1;
	int err = 0;

	if (mount("dev", path, "tmpfs", MS_NOSUID, "mode=755,size=4m") < 0)
		return -errno;
	dev = open(path, O_PATH | O_CLOEXEC);
	for (size_t i = 0; !err && i < ARRAY_SIZE(passed); i++)
		err = pass_device(node_dev, dev, passed[i]);
	for (size_t i = 0; !err && i < ARRAY_SIZE(links); i++)
		err = symlinkat(links[i][1], dev, links[i][0]) < 0 ? -errno : 0;
	return err ?: mknodat(dev, "ptmx", S_IFCHR | 0666, makedev(5, 2)) < 0 ? -errno : 0;
}

/* In a restore, the archive of /dev/shm has provided the directory unless it was empty. */
static int bind_private(const struct sandbox_rule *rule)
{
	char own[PATH_MAX + 32], *name = own + sprintf(own, "/dev/shm/" SANDBOX_PRIVATE_PREFIX);
	struct stat st;

	for (strcpy(name, rule->path); (name = strchr(name, '/'));)
		*name = '-';
	if ((mkdir(own, rule->attributes & MOUNT_ATTR_RDONLY ? 0755 : 01777) < 0 && errno != EEXIST) ||
	    lstat(own, &st) < 0)
		return -errno;
	return S_ISDIR(st.st_mode) ? bind_path(own, rule->path) : -ENOTDIR;
}

static int bind_rule(const struct sandbox_rule *rule)
{
	struct statx st;

	if (statx(AT_FDCWD, rule->path, LOOKUP, STATX_TYPE, &st) < 0)
		return errno == ENOENT && rule->kind != SANDBOX_PRIVATE ? 0 : -errno;
	switch (rule->kind) {
	case SANDBOX_HIDE:
		return bind_path(S_ISDIR(st.stx_mode) ? INACCESSIBLE "dir" : INACCESSIBLE "reg", rule->path);
	case SANDBOX_PRIVATE:
		return bind_private(rule);
	case SANDBOX_DEVICES:
		return bind_devices(rule->path);
	default:
		return st.stx_attributes & STATX_ATTR_MOUNT_ROOT ? 0 : bind_path(rule->path, rule->path);
	}
}

static int explain(char error[CKPT_ERROR_MAX], const char *path, int err)
{
	snprintf(error, CKPT_ERROR_MAX, "cannot apply the unit's sandbox to %.800s: %s", path,
		 strerror(-err));
	return err;
}

int sandbox_bind_mounts(char error[CKPT_ERROR_MAX])
{
	const mode_t mask = umask(0);
	int err = 0;

	for (size_t i = 0; !err && i < app_sandbox.n; i++)
		if ((err = bind_rule(&app_sandbox.rules[i])))
			explain(error, app_sandbox.rules[i].path, err);
	umask(mask);
	return err;
}

/* ---- sealing ---- */

/* A recursive call would fail on the writable mounts below a read-only one. The caller need not be in /proc. */
int sandbox_apply_mount_attrs(char error[CKPT_ERROR_MAX])
{
	_procfs_ struct procfs mounts = app_sandbox.n ? procfs_open(1, "mountinfo") : (struct procfs){0};
	struct procfs_mount mount;

	if (app_sandbox.n && !mounts.file)
		return explain(error, "/proc", -errno);
	while (procfs_next_mount(&mounts, &mount)) {
		const struct sandbox_rule *rule = sandbox_nearest_rule(mount.path);
		struct mount_attr attr = {.attr_set = rule ? rule->attributes : 0};

		if (attr.attr_set &&
		    mount_setattr(AT_FDCWD, mount.path, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT, &attr,
				  sizeof(attr)) < 0 &&
		    errno != ENOENT && errno != EINVAL) /* these mean that another mount covers this one */
			return explain(error, mount.path, -errno);
	}
	return 0;
}

int sandbox_reopen_dir_writable(int dir, const char *path)
{
	const struct sandbox_rule *rule = sandbox_nearest_rule(path);
	struct mount_attr attr = {.attr_clr = MOUNT_ATTR_RDONLY};
	_close_ int clone = -1;

	if (!rule || !(rule->attributes & MOUNT_ATTR_RDONLY))
		return fcntl(dir, F_DUPFD_CLOEXEC, 0);
	clone = open_tree(dir, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	return mount_setattr(clone, "", AT_EMPTY_PATH, &attr, sizeof(attr)) < 0 ? -1 : take_fd(clone);
}

int sandbox_open_host_dir(const char *path)
{
	const struct sandbox_rule *rule = sandbox_nearest_rule(path);
	_close_ int inside = -1, dir = -1;

	if (!rule || (rule->kind == SANDBOX_BIND && !(rule->attributes & MOUNT_ATTR_RDONLY)))
		return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	inside = open("/proc/1/ns/mnt", O_RDONLY | O_CLOEXEC);
	if (inside < 0 || sandbox_lift(app_sandbox.text) < 0)
		return -1;
	if (rule->kind == SANDBOX_PRIVATE)
		umount2(rule->path, MNT_DETACH);
	dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return setns(inside, CLONE_NEWNS) < 0 ? -1 : take_fd(dir);
}
