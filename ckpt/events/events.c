// SPDX-License-Identifier: GPL-2.0
/* Runs the parts in parts.h at each step of a dump and a restore, and instructs the preloaded library. */
#include "ckpt/events/events.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "ckpt/events/calls/parking.h"
#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "ckpt/proc/namespaces.h"
#include "userland/lib/bpf/inspect/deadlines.h"
#include "userland/lib/util/cleanup.h"

#define EVENTS_FILE "events" /* the images of older releases may lack it */

static json_t *saved;
static json_t *external; /* the job's list of external files */

static int open_images(const struct ckpt_job *j)
{
	return open(j->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int report(struct ckpt_job *j, const char *what, int err)
{
	if (err < 0)
		snprintf(j->error, sizeof(j->error), "cannot %s: %s", what, strerror(-err));
	return err;
}

static int in_ipc_namespace(const struct ckpt_job *j, int (*fn)(void))
{
	_close_ int own = open("/proc/self/ns/ipc", O_RDONLY | O_CLOEXEC);
	int result = own < 0 ? -errno : spaces_enter(j->root, "ipc", CLONE_NEWIPC);

	if (result < 0)
		return result;
	result = fn();
	return setns(own, CLONE_NEWIPC) < 0 ? -errno : result;
}

/* ---- dump ---- */

void ckpt_events_before_round(void)
{
	char id[16];

	parking_export_continuer();
	snprintf(id, sizeof(id), "%u", deadlines_watch());
	setenv(EVENTS_DEADLINES_ENV, id, 1);
}

static void expect_descriptor(void *arg, const struct ckpt_process_fd *f)
{
	pty_unread_data_record_fd_if_pty(f);
}

/* Major number 1 has /dev/null and the like; other devices may be terminals. inotify.c needs the BPF program too. */
static void find_special_fd(void *found, const struct ckpt_process_fd *f)
{
	if ((S_ISCHR(f->st.st_mode) && major(f->st.st_rdev) != 1) ||
	    strcmp(f->link, "anon_inode:inotify") == 0)
		*(bool *)found = true;
}

bool ckpt_events_need_fds(const pid_t *pids)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);
	bool found = false;

	fds_for_each(pids, find_special_fd, &found);
	return found;
}

void ckpt_events_before_dump(struct ckpt_job *j, const pid_t *pids)
{
	const pid_t *examined = j->plain_fds ? nullptr : pids;
	_fds_snapshot_ *snapshot = fds_snapshot_begin(examined);

	ckpt_events_before_round();
	setenv(EVENTS_SAVE_ENV, j->dir, 1);
	if (j->own_ipc)
		in_ipc_namespace(j, mqueues_mount_filesystem); /* fails if the kernel has no such queues */
	if (!json_is_array(j->external))
		j->external = json_array();
	external = j->external;
	saved = json_object();
	fds_for_each(examined, expect_descriptor, nullptr);
}

static void examine_frozen_fd(void *arg, const struct ckpt_process_fd *f)
{
	mqueues_mark_fd_external(f, external);
	procfs_fds_save_as_external(f, external, saved);
	pipe_owner_save(f, saved);
}

void ckpt_events_frozen(const pid_t *pids)
{
	pty_unread_data_read_from_terminals(pids);
	fds_for_each(pids, examine_frozen_fd, nullptr);
}

static int save_ipc(void)
{
	sysv_save(saved);
	return mqueues_save_queues(saved);
}

static int write_saved(int dir)
{
	_close_ int fd =
		openat(dir, EVENTS_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);

	return fd < 0 || json_dumpfd(saved, fd, JSON_COMPACT) < 0 ? -errno : 0;
}

int ckpt_events_save(struct ckpt_job *j)
{
	_close_ int dir = open_images(j);
	int err;

	err = report(j, "save the unread data of a terminal", pty_unread_data_add_to_saved_state(saved));
	err = err ?: report(j, "save an event descriptor", notification_fds_save_state(dir, saved));
	err = err ?: report(j, "save a ping socket", ping_sockets_patch_images(dir));
	if (!err && j->own_ipc)
		err = report(j, "save the application's message queues", in_ipc_namespace(j, save_ipc));
	next_pid_save(saved, j->root);
	return err ?: report(j, "write to the image directory", write_saved(dir));
}

/* ---- restore ---- */

void ckpt_events_before_restore(const struct ckpt_job *j)
{
	parking_export_continuer();
	setenv(EVENTS_LOAD_ENV, j->dir, 1);
}

static int read_saved(int dir)
{
	_close_ int fd = openat(dir, EVENTS_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

	if (fd < 0)
		return errno == ENOENT && (saved = json_object()) ? 0 : -errno;
	saved = json_loadfd(fd, 0, nullptr);
	return json_is_object(saved) ? 0 : -EPROTO;
}

int ckpt_events_patch(struct ckpt_job *j)
{
	_close_ int dir = open_images(j);
	int err = read_saved(dir) ?: notification_fds_patch_images(dir, saved) ?: mqueues_patch_images(dir, saved) ?: process_timers_patch_images(dir);

	err = err ?: procfs_fds_patch_images(dir, saved);
	pty_unread_data_patch_images(dir, saved);
	return report(j, "read the timers and file descriptors in the images", err);
}

static int load_ipc(void)
{
	return sysv_restore(saved) ?: mqueues_restore_queues(saved);
}

int ckpt_events_load(struct ckpt_job *j)
{
	_close_ int dir = open_images(j);
	int err = report(j, "restore an event descriptor",
			 notification_fds_restore_state(dir, saved, j->shadow || j->tcp == CKPT_TCP_CLOSED));

	err = err ?: report(j, "bind a ping socket", ping_sockets_rebind_after_restore(dir));
	err = err ?: report(j, "restore the unread data of a terminal", pty_unread_data_restore(saved));
	if (!err && j->own_ipc)
		err = report(j, "restore the application's IPC objects", in_ipc_namespace(j, load_ipc));
	return err;
}

void ckpt_events_continue_pids(const struct ckpt_job *j)
{
	next_pid_restore(saved, j->root);
}
