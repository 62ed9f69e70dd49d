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

/*
 * A note has the directory and the application, each with a NUL. Its mode and time have the rest, so that neither a round
 * nor a takeover has to wait for the disk.
 */
#define UNSTAGED S_IWUSR /* the copy has not been renamed to DIR.netssi */
#define SPARED	 S_IXUSR /* the note's time is that of the last round */

static bool has_flag(int note, mode_t flag)
{
	struct stat st;

	return fstat(note, &st) == 0 && st.st_mode & flag;
}

static void set_flag(int note, mode_t flag, bool on)
{
	struct stat st;

	if (fstat(note, &st) == 0)
		fchmod(note, (st.st_mode & ALLPERMS & ~flag) | (on ? flag : 0));
}

/* Returns false if the note is empty, and thus about to be locked. Release 0.5 names no application. */
static bool read_note(int note, struct spared_copy *s)
{
	char text[sizeof(s->dir) + sizeof(s->app) + 1] = "";

	if (note < 0 || pread(note, text, sizeof(text) - 2, 0) <= 0 || *text != '/')
		return false;
	snprintf(s->dir, sizeof(s->dir), "%.*s", (int)sizeof(s->dir) - 1, text);
	snprintf(s->app, sizeof(s->app), "%.*s", (int)sizeof(s->app) - 1, text + strlen(text) + 1);
	return true;
}

static int open_notes(void)
{
	mkdir(SHADOW_COPIES, 0700);
	return open(SHADOW_COPIES, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int open_note(const struct shadow_copy *c)
{
	_close_ int notes = open_notes();

	return openat(notes, c->tag, O_RDONLY | O_CLOEXEC);
}

int shadow_copy_make(struct shadow_copy *c, const char *app, const char *dir, int *copy, int *spare)
{
	_close_ int notes = open_notes();
	_free_ char *text = nullptr;
	const int len = asprintf(&text, "%s%c%s", dir, 0, app);
	int note, err;

	snprintf(c->tag, sizeof(c->tag), "shadow-%08x%08x", arc4random(), arc4random());
	note = notes < 0 ? -1 : openat(notes, c->tag, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (note < 0 || flock(note, LOCK_EX) < 0)
		return -errno;
	err = (len < 0 ? -ENOMEM : write_all(note, text, (size_t)len + 1))
		      ?: fsync(note) < 0 || fsync(notes) < 0 ? -errno
							     : 0;
	if (err)
		unlinkat(notes, c->tag, 0);
	return err ?: data_copy_make_tagged(dir, c->tag, copy, spare);
}

int shadow_copy_stage(const struct shadow_copy *c, const char *dir)
{
	_close_ int note = open_note(c);
	int err;

	set_flag(note, SPARED, !image_is_layer(dir));
	err = data_copy_untag(dir, c->tag);
	set_flag(note, UNSTAGED, err);
	return err;
}

bool shadow_copy_exists(const char *dir)
{
	dir_each(e, opendir(SHADOW_COPIES)) {
		_close_ int note = openat(e.dir, e.name, O_RDONLY | O_CLOEXEC);
		struct spared_copy s;

		if (read_note(note, &s) && has_flag(note, UNSTAGED) && !strcmp(s.dir, dir))
			return true;
	}
	return false;
}

static void sweep_one(int notes, const char *tag)
{
	_close_ int note = openat(notes, tag, O_RDONLY | O_CLOEXEC);
	struct spared_copy s;
	const char *dir = s.dir;
	int err;

	if (note < 0 || has_flag(note, SPARED) || flock(note, LOCK_EX | LOCK_NB) < 0 || !read_note(note, &s))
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

/* ---- spared copies ---- */

/* The writable layer of an image is of no use without the processes. */
void shadow_copies_spare(const char *app, uint64_t round_ms)
{
	const struct timespec time = {(time_t)(round_ms / 1000), (long)(round_ms % 1000) * 1000000};

	dir_each(e, opendir(SHADOW_COPIES)) {
		_close_ int note = openat(e.dir, e.name, O_RDONLY | O_CLOEXEC);
		struct spared_copy s;

		if (!read_note(note, &s) || strcmp(s.app, app) || image_is_layer(s.dir) ||
		    !has_flag(note, UNSTAGED) || flock(note, LOCK_SH | LOCK_NB) == 0)
			continue;
		futimens(note, (struct timespec[]){time, time});
		set_flag(note, SPARED, true);
	}
}

void shadow_copy_release(const struct shadow_copy *c)
{
	_close_ int note = open_note(c);

	set_flag(note, SPARED, false);
}

static void release_copy_of_app(void *app, const struct spared_copy *s)
{
	if (!strcmp(s->app, app))
		shadow_copy_release(&s->copy);
}

void shadow_copies_release(const char *app)
{
	shadow_copies_for_each_spared(release_copy_of_app, (char *)app);
}

void shadow_copies_for_each_spared(void (*fn)(void *arg, const struct spared_copy *s), void *arg)
{
	dir_each(e, opendir(SHADOW_COPIES)) {
		_close_ int note = openat(e.dir, e.name, O_RDONLY | O_CLOEXEC);
		struct spared_copy s;
		struct stat st;

		if (!read_note(note, &s) || fstat(note, &st) < 0 || !(st.st_mode & SPARED) ||
		    strlen(e.name) >= sizeof(s.copy.tag) || flock(note, LOCK_SH | LOCK_NB) < 0)
			continue;
		strcpy(s.copy.tag, e.name);
		s.round_ms = (uint64_t)st.st_mtim.tv_sec * 1000 + (uint64_t)st.st_mtim.tv_nsec / 1000000;
		fn(arg, &s);
	}
}
