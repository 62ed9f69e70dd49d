// SPDX-License-Identifier: GPL-2.0
/*
 * Receives the application's writes from fanotify. The marks are on the application's own copies of the mounts, so
 * other programs cause no events. Each event has an fd, because mount marks cannot report file handles on overlayfs
 * or a Btrfs subvolume.
 */
#include <errno.h>
#include <fnmatch.h>
#include <poll.h>
#include <signal.h>
#include <sys/fanotify.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "ckpt/proc/files.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/run.h"
#include "userland/run/app/written/written_int.h"
#include "userland/run/system/fanotify_group.h"

#define EVENTS	     (FAN_MODIFY | FAN_CLOSE_WRITE)
#define REMOTE_TYPES "@(nfs*|cifs|smb3|ceph|9p|afs|fuse*|virtiofs|gfs2|ocfs2|lustre|beegfs|gpfs)"

constexpr int64_t SLACK_NS = 20'000'000; /* file timestamps lag behind the clock */

static void on_local(struct watch *w, short revents);
static void on_remote(struct watch *w, short revents);
static void on_mounts(struct watch *w, short revents);

/* The groups outlive the namespaces, because closing one takes milliseconds. */
static struct watch local = {.fd = -1, .events = POLLIN, .fn = on_local};
static struct watch remote = {.fd = -1, .events = POLLIN, .fn = on_remote};
static struct watch mounts = {.fd = -1, .events = POLLPRI, .fn = on_mounts};
static json_t *remote_mounts; /* maps the node's path of each to the ID of the mount */
static int64_t began_real_ns, began_boot_ns;

/* ---- marks ---- */

void watch_open_group(struct watch *w)
{
	if (w->fd >= 0)
		return;
	w->fd = fanotify_group_open(FAN_CLOEXEC | FAN_NONBLOCK | FAN_UNLIMITED_QUEUE | FAN_UNLIMITED_MARKS,
				    O_RDONLY | O_NONBLOCK | O_LARGEFILE | O_CLOEXEC);
	if (w->fd < 0)
		record_directory(WRITTEN_UNKNOWN);
	else
		loop_watch(w);
}

static int mark_mount(int group, const char *path)
{
	_free_ char *inside = must_format("/proc/%d/root%s", run.ns.init, path);

	return fanotify_mark(group, FAN_MARK_ADD | FAN_MARK_MOUNT | FAN_MARK_DONT_FOLLOW, EVENTS, AT_FDCWD,
			     inside);
}

/* The mark needs an answer from the file server, so an orphan waits for that. */
static void mark_remote_mount(const char *path)
{
	pid_t child;

	watch_open_group(&remote);
	child = fork();
	if (child > 0)
		TEMP_FAILURE_RETRY(waitpid(child, nullptr, 0));
	if (child)
		return;
	dup2(remote.fd, 0);
	close_range(1, ~0U, 0);
	sigprocmask(SIG_SETMASK, &(sigset_t){}, nullptr);
	_exit(fork() == 0 && mark_mount(0, path) < 0);
}

const char *watch_remote_mount(const char *path)
{
	const char *mount, *longest = nullptr;
	json_t *id;

	json_object_foreach(remote_mounts, mount, id)
	{
		if (sandbox_path_is_within(path, mount) && (!longest || strlen(mount) > strlen(longest)))
			longest = mount;
	}
	return longest;
}

static void watch_mount(const struct procfs_mount *mount)
{
	char buffer[PATH_MAX];
	const char *path = image_node_path(mount->path, buffer);
	const enum place place = place_of_directory(path);

	if (place == PLACE_OTHER || !strncmp(mount->options, "ro", 2) || !strcmp(mount->type, "autofs"))
		return;
	if (!watch_remote_mount(path) && (!path[1] || fnmatch(REMOTE_TYPES, mount->type, FNM_EXTMATCH))) {
		if (mark_mount(local.fd, mount->path) < 0 && errno == ENOMEM)
			record_directory(WRITTEN_UNKNOWN);
	} else if (place == PLACE_UNDECLARED && field_int(remote_mounts, path) != mount->id) {
		json_object_set_new_nocheck(remote_mounts, path, json_integer(mount->id));
		mark_remote_mount(mount->path);
	}
}

static void on_mounts(struct watch *w, short revents)
{
	_procfs_ struct procfs list = procfs_open(run.ns.init, "mountinfo");
	struct procfs_mount mount;

	places_refresh(nullptr);
	names_forget_mounts();
	while (procfs_next_mount(&list, &mount)) {
		watch_mount(&mount);
		names_add_mount(&mount);
	}
}

/* ---- events ---- */

static int pending(int group)
{
	int bytes = 0;

	ioctl(group, FIONREAD, &bytes);
	return bytes / (int)sizeof(struct fanotify_event_metadata);
}

/* Reads one event, because the kernel hides the error of any but the first in a read. Returns its fd or -1. */
static int read_event(int group, uint64_t *mask)
{
	struct fanotify_event_metadata event;

	if (read(group, &event, sizeof(event)) <= 0)
		return -1;
	*mask = event.mask;
	return event.fd;
}

static bool read_path(int fd, char path[PATH_MAX])
{
	char link[PATH_MAX] = "";

	if (readlink(fd_path(fd).text, link, sizeof(link) - 1) < 0)
		return false;
	if (image_node_path(link, path) != path)
		strcpy(path, link);
	return true;
}

/* A program can open a file for writing and only read it. The clock may have been set back since the start. */
bool watch_has_changed(const struct stat *st)
{
	const int64_t by_now =
		clock_read_ns(CLOCK_REALTIME) - (clock_read_ns(CLOCK_BOOTTIME) - began_boot_ns);

	return st->st_ctim.tv_sec * 1'000'000'000 + st->st_ctim.tv_nsec >=
	       MIN(began_real_ns, by_now) - SLACK_NS;
}

/* The mount stands for a file whose path is too long. */
static void record_mount_of(int fd)
{
	_procfs_ struct procfs list = procfs_open(run.ns.init, "mountinfo");
	const char *path = WRITTEN_UNKNOWN;
	struct procfs_mount mount;
	char buffer[PATH_MAX];
	struct statx st = {};

	statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &st);
	while (procfs_next_mount(&list, &mount)) {
		if ((uint64_t)mount.id == st.stx_mnt_id) {
			path = image_node_path(mount.path, buffer);
			break;
		}
	}
	record_directory(path);
}

static void read_local(void)
{
	char path[PATH_MAX];
	uint64_t mask = 0;
	_close_ int fd = read_event(local.fd, &mask);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0) {
		record_directory(WRITTEN_UNKNOWN);
		return;
	}
	if (!(mask & FAN_CLOSE_WRITE)) /* further writes to the open file need no events */
		fanotify_mark(local.fd, FAN_MARK_ADD | FAN_MARK_IGNORE_SURV | FAN_MARK_EVICTABLE, FAN_MODIFY,
			      fd, nullptr);
	if (!st.st_nlink || !(mask & FAN_MODIFY || watch_has_changed(&st)))
		return;
	if (!read_path(fd, path))
		record_mount_of(fd);
	else if (!place_has_images(path))
		record_file(path, fd, &st);
}

/*
 * NFS renames a deleted file that is still in a queue, and its directory then cannot be removed. So the first event is
 * read at once, and makes the whole mount count.
 */
static void read_remote(void)
{
	char path[PATH_MAX];
	uint64_t mask;
	_close_ int fd = read_event(remote.fd, &mask);
	const char *mount = fd >= 0 && read_path(fd, path) ? watch_remote_mount(path) : nullptr;
	json_t *id;

	if (mount && !place_has_images(path)) {
		record_directory(mount);
		fanotify_mark(remote.fd, FAN_MARK_REMOVE | FAN_MARK_MOUNT, EVENTS, fd, nullptr);
	} else if (!mount) { /* a server can deny root the access */
		json_object_foreach(remote_mounts, mount, id) record_directory(mount);
		fanotify_mark(remote.fd, FAN_MARK_FLUSH | FAN_MARK_MOUNT, 0, AT_FDCWD, nullptr);
	}
	record_changed();
}

/* watch_drain() may have emptied the queue since the poll, and a failed read would make all remote mounts count. */
static void on_remote(struct watch *w, short revents)
{
	if (pending(remote.fd))
		read_remote();
}

static void read_batch(struct timer *t)
{
	const int n = pending(local.fd);

	places_refresh(nullptr);
	for (int i = 0; i < MIN(n, WATCH_BATCH_MAX); i++)
		read_local();
	if (n > WATCH_BATCH_MAX)
		loop_timer(t, 0);
	else
		local.events = POLLIN;
	record_changed();
}

static void on_local(struct watch *w, short revents)
{
	static struct timer delay = {.fn = read_batch};

	local.events = 0;
	loop_timer(&delay, WATCH_DELAY_MS);
}

void watch_drain(void)
{
	for (int n = pending(remote.fd); n > 0; n--)
		read_remote();
	for (int n = pending(local.fd); n > 0; n--)
		read_local();
	names_drain();
}

void watch_begin(void)
{
	_free_ char *path = must_format("/proc/%d/mountinfo", run.ns.init);

	watch_end();
	began_real_ns = clock_read_ns(CLOCK_REALTIME);
	began_boot_ns = clock_read_ns(CLOCK_BOOTTIME);
	json_decref(remote_mounts);
	remote_mounts = json_object();
	watch_open_group(&local);
	mounts.fd = open(path, O_RDONLY | O_CLOEXEC);
	loop_watch(&mounts);
	on_mounts(&mounts, POLLPRI);
	names_begin();
}

/* The open list of mounts keeps the namespace alive, without which the events would have no paths. */
void watch_end(void)
{
	if (mounts.fd < 0)
		return;
	watch_drain();
	names_end();
	loop_unwatch(&mounts);
	close(mounts.fd);
	mounts.fd = -1;
}
