// SPDX-License-Identifier: GPL-2.0
/*
 * Manages the image directories of migrations. A directory is renamed before it is deleted, so that a new
 * migration can reuse its path. A worker does the deletion, because freeing much memory on the event loop
 * could cost the lease.
 */
#include "image_dirs.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "migration_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/log.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/proto/formats/queued.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/hold/reinject.h"
#include "userland/lib/util/text/format.h"

#define QUEUED_BYTES  (64 << 20) /* limited because the file is read into memory and reinjected at once */
#define QUEUED_REMEDY "the affected clients must repeat their requests"

struct drop {
	uv_work_t work;
	char dir[sizeof(MOVE_IMAGE_DIR) + APP_NAME_MAX + 32];
};

static int drop_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
	remove(path);
	return 0;
}

static void drop_files(uv_work_t *work)
{
	struct drop *d = work->data;

	made_files_undo(d->dir); /* undo the files created by the killed restore */
	nftw(d->dir, drop_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void dropped(uv_work_t *work, int status)
{
	free(work->data);
}

static bool any_app_running(void)
{
	dir_each(e, opendir(SUPERVISOR_DIR))
		if (*e.name != '.')
			return true;
	return false;
}

void move_images_mount_tmpfs(void)
{
	struct statx sx;

	if (mkdir(MOVE_IMAGE_DIR, 0700) < 0 && errno != EEXIST)
		return;
	if (statx(AT_FDCWD, MOVE_IMAGE_DIR, 0, STATX_TYPE, &sx) < 0 ||
	    sx.stx_attributes & STATX_ATTR_MOUNT_ROOT)
		return;
	/* Running applications may have a mount namespace that new mounts do not propagate to. */
	if (!any_app_running() && mount("netssi", MOVE_IMAGE_DIR, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC,
					"mode=0700,size=" MOVE_IMAGE_ROOM) < 0)
		log_info("cannot mount a tmpfs for migration images, storing them in " NETD_RUN_DIR ": %s",
			 strerror(errno));
}

static void drop_directory(uv_loop_t *loop, const char *name)
{
	static unsigned int n;
	struct drop *d = must(calloc(1, sizeof(*d)));
	char dir[sizeof(d->dir)];

	d->work.data = d;
	snprintf(dir, sizeof(dir), MOVE_IMAGE_DIR "/%s", name);
	snprintf(d->dir, sizeof(d->dir), MOVE_IMAGE_DIR "/.%d.%u", getpid(), n++);
	if (rename(dir, d->dir) < 0) {
		if (errno != ENOENT)
			log_warn("cannot remove %s: %s", dir, strerror(errno));
		free(d);
		return;
	}
	uv_queue_work(loop, &d->work, drop_files, dropped);
}

void move_images_remove_leftovers(uv_loop_t *loop, const char *app)
{
	_free_ char *round = must_format("%s+round", app); /* of a shadow; see run/shadow/outbox.c */

	drop_directory(loop, app);
	drop_directory(loop, round);
}

void move_images_remove_orphans(struct netd *n)
{
	char app[APP_NAME_MAX];

	dir_each(e, opendir(MOVE_IMAGE_DIR)) {
		const bool is_being_dropped = *e.name == '.' && atoi(e.name + 1) == getpid();

		snprintf(app, sizeof(app), "%.*s", (int)strcspn(e.name, "+"), e.name);
		if (e.type == DT_DIR && !is_being_dropped &&
		    supervisors_connect_by_app_name(apps_get_supervisor_connections(n->apps), app) < 0 &&
		    !tables_read_migration_record(&n->sets, app, nullptr, nullptr))
			drop_directory(n->loop, e.name);
	}
}

/* Keep only the records of one kind, in place. Returns their total size. */
static size_t filter_records(int kind, uint8_t *file, size_t size)
{
	size_t at = 0, begin = 0, kept = 0;
	const uint8_t *data;
	struct queued q;

	for (; queued_next(file, size, &at, &q, &data); begin = at) {
		if (q.kind != kind)
			continue;
		memmove(file + kept, file + begin, at - begin);
		kept += at - begin;
	}
	return kept;
}

static int open_queued(const char *app, const char *images, int flags)
{
	char path[PATH_MAX];

	if (images)
		snprintf(path, sizeof(path), "%s/" QUEUED_FILE, images);
	else
		snprintf(path, sizeof(path), MOVE_IMAGE_DIR "/%s/" QUEUED_FILE, app);
	return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

int move_images_open_socket_queue_file(const char *app)
{
	return open_queued(app, nullptr, O_RDONLY | O_CREAT);
}

void move_images_save_half_open_conns(struct datapath *dp, const char *app)
{
	size_t size = 0;
	_free_ uint8_t *records = datapath_list_half_open_conns(dp, app, &size);
	_close_ int fd = -1;

	if (!size)
		return;
	fd = open_queued(app, nullptr, O_WRONLY | O_CREAT | O_APPEND);
	if (fd < 0 || write(fd, records, size) != (ssize_t)size)
		loss_report(app, KIND_CONNECTIONS, "the affected clients must connect again",
			    "cannot save the TCP handshakes in progress: %s", strerror(errno));
}

static void each_queued(int fd, void (*fn)(void *arg, const struct queued *q), void *arg)
{
	const uint8_t *data;
	struct queued q;
	struct stat st;
	void *file;

	if (fd < 0 || fstat(fd, &st) < 0)
		return;
	file = mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (file == MAP_FAILED)
		return;
	for (size_t at = 0; queued_next(file, (size_t)st.st_size, &at, &q, &data);)
		fn(arg, &q);
	munmap(file, (size_t)st.st_size);
}

void move_images_for_each_queued(const char *app, void (*fn)(void *arg, const struct queued *q), void *arg)
{
	_close_ int fd = open_queued(app, nullptr, O_RDONLY);

	each_queued(fd, fn, arg);
}

static void count_record(void *n, const struct queued *q)
{
	++*(size_t *)n;
}

void move_images_check_socket_queues(int fd, json_t *losses)
{
	struct stat st = {0};
	size_t records = 0;

	fstat(fd, &st);
	if ((size_t)st.st_size > REINJECT_RECORDS_MAX * sizeof(struct queued))
		each_queued(fd, count_record, &records);
	if (st.st_size > QUEUED_BYTES || records > REINJECT_RECORDS_MAX)
		blockers_add(losses,
			     answer_blocker(KIND_CONNECTIONS, "", "try again after the program has read them",
					    "the unread datagrams and unaccepted connections exceed the "
					    "limit of %d MiB or %d in number",
					    QUEUED_BYTES >> 20, REINJECT_RECORDS_MAX));
}

void move_images_reinject_socket_queues(struct datapath *dp, const char *app, const char *images, int kind)
{
	_close_ int fd = open_queued(app, images, O_RDONLY);

	move_images_reinject_socket_queues_from_fd(dp, app, fd, kind);
}

void move_images_reinject_socket_queues_from_fd(struct datapath *dp, const char *app, int fd, int kind)
{
	_free_ uint8_t *file = nullptr;
	struct stat st;
	size_t size;

	if (fd < 0 || fstat(fd, &st) < 0 || st.st_size <= 0)
		return;
	/* The connections of a rollback can lie behind any number of datagrams. */
	size = kind == QUEUED_CONNECTION || st.st_size < QUEUED_BYTES ? (size_t)st.st_size : QUEUED_BYTES;
	if ((size_t)st.st_size > size)
		loss_report(
			app, KIND_CONNECTIONS, QUEUED_REMEDY,
			"%lld bytes of unread datagrams and unaccepted connections exceed the limit of %d "
			"MiB and were lost",
			(long long)st.st_size - QUEUED_BYTES, QUEUED_BYTES >> 20);
	file = must(malloc(size));
	if (read(fd, file, size) != (ssize_t)size) {
		loss_report(app, KIND_CONNECTIONS, QUEUED_REMEDY,
			    "cannot read the unread datagrams and unaccepted connections: %s",
			    strerror(errno));
		return;
	}
	if (kind)
		size = filter_records(kind, file, size);
	if (size)
		datapath_hold_set_saved_packets(dp, app, take_ptr(file), size);
}
