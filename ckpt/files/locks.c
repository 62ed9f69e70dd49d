// SPDX-License-Identifier: GPL-2.0
/*
 * File locks. CRIU reacquires them on the target and blocks indefinitely on a conflict. On shared storage
 * the frozen source process still holds its locks, and releasing them briefly could let another process
 * take them. The target therefore tests the locks first: once with the list built during the check, and
 * again with the images, because the program may have taken more locks in between.
 * handover.h describes the exception for directories that only the application uses.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/files/file_checks.h"
#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/criu_locks.h"
#include "ckpt/files/paths.h"
#include "ckpt/task/locks.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/file_lock.h"
#include "userland/lib/util/grow.h"

#define LOCKS_MAX 64 /* locks listed per file; some databases hold thousands */

/* ---- before the freeze ---- */

static FILE *open_info(const struct ckpt_process_fd *f)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/fdinfo/%d", f->pid, f->fd);
	return fopen(path, "re");
}

void target_require_file_locks_acquirable(json_t *file, const struct ckpt_process_fd *f)
{
	json_t *all = json_object_get(file, "locks") ? json_incref(json_object_get(file, "locks"))
						     : json_array();
	FILE *info = file ? open_info(f) : nullptr;
	char line[512];
	struct file_lock l;

	while (info && json_array_size(all) < LOCKS_MAX && fgets(line, sizeof(line), info))
		if (file_lock_parse(line, &l))
			json_array_append_new(all, file_lock_json(&l));
	if (info)
		fclose(info);
	if (json_array_size(all))
		json_object_set(file, "locks", all);
	json_decref(all);
}

void check_refuse_file_lease(struct migration_check *c, const struct ckpt_process_fd *f)
{
	FILE *info = open_info(f);
	char line[512];

	while (info && fgets(line, sizeof(line), info))
		if (strncmp(line, "lock:", 5) == 0 && strstr(line, "LEASE"))
			migration_check_add_fd(
				c, KIND_LOCK, f, "a file lease (F_SETLEASE) cannot be migrated",
				"restart the application without --calls all; it then runs without leases");
	if (info)
		fclose(info);
}

/* ---- locks in the images ---- */

struct image {
	unsigned char *data;
	struct protobuf_reader messages;
};

static void image_free(struct image *i)
{
	free(i->data);
}

#define _image_ _cleanup_(image_free) struct image

static int image_open(struct image *i, int dir, const char *name, uint32_t kind)
{
	size_t size = 0;
	int err;

	*i = (struct image){0};
	err = criu_image_read_whole_file(dir, name, &i->data, &size);
	if (err)
		return err;
	i->messages = (struct protobuf_reader){i->data, i->data + size};
	return criu_image_check_and_skip_magic(&i->messages, kind);
}

/* Index entry. It maps a file ID to its image entry, or an fd number to its file ID. */
struct known {
	uint64_t number, file;
	struct protobuf_reader entry; /* valid while the image is loaded */
};

struct index {
	struct known *list; /* sorted by number */
	size_t n, size;	    /* elements used, bytes allocated */
};

struct opened {
	int dir; /* image directory */
	struct image files_image;
	struct index files, fds; /* fds belongs to `pid` */
	uint64_t pid;		 /* 0 if no process is loaded */
};

static void opened_free(struct opened *o)
{
	image_free(&o->files_image);
	free(o->files.list);
	free(o->fds.list);
}

static int by_number(const void *a, const void *b)
{
	const struct known *x = a, *y = b;

	return (x->number > y->number) - (x->number < y->number);
}

static void index_messages(struct index *index, struct protobuf_reader messages, unsigned int number,
			   unsigned int file)
{
	struct protobuf_reader m;

	index->n = 0;
	while (criu_image_next_entry(&messages, &m) > 0) {
		struct known k = {protobuf_get_field(m, number).value, protobuf_get_field(m, file).value, m};

		index->list = grow(index->list, &index->size, index->n * sizeof(k), sizeof(k));
		index->list[index->n++] = k;
	}
	if (index->n)
		qsort(index->list, index->n, sizeof(*index->list), by_number);
}

static const struct known *find(const struct index *index, uint64_t number)
{
	const struct known key = {.number = number};

	return index->n ? bsearch(&key, index->list, index->n, sizeof(key), by_number) : nullptr;
}

/*
 * Indexes the fds of a process. Caching one process is enough, because its locks are consecutive in the
 * image.
 */
static void open_process(struct opened *o, uint64_t pid)
{
	_image_ ids = {0}, fds = {0};
	struct protobuf_reader m;
	char image[64];

	if (o->pid == pid)
		return;
	o->pid = pid;
	o->fds.n = 0;
	snprintf(image, sizeof(image), "ids-%u.img", (unsigned int)pid);
	if (image_open(&ids, o->dir, image, CRIU_IMAGE_IDS) < 0 ||
	    criu_image_next_entry(&ids.messages, &m) <= 0)
		return;
	snprintf(image, sizeof(image), "fdinfo-%u.img", (unsigned int)protobuf_get_field(m, IDS_FILES).value);
	if (image_open(&fds, o->dir, image, CRIU_IMAGE_FDINFO) == 0)
		index_messages(&o->fds, fds.messages, FD_NUMBER, FD_ID);
}

/* Looks up the path of a process's fd. Returns false if it has none. */
static bool name_of(struct opened *o, uint64_t pid, uint64_t fd, char name[PATH_MAX])
{
	const struct known *k;
	struct protobuf_reader text;

	open_process(o, pid);
	k = find(&o->fds, fd);
	k = k ? find(&o->files, k->file) : nullptr;
	text = k ? protobuf_get_field(protobuf_get_field(k->entry, ENTRY_FILE).bytes, FILE_NAME).bytes
		 : (struct protobuf_reader){0};
	return text.at && snprintf(name, PATH_MAX, "%.*s", (int)(text.end - text.at), text.at) < PATH_MAX;
}

/*
 * After a handover, the locks are hidden from CRIU and taken after the switchover. A target that failed while it
 * held them would keep the source from taking them back until the file server's lease had expired.
 */
static int defer_locks(int dir, char error[CKPT_ERROR_MAX])
{
	if (renameat(dir, CRIU_LOCKS_NAME, dir, LOCKS_LATE_FILE) == 0 || errno == ENOENT)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot rename the image of the file locks: %s", strerror(errno));
	return -EIO;
}

int ckpt_check_file_locks_available(const char *images, char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_cleanup_(opened_free) struct opened o = {.dir = dir};
	_image_ locks = {0};
	char name[PATH_MAX];
	struct protobuf_reader m;

	if (faccessat(dir, LOCKS_HANDED_FILE, F_OK, 0) == 0)
		return defer_locks(dir, error);
	/* Without locks, the image is missing or empty. CRIU reports any problem with files.img itself. */
	if (image_open(&locks, dir, CRIU_LOCKS_NAME, CRIU_IMAGE_LOCKS) < 0 ||
	    locks.messages.at == locks.messages.end ||
	    image_open(&o.files_image, dir, CRIU_FILES_NAME, CRIU_IMAGE_FILES) < 0)
		return 0;
	index_messages(&o.files, o.files_image.messages, ENTRY_ID, ENTRY_ID);
	while (criu_image_next_entry(&locks.messages, &m) > 0) {
		struct file_lock l = {.whole = protobuf_get_field(m, LOCK_KIND).value & LOCK_KIND_FLOCK,
				      .write = protobuf_get_field(m, LOCK_TYPE).value == F_WRLCK,
				      .start = (int64_t)protobuf_get_field(m, LOCK_START).value,
				      .len = (int64_t)protobuf_get_field(m, LOCK_LENGTH).value};

		if (!name_of(&o, protobuf_get_field(m, LOCK_PID).value, protobuf_get_field(m, LOCK_FD).value,
			     name) ||
		    !file_lock_taken(name, &l))
			continue;
		snprintf(error, CKPT_ERROR_MAX,
			 "%.800s: the application has locked this file, but another process holds the lock "
			 "on the target node",
			 name);
		return -ENOLCK;
	}
	return 0;
}
