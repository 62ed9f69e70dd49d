// SPDX-License-Identifier: GPL-2.0
/*
 * Checks for file systems that the program mounted or unmounted itself. The application's mount namespace
 * receives the node's mounts, and CRIU runs inside it, so the images contain no mounts. The target has its
 * own node mounts, but the program's mounts and their contents would be lost.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "ckpt/files/file_checks.h"
#include "ckpt/datadir/data.h"
#include "ckpt/proc/files.h"
#include "ckpt/job.h"
#include "ckpt/refusals.h"
#include "ckpt/root/provided.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/proto/volume.h"

#define OWN_MOUNT "the program mounted this file system itself, and it cannot be migrated"
#define REMEDY                                                                                         \
	"make the program use a plain directory there and migrate that with ssi-run --data, or mount " \
	"the file system on all nodes before starting the application"

/* The application's mountinfo file. poll() on it reports mount changes. */
static int watch = -1;

static int open_mounts(pid_t pid)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/mountinfo", pid);
	return open(path, O_RDONLY | O_CLOEXEC);
}

/* Returns {"DEVICE ROOT MOUNTPOINT": MOUNTPOINT}, with the kernel's escapes intact. */
static json_t *read_mounts(pid_t pid)
{
	_procfs_ struct procfs mounts = procfs_open(pid, "mountinfo");
	struct procfs_mount mount;
	json_t *all = json_object();
	char key[2 * PATH_MAX + 16];

	while (procfs_next_mount(&mounts, &mount)) {
		snprintf(key, sizeof(key), "%u %s %s", mount.device, mount.root, mount.path);
		json_object_set_new_nocheck(all, key, json_string_nocheck(mount.path));
	}
	return all;
}

/*
 * Returns true for the mounts that namespaces.c creates for every application, and those that home_place.c
 * and host_name.c create on other nodes than the first.
 */
static bool is_ours(const char *at, const char *key, const char *names)
{
	return strcmp(at, "/proc") == 0 || strcmp(at, "/dev/pts") == 0 || strcmp(at, CKPT_SHM) == 0 ||
	       strcmp(at, VOLUME_MOUNT) == 0 || strstr(key, HOST_NAME_DIR "/") ||
	       (names && strncmp(key, names, strcspn(names, " ") + 1) == 0);
}

/* Returns the key of the tmpfs that holds the home node's socket proxies, or NULL. */
static const char *home_tmpfs_key(json_t *app)
{
	const char *key;
	json_t *at;

	json_object_foreach(app, key,
			    at) if (strcmp(json_string_value(at), HOME_NAMES_TMPFS) == 0) return key;
	return nullptr;
}

/* home_place.c mounts the socket of a server on the same node over its proxy socket. */
static bool is_native_socket(pid_t pid, const char *at)
{
	_free_ char *path = must_format("/proc/%d/root%s", pid, at),
		    *apps = must_format("/proc/%d/root" HOME_NAMES_TMPFS "/" HOME_NAMES_APPS, pid);
	struct stat st;

	dir_each(e, opendir(apps)) {
		_free_ char *file = must_format("%s/%s/" HOME_LIST, apps, e.name);
		json_auto_t *list = json_load_file(file, 0, nullptr);

		if (json_object_get(json_object_get(list, "names"), at) ||
		    json_object_get(json_object_get(list, "datagrams"), at))
			return stat(path, &st) == 0 && S_ISSOCK(st.st_mode);
	}
	return false;
}

static void compare_mounts(struct migration_check *c, pid_t pid)
{
	json_t *app = read_mounts(pid), *node = read_mounts(0), *at;
	const char *key, *names = home_tmpfs_key(app);

	json_object_foreach(app, key, at)
	{
		const char *path = json_string_value(at);

		if (json_object_get(node, key) || is_ours(path, key, names) || sandbox_has_mount(path) ||
		    is_native_socket(pid, path))
			continue;
		if (!files_path_is_in_data_dirs(
			    c->data, path)) /* check_refuse_mounts_below_data_dirs() reports those */
			migration_check_add(c, KIND_MOUNT, pid, -1, path, OWN_MOUNT, REMEDY);
	}
	json_decref(node);
	json_decref(app);
}

static dev_t device_at(pid_t pid, const char *path)
{
	char inside[64];
	struct stat st;

	snprintf(inside, sizeof(inside), "/proc/%d/root%s", pid, path);
	return stat(inside, &st) < 0 ? 0 : st.st_dev;
}

static bool has_own_proc(pid_t pid)
{
	char own[64], first[64];
	struct stat a, b;

	snprintf(own, sizeof(own), "/proc/%d/ns/pid", pid);
	snprintf(first, sizeof(first), "/proc/%d/root/proc/1/ns/pid", pid);
	return stat(own, &a) < 0 || (stat(first, &b) == 0 && a.st_ino == b.st_ino);
}

static void refuse_unmounted(struct migration_check *c, const char *path)
{
	migration_check_add(
		c, KIND_MOUNT, *c->pids, -1, path,
		"the program has unmounted or covered this file system, which a migration needs",
		"make the program leave it mounted, or restart the application on the target node");
}

/* The dump runs in the application's mount namespace, where it also writes the images. */
static void check_needed_mounts(struct migration_check *c)
{
	static const char *const of_node[] = {"/dev", "/run"};
	const pid_t init = *c->pids;

	if (!has_own_proc(init))
		refuse_unmounted(c, "/proc");
	for (size_t i = 0; i < ARRAY_SIZE(of_node); i++)
		if (!sandbox_has_mount(of_node[i]) &&
		    device_at(init, of_node[i]) != device_at(getpid(), of_node[i]))
			refuse_unmounted(c, of_node[i]);
	if (!c->ipc_host && device_at(init, CKPT_SHM) == device_at(getpid(), CKPT_SHM))
		refuse_unmounted(c, CKPT_SHM); /* the node's objects would be copied */
}

void check_app_mounts_migratable(struct migration_check *c)
{
	if (image_root.file) /* the program lacks the capability to mount */
		return;
	close_fd(&watch);
	watch = open_mounts(*c->pids);
	compare_mounts(c, *c->pids);
	check_needed_mounts(c);
}

int ckpt_check_no_new_mounts(const pid_t *pids, char error[CKPT_ERROR_MAX])
{
	struct pollfd changed = {.fd = watch, .events = POLLPRI};
	struct migration_check c = {.refusals = json_array(), .pids = pids};
	const char *at;

	if (pids && *pids && poll(&changed, 1, 0) > 0)
		compare_mounts(&c, *pids);
	at = field_string(json_array_get(c.refusals, 0), "path");
	if (at)
		snprintf(error, CKPT_ERROR_MAX, "%.900s: " OWN_MOUNT, at);
	json_decref(c.refusals);
	return at ? -EBUSY : 0;
}
