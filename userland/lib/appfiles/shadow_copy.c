// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/shadow_copy.h"

#include <sys/file.h>
#include <sys/stat.h>

#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/proto/formats/layer_path.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/write_all.h"

#define MOUNTED_NS \
	(3600 * 1000000000LL) /* until this uptime, a missing copy may be on a disk that is not mounted */

/* The mode of a note whose copy was renamed. A sweep deletes the note, so that a takeover need not wait for the disk. */
#define STAGED 0400

static bool is_staged(int note)
{
	struct stat st;

	return fstat(note, &st) == 0 && (st.st_mode & ALLPERMS) == STAGED;
}

static int open_notes(void)
{
	mkdir(SHADOW_COPIES, 0700);
	return open(SHADOW_COPIES, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

int shadow_copy_make(struct shadow_copy *c, const char *dir, int *copy, int *spare)
{
	_close_ int notes = open_notes();
	int note, err;

	snprintf(c->tag, sizeof(c->tag), "shadow-%08x%08x", arc4random(), arc4random());
	note = notes < 0 ? -1 : openat(notes, c->tag, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (note < 0 || flock(note, LOCK_EX) < 0)
		return -errno;
	err = write_all(note, dir, strlen(dir)) ?: fsync(note) < 0 || fsync(notes) < 0 ? -errno : 0;
	if (err)
		unlinkat(notes, c->tag, 0);
	return err ?: data_copy_make_tagged(dir, c->tag, copy, spare);
}

int shadow_copy_stage(const struct shadow_copy *c, const char *dir)
{
	_close_ int notes = open_notes();
	const int err = data_copy_untag(dir, c->tag);

	if (!err)
		fchmodat(notes, c->tag, STAGED, 0);
	return err;
}

bool shadow_copy_exists(const char *dir)
{
	dir_each(e, opendir(SHADOW_COPIES)) {
		_close_ int note = openat(e.dir, e.name, O_RDONLY | O_CLOEXEC);
		char noted[PATH_MAX] = "";

		if (note >= 0 && !is_staged(note) && read(note, noted, sizeof(noted) - 1) > 0 &&
		    !strcmp(noted, dir))
			return true;
	}
	return false;
}

/* An empty note is about to be locked. */
static void sweep_one(int notes, const char *tag)
{
	_close_ int note = openat(notes, tag, O_RDONLY | O_CLOEXEC);
	char dir[PATH_MAX] = "";
	int err;

	if (note < 0 || flock(note, LOCK_EX | LOCK_NB) < 0 || read(note, dir, sizeof(dir) - 1) < 0 ||
	    *dir != '/')
		return;
	err = data_copy_remove_tagged(dir, tag);
	if (err == -ENOENT && (image_is_layer(dir) || clock_read_ns(CLOCK_BOOTTIME) > MOUNTED_NS))
		err = 0;
	if (!err && data_place_sync(dir) == 0) /* a power cut must not bring back a copy without its note */
		unlinkat(notes, tag, 0);
}

void shadow_copies_sweep(void)
{
	dir_each(e, opendir(SHADOW_COPIES))
		sweep_one(e.dir, e.name);
}
