// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/sandbox_mounts.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "ckpt/job.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/lib/proto/supervisor/tmpwatch.h"
#include "userland/lib/proto/volume.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fault_point.h"
#include "userland/lib/util/text/format.h"

#define INACCESSIBLE "/run/systemd/inaccessible/"
#define LOOKUP	     (AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC)

/* ---- binding ---- */

static int bind_path(const char *from, const char *to)
{
	return mount(from, to, nullptr, MS_BIND | MS_REC, nullptr) < 0 ? -errno : 0;
}

/* Mounts an entry of the covered directory `node` in its replacement `own`, if it exists. */
static int pass_entry(int node, int own, const char *name)
{
	_close_ int tree = open_tree(node, name, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	struct stat st;

	if (tree < 0 || fstat(tree, &st) < 0)
		return errno == ENOENT ? 0 : -errno;
	if ((S_ISDIR(st.st_mode) ? mkdirat(own, name, 0755) : mknodat(own, name, S_IFREG, 0)) < 0 &&
	    errno != EEXIST)
		return -errno;
	return move_mount(tree, "", own, name, MOVE_MOUNT_F_EMPTY_PATH) < 0 ? -errno : 0;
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
		err = pass_entry(node_dev, dev, passed[i]);
	for (size_t i = 0; !err && i < ARRAY_SIZE(links); i++)
		err = symlinkat(links[i][1], dev, links[i][0]) < 0 ? -errno : 0;
	return err ?: mknodat(dev, "ptmx", S_IFCHR | 0666, makedev(5, 2)) < 0 ? -errno : 0;
}

/* Returns the part of `path` below the run directory, or NULL. */
static const char *name_in_run_dir(const char *path)
{
	return path && !strncmp(path, SANDBOX_RUN_DIR "/", sizeof(SANDBOX_RUN_DIR))
		       ? path + sizeof(SANDBOX_RUN_DIR)
		       : nullptr;
}

static int make_parent(int dir, const char *name)
{
	_free_ char *parent = must(strndup(name, strcspn(name, "/")));

	return mkdirat(dir, parent, 0755) < 0 && errno != EEXIST ? -errno : 0;
}

/* Only the application's own namespace has a mount at such a place, and it may get one later. */
static int pass_own_mount(int node, int own, const char *path)
{
	const char *name = name_in_run_dir(path);
	const int err = make_parent(own, name);
	struct statx st;

	if (err || statx(node, name, LOOKUP, STATX_TYPE, &st) < 0 ||
	    !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT))
		return err;
	return pass_entry(node, own, name);
}

static int pass_own_socket(int node, int own, const char *variable)
{
	const char *name = name_in_run_dir(getenv(variable));

	return name ? make_parent(own, name) ?: pass_entry(node, own, name) : 0;
}

/* These entries serve only netssi's own processes. A mount would not survive the restart of a socket's server. */
static int link_to_node(int own)
{
	static const char *const paths[] = {STREAMS_SOCKET, TMPWATCH_SOCKET, FAULT_DIR};

	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		_free_ char *target = sandbox_path_on_node(paths[i]);

		if (symlinkat(target, own, name_in_run_dir(paths[i])) < 0)
			return -errno;
	}
	return 0;
}

static int bind_run_dir(const char *path)
{
	struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};
	_close_ int node = open(path, O_PATH | O_CLOEXEC), own = -1;
	int err;

	if (mount("run", path, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=755") < 0)
		return -errno;
	own = open(path, O_PATH | O_CLOEXEC);
	err = pass_own_socket(node, own, "NOTIFY_SOCKET") ?: pass_own_socket(node, own, NOTICE_ENV);
	err = err ?: pass_own_mount(node, own, HOME_NAMES_TMPFS) ?: pass_own_mount(node, own, VOLUME_MOUNT);
	err = err ?: link_to_node(own);
	return err ?: mount_setattr(own, "", AT_EMPTY_PATH, &read_only, sizeof(read_only)) < 0 ? -errno : 0;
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
	case SANDBOX_RUN:
		return bind_run_dir(rule->path);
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

char *sandbox_path_on_node(const char *path)
{
	const struct sandbox_rule *rule = sandbox_nearest_rule(path);

	return rule && rule->kind == SANDBOX_RUN
		       ? must_format(SANDBOX_NODE_RUN_DIR "%s", path + strlen(rule->path))
		       : must(strdup(path));
}

int sandbox_open_host_dir(const char *path)
{
	const struct sandbox_rule *rule = sandbox_nearest_rule(path);
	_free_ char *direct = sandbox_path_on_node(path);
	_close_ int inside = -1, dir = -1;

	if (!rule || rule->kind == SANDBOX_RUN ||
	    (rule->kind == SANDBOX_BIND && !(rule->attributes & MOUNT_ATTR_RDONLY)))
		return open(direct, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	inside = open("/proc/1/ns/mnt", O_RDONLY | O_CLOEXEC);
	if (inside < 0 || sandbox_lift(app_sandbox.text) < 0)
		return -1;
	if (rule->kind == SANDBOX_PRIVATE)
		umount2(rule->path, MNT_DETACH);
	dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return setns(inside, CLONE_NEWNS) < 0 ? -1 : take_fd(dir);
}
