// SPDX-License-Identifier: GPL-2.0
/*
 * Implements file_store_sweep(). It lists the idle files, scans all processes once, and removes the listed
 * files that are not in use.
 *
 * Files requested or stored during a sweep survive. A requester checks under the store's lock that the file
 * is still linked, and updates the last-use time of its digest. The sweep removes a file under the same
 * lock, and only if that time is unchanged. So either the sweep sees the new time and keeps the file, or
 * the requester finds the file missing.
 */
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "file_store.h"
#include "file_store_int.h"
#include "file_users.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/pid_mark.h"
#include "userland/lib/image/store.h"

struct idle {
	dev_t dev;
	ino_t ino;
	struct timespec asked;
	bool used;
	char *name;
};

struct list {
	struct idle *v;
	size_t n, room;
};

/* ---- listing idle files ---- */

static void add(struct list *l, const struct stat *st, struct timespec asked, const char *name)
{
	l->v = grow(l->v, &l->room, l->n * sizeof(*l->v), sizeof(*l->v));
	l->v[l->n++] = (struct idle){
		.dev = st->st_dev, .ino = st->st_ino, .asked = asked, .name = must(strdup(name))};
}

static void free_list(struct list *l)
{
	for (size_t i = 0; i < l->n; i++)
		free(l->v[i].name);
	free(l->v);
}

static void remove_empty(int store, const char *name)
{
	file_store_lock();
	file_store_remove(store, name, AT_REMOVEDIR);
	file_store_unlock();
}

static time_t whole_seconds_between(struct timespec from, struct timespec to)
{
	return to.tv_sec - from.tv_sec - (to.tv_nsec < from.tv_nsec);
}

static bool is_named_image(const FTSENT *e)
{
	return e->fts_statp->st_nlink > 1 && strcmp(e->fts_name, IMAGE_FILE) == 0;
}

/*
 * Lists the idle files and returns the total number of files. A directory's fts_number is set if it is not
 * empty. Empty directories, left by an interrupted file_store_put(), are removed. Top-level directories not
 * named after a digest are ignored.
 */
static unsigned int make_list(struct list *l, int store, const char *dir, unsigned int idle_s)
{
	char *const roots[] = {(char *)dir, nullptr};
	FTS *t = fts_open(roots, FTS_COMFOLLOW | FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, nullptr);
	struct timespec now, asked = {};
	size_t above = strlen(dir) + 1;
	unsigned int files = 0;
	FTSENT *e;

	clock_gettime(CLOCK_REALTIME, &now);
	while (t && (e = fts_read(t))) {
		if (e->fts_level == 1 && e->fts_info == FTS_D) {
			asked = e->fts_statp->st_mtim;
			e->fts_number = !digest_is_valid(e->fts_name);
			if (e->fts_number)
				fts_set(t, e, FTS_SKIP);
		}
		if (e->fts_level < 1 || e->fts_info == FTS_D)
			continue;
		if (e->fts_info == FTS_DP && !e->fts_number) {
			remove_empty(store, e->fts_path + above);
			continue;
		}
		e->fts_parent->fts_number = 1;
		if (e->fts_info != FTS_F || e->fts_level == 1)
			continue;
		files++;
		if (whole_seconds_between(asked, now) >= (time_t)idle_s && !is_named_image(e))
			add(l, e->fts_statp, asked, e->fts_path + above);
	}
	if (t)
		fts_close(t);
	return files;
}

/* ---- finding users ---- */

static int compare(const void *a, const void *b)
{
	const struct idle *x = a, *y = b;

	return x->ino != y->ino ? (x->ino > y->ino) - (x->ino < y->ino)
				: (x->dev > y->dev) - (x->dev < y->dev);
}

/* A file may be listed more than once if it was deduplicated with hard links. */
static void mark_used(void *arg, dev_t dev, ino_t ino)
{
	const struct idle used = {.dev = dev, .ino = ino};
	const struct list *l = arg;
	size_t from = 0, to = l->n;

	while (from < to) {
		size_t middle = from + (to - from) / 2;

		if (compare(&l->v[middle], &used) < 0)
			from = middle + 1;
		else
			to = middle;
	}
	for (; from < l->n && compare(&l->v[from], &used) == 0; from++)
		l->v[from].used = true;
}

/* ---- removal ---- */

/*
 * Returns true if the file is unchanged and still unused. The caller holds the lock. A process may have
 * opened the file since the scan, so also try to take a file lease, which fails with EAGAIN in that case.
 * Later opens block until the fd is closed.
 */
static bool is_unused(const struct idle *i, const struct stat *digest, int fd)
{
	struct stat st;

	return digest->st_mtim.tv_sec == i->asked.tv_sec && digest->st_mtim.tv_nsec == i->asked.tv_nsec &&
	       fstat(fd, &st) == 0 && st.st_ino == i->ino && st.st_dev == i->dev &&
	       (pid_mark_unused(fd) || errno != EAGAIN);
}

/* The fd is closed after unlocking, because freeing the file's blocks may wait for the disk. */
static bool remove_unused(int store, const struct idle *i)
{
	_close_ int fd = i->used ? -1 : file_store_open_in(store, i->name, O_RDONLY | O_NONBLOCK);
	char digest[DIGEST_SIZE];
	struct stat st;
	bool removed;

	if (fd < 0)
		return false;
	snprintf(digest, sizeof(digest), "%s", i->name);
	file_store_lock();
	removed = fstatat(store, digest, &st, AT_SYMLINK_NOFOLLOW) == 0 && is_unused(i, &st, fd) &&
		  file_store_remove(store, i->name, 0) == 0;
	if (removed) {
		file_store_prune(store, i->name);
		/* Restore the last-use time for the other files with this digest. */
		utimensat(store, digest, (struct timespec[]){i->asked, i->asked}, AT_SYMLINK_NOFOLLOW);
	}
	file_store_unlock();
	return removed;
}

unsigned int file_store_sweep(const char *dir, unsigned int idle_s)
{
	_cleanup_(free_list) struct list l = {};
	_close_ int store = file_store_open(dir);
	unsigned int files = store < 0 ? 0 : make_list(&l, store, dir, idle_s);

	if (!l.n)
		return files;
	qsort(l.v, l.n, sizeof(*l.v), compare);
	if (file_users_each(mark_used, &l))
		for (size_t i = 0; i < l.n; i++)
			files -= remove_unused(store, &l.v[i]);
	return files;
}
