// SPDX-License-Identifier: GPL-2.0
/*
 * Incremental pre-copy of data directories. A file that was sent counts as unchanged if its inode, mode,
 * size and ctime are the same: every change updates ctime, and user space cannot set it.
 *
 * This test misses two cases, so such files are always sent again. One is a file changed so shortly before
 * the scan that a later change could get the same ctime. The other is a file with a shared writable
 * mapping, which updates ctime only on the first write.
 */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "ckpt/datadir/data.h"
#include "ckpt/datadir/data_int.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/image/root.h"

#define DEPTH	      16	   /* directories that nftw() keeps open */
#define SAME_TIME     1000000000LL /* ns; file timestamps are coarse */
#define SCAN_ATTEMPTS 20	   /* scan attempts; a vanishing directory aborts nftw() */

struct seen {
	int64_t ctime_ns;
	uint64_t size, allocated, ino;
	uint32_t mode;
	uint8_t again;	/* ctime is unreliable, so send the file again */
	uint8_t by_tar; /* source: tar sends it in this iteration */
	uint8_t there;	/* target: already copied in an earlier iteration */
	uint8_t linked; /* has other hard links */
	char *path;	/* relative path; "." for the directory itself */
};

struct list {
	struct seen *v;
	size_t n, room;
};

/* State of the current scan. It is global because nftw() passes no user argument. */
static struct {
	struct list *list;
	int top;
	size_t prefix;
	int64_t began_ns;
	bool frozen;
	bool silent; /* the file system does not update ctime on writes through a mapping */
} walk;

static int64_t ns(const struct timespec *ts)
{
	return ts->tv_sec * 1000000000LL + ts->tv_nsec;
}

static void list_free(struct list *l)
{
	for (size_t i = 0; i < l->n; i++)
		free(l->v[i].path);
	free(l->v);
	*l = (struct list){0};
}

static int by_path(const void *a, const void *b)
{
	return strcmp(((const struct seen *)a)->path, ((const struct seen *)b)->path);
}

static struct seen *list_find(const struct list *l, const char *path)
{
	struct seen key = {.path = (char *)path};

	return l->n ? bsearch(&key, l->v, l->n, sizeof(key), by_path) : nullptr;
}

/* Takes ownership of s->path. */
static void list_add(struct list *l, const struct seen *s)
{
	l->v = grow(l->v, &l->room, l->n * sizeof(*s), sizeof(*s));
	l->v[l->n++] = *s;
}

static const char *relative_path(const char *path)
{
	return path[walk.prefix] == '/' ? path + walk.prefix + 1 : ".";
}

static int record_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	struct seen s = {.ctime_ns = ns(&st->st_ctim),
			 .size = (uint64_t)st->st_size,
			 .allocated = (uint64_t)st->st_blocks * S_BLKSIZE,
			 .ino = st->st_ino,
			 .mode = st->st_mode,
			 .linked = !S_ISDIR(st->st_mode) && st->st_nlink > 1};

	if (type == FTW_NS /* removed since readdir() */ || data_mount_hides(walk.top, relative_path(path)))
		return 0;
	/* An empty file has no page that a mapping could write. */
	s.again = s.ctime_ns + SAME_TIME > walk.began_ns || (walk.silent && S_ISREG(st->st_mode) && s.size);
	if (!s.again && !walk.frozen && S_ISREG(st->st_mode))
		data_file_await_writes(path);
	s.path = must(strdup(relative_path(path)));
	list_add(walk.list, &s);
	return 0;
}

/*
 * Removes duplicate paths, which occur when an entry is replaced during the scan. A directory wins, because
 * the list may contain its children.
 */
static void drop_duplicates(struct list *l)
{
	size_t n = 0;

	for (size_t i = 0; i < l->n; i++) {
		struct seen s = l->v[i], *last = n ? &l->v[n - 1] : nullptr;

		if (!last || strcmp(last->path, s.path) != 0) {
			l->v[n++] = s;
			continue;
		}
		free(s.path);
		s.path = last->path;
		if (S_ISDIR(s.mode))
			*last = s;
	}
	l->n = n;
}

static int scan_directory(const char *dir, bool frozen, struct list *l)
{
	_close_ int fd = safe_path_open(dir, false);
	int err = fd < 0 ? fd : -ENOENT;
	struct timespec now;
	struct statfs fs;
	char top[64];

	snprintf(top, sizeof(top), "/proc/self/fd/%d/.", fd);

	for (int i = 0; i < SCAN_ATTEMPTS && fd >= 0 && err == -ENOENT; i++) {
		list_free(l);
		clock_gettime(CLOCK_REALTIME, &now);
		walk = (typeof(walk)){.list = l,
				      .top = fd,
				      .prefix = strlen(top),
				      .began_ns = ns(&now),
				      .frozen = frozen,
				      .silent = fstatfs(fd, &fs) == 0 && fs.f_type == TMPFS_MAGIC};
		err = nftw(top, record_entry, DEPTH, FTW_PHYS) < 0 ? -errno : 0;
	}
	if (err)
		return err;
	if (l->n)
		qsort(l->v, l->n, sizeof(*l->v), by_path);
	drop_duplicates(l);
	return 0;
}

/* ---- files mapped for writing ---- */

/* The kernel escapes a newline in a path as \012. */
static void unescape(char *path)
{
	char *to = path;

	while (*path) {
		bool newline = strncmp(path, "\\012", 4) == 0;

		*to++ = newline ? '\n' : *path;
		path += newline ? 4 : 1;
	}
	*to = '\0';
}

/* Marks all hard links of the file, because the name that was mapped may have been unlinked. */
static void mark_mapping(struct list *l, const char *dir, char *mapped, uint64_t ino)
{
	size_t len = strlen(dir);
	char stored[PATH_MAX];
	const char *path;
	struct seen *s;

	unescape(mapped);
	path = image_node_path(mapped, stored);
	if (strncmp(path, dir, len) != 0 || path[len] != '/')
		return;
	s = list_find(l, path + len + 1);
	if (s && s->again)
		return;
	if (s)
		ino = s->ino;
	for (size_t i = 0; i < l->n; i++)
		l->v[i].again |= l->v[i].ino == ino;
}

static void mark_process(struct list *l, const char *dir, const char *pid)
{
	_procfs_ struct procfs maps = procfs_open(atoi(pid), "maps");
	struct procfs_map map;

	while (procfs_next_map(&maps, &map))
		if (procfs_map_writes_file(&map))
			mark_mapping(l, dir, map.path, map.inode);
}

static void mark_mapped(struct list *l, const char *dir)
{
	_free_ char *real = data_dir_resolve_root_owned_symlinks(dir);

	proc_each_process(e)
		if (real)
			mark_process(l, image_root.file ? dir : real, e.name);
}

/* ---- scan state kept between iterations ---- */

static void base_path(char *out, size_t size, const char *base, int i)
{
	snprintf(out, size, "%s/.data-%d", base, i);
}

static int save(const char *base, int i, const struct list *l)
{
	char path[PATH_MAX];
	FILE *f;
	int err = 0;

	base_path(path, sizeof(path), base, i);
	unlink(path); /* may be a hard link into an earlier checkpoint */
	f = fopen(path, "we");
	for (size_t k = 0; f && k < l->n; k++)
		fprintf(f, "%lld %llu %llu %u %u %s%c", (long long)l->v[k].ctime_ns,
			(unsigned long long)l->v[k].size, (unsigned long long)l->v[k].ino, l->v[k].mode,
			l->v[k].again, l->v[k].path, 0);
	if (!f || ferror(f))
		err = -EIO;
	if (f && fclose(f) != 0)
		err = -EIO;
	return err;
}

static int load(const char *base, int i, struct list *l)
{
	char path[PATH_MAX];
	char *line = nullptr;
	size_t room = 0;
	FILE *f;
	int err = 0;

	base_path(path, sizeof(path), base, i);
	f = fopen(path, "re");
	while (f && !err && getdelim(&line, &room, 0, f) > 0) {
		struct seen s = {0};
		unsigned int again = 0;
		int at = 0;

		if (sscanf(line, "%ld %lu %lu %u %u%n", &s.ctime_ns, &s.size, &s.ino, &s.mode, &again, &at) <
		    5) {
			err = -EIO;
			break;
		}
		s.again = again != 0;
		s.path = must(strdup(line + at + 1));
		list_add(l, &s);
	}
	free(line);
	if (f)
		fclose(f);
	return f ? err : -ENOENT;
}

/* ---- source --------------------------------------------------------------------------------- */

static bool is_unchanged(const struct seen *a, const struct seen *b)
{
	return a && !a->again && a->ctime_ns == b->ctime_ns && a->size == b->size && a->ino == b->ino &&
	       a->mode == b->mode;
}

/*
 * Selects the changed files. Their parent directories are selected too, because replacing a file in the
 * copy changes the directory's mtime.
 */
static void select_changed(struct list *l, const struct list *before)
{
	for (size_t i = 0; i < l->n; i++) {
		struct seen *s = &l->v[i], *up;
		char *slash;

		if (is_unchanged(list_find(before, s->path), s))
			continue;
		s->by_tar = 1;
		slash = strrchr(s->path, '/');
		if (slash)
			*slash = '\0';
		up = list_find(l, slash ? s->path : ".");
		if (slash)
			*slash = '/';
		if (up)
			up->by_tar = 1;
	}
}

static int by_inode(const void *a, const void *b)
{
	const struct seen *const *s = a, *const *t = b;

	return ((*s)->ino > (*t)->ino) - ((*s)->ino < (*t)->ino);
}

/*
 * Hard links must be sent together, or the target would get separate files. A link can appear in a new
 * place without the file changing, as when a directory is renamed.
 */
static int select_hard_links(struct list *l)
{
	_free_ struct seen **v = nullptr;
	size_t n = 0;

	for (size_t i = 0; i < l->n; i++)
		n += l->v[i].linked;
	v = must(calloc(n + 1, sizeof(*v)));
	n = 0;
	for (size_t i = 0; i < l->n; i++)
		if (l->v[i].linked)
			v[n++] = &l->v[i];
	qsort(v, n, sizeof(*v), by_inode);
	for (size_t i = 0, end; i < n; i = end) {
		uint8_t by_tar = 0;

		for (end = i; end < n && v[end]->ino == v[i]->ino; end++)
			by_tar |= v[end]->by_tar;
		for (size_t k = i; k < end; k++)
			v[k]->by_tar = by_tar;
	}
	return 0;
}

/* A file that changed or was replaced since the scan is marked to be sent again. */
static int send_large(struct data_blocks *b, struct seen *s)
{
	struct stat st;
	int r;

	if (!s->by_tar)
		return data_block_delta_keep_file_checksums(b, s->path);
	r = data_block_delta_write_changed_blocks(b, s->path, &st);
	s->by_tar = r == 0;
	s->again |= st.st_ino != s->ino || ns(&st.st_ctim) != s->ctime_ns;
	return r < 0 ? r : 0;
}

static int send_blocks(const char *images, const char *base, int i, const char *dir, bool first,
		       struct list *l)
{
	struct data_blocks *b = data_block_delta_begin_round(images, base, i, dir, first);
	int err = b ? 0 : -ENOSPC;

	for (size_t k = 0; !err && k < l->n; k++)
		if (S_ISREG(l->v[k].mode) && l->v[k].size >= DATA_LARGE)
			err = send_large(b, &l->v[k]);
	return b ? data_block_delta_end_round(b) ?: err : err;
}

static int send_space(const char *images, int i, const char *dir, const struct list *l)
{
	_close_ int fd = safe_path_open(dir, false);
	struct data_prealloc_list_writer space = {.images = images, .i = i, .dir = fd};

	for (const struct seen *s = l->v; s < l->v + l->n; s++)
		if (s->by_tar && S_ISREG(s->mode))
			data_prealloc_list_add_file(&space, s->path, s->size, s->allocated);
	return data_prealloc_list_close(&space);
}

static void list_path(char *out, size_t size, const char *images, int i, const char *what)
{
	snprintf(out, size, "%s/data-%d.%s", images, i, what);
}

/* With `all`, writes every entry preceded by its file type. Otherwise writes the names for tar to archive. */
static int write_list(const char *path, const struct list *l, bool all)
{
	FILE *f = fopen(path, "we");
	int err = f ? 0 : -errno;

	for (size_t i = 0; f && i < l->n; i++) {
		if (all)
			fprintf(f, "%u %s%c", l->v[i].mode & S_IFMT, l->v[i].path, 0);
		else if (l->v[i].by_tar)
			fprintf(f, "%s%c", l->v[i].path, 0);
	}
	if (f && (ferror(f) | (fclose(f) != 0)))
		err = -ENOSPC;
	return err;
}

/*
 * Marks a file that tar did not find to be sent again, because its directory may have been renamed briefly.
 */
static void mark_vanished(void *arg, const char *name)
{
	struct list *l = arg;
	struct seen *s = strchr(name, '\\') ? nullptr : list_find(l, name);

	if (s)
		s->again = 1;
	for (size_t i = 0; !s && i < l->n; i++)
		l->v[i].again |= l->v[i].by_tar;
}

static bool has_selection(const struct list *l)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->v[i].by_tar)
			return true;
	return false;
}

static int archive_selection(struct data_tar_invocation *t, const char *archive, const char *names,
			     const struct list *l)
{
	int err;

	t->changed = false;
	if (!has_selection(l))
		return data_tar_create_empty(archive);
	err = write_list(names, l, false) ?: data_tar_create(t, archive, names);
	unlink(names);
	return err;
}

/* Leaves the recently changed files, or `all` files, to the next iteration. */
static void postpone_files(struct list *l, bool all)
{
	for (struct seen *s = l->v; s < l->v + l->n; s++) {
		if (!s->by_tar || !S_ISREG(s->mode) || !(all || s->again))
			continue;
		s->by_tar = 0;
		s->again = 1;
	}
}

/*
 * If a sparse file, such as a core dump, grows while tar reads it, tar writes a map that exceeds the file's
 * size and cannot be extracted. The archive is then written again with fewer files.
 */
static int pack(const char *images, int i, const char *dir, bool frozen, struct list *l,
		char error[CKPT_ERROR_MAX])
{
	_close_ int fd = safe_path_open(dir, false);
	struct data_tar_invocation t = {.dir = fd, .frozen = frozen, .gone = mark_vanished, .arg = l};
	char archive[PATH_MAX], names[PATH_MAX];
	int err;

	data_dir_build_archive_path(archive, sizeof(archive), images, i);
	list_path(names, sizeof(names), images, i, "names");
	err = fd < 0 ? fd : archive_selection(&t, archive, names, l);
	for (int retry = 0; retry < 2 && !err && t.changed && !data_tar_is_valid(fd, archive); retry++) {
		postpone_files(l, retry > 0);
		err = archive_selection(&t, archive, names, l);
	}
	snprintf(error, CKPT_ERROR_MAX, "%s", t.why);
	return err;
}

static int round_one(const char *images, const char *base, int i, const char *dir, bool first, bool frozen,
		     char error[CKPT_ERROR_MAX])
{
	struct list now = {0}, before = {0};
	char all[PATH_MAX];
	int err;

	list_path(all, sizeof(all), images, i, "list");
	err = first ? 0 : load(base, i, &before);
	/* Events that pre-copy put into the application's fanotify group would block the migration. */
	if (frozen || data_watch_find(nullptr, dir) == DATA_UNWATCHED)
		err = err ?: scan_directory(dir, frozen, &now);
	if (!err) {
		mark_mapped(&now, dir);
		select_changed(&now, &before);
		err = select_hard_links(&now) ?: send_space(images, i, dir, &now);
		err = err ?: send_blocks(images, base, i, dir, first, &now);
		err = err ?: write_list(all, &now, true) ?: pack(images, i, dir, frozen, &now, error);
		err = err ?: save(base, i, &now);
	}
	list_free(&now);
	list_free(&before);
	return err;
}

int data_dirs_archive_precopy_round(const char *images, const char *base, char *const *dirs, bool first,
				    bool frozen, char error[CKPT_ERROR_MAX])
{
	char why[CKPT_ERROR_MAX] = "";

	for (int i = 0; dirs && dirs[i]; i++) {
		int err = round_one(images, base, i, dirs[i], first, frozen, why);

		if (!err)
			continue;
		snprintf(error, CKPT_ERROR_MAX, "cannot archive %s: %.300s; check the free space in %s",
			 dirs[i], *why ? why : strerror(-err), images);
		return -EIO;
	}
	return 0;
}

/* ---- target ----------------------------------------------------------------------------------- */

static int load_list(const char *path, struct list *l)
{
	FILE *f = fopen(path, "re");
	char *line = nullptr;
	size_t room = 0;
	int err = f ? 0 : -ENOENT;

	while (f && !err && getdelim(&line, &room, 0, f) > 0) {
		struct seen s = {0};
		int at = 0;

		err = sscanf(line, "%u%n", &s.mode, &at) == 1 && line[at] == ' ' ? 0 : -EIO;
		if (err)
			break;
		s.path = must(strdup(line + at + 1));
		list_add(l, &s);
	}
	free(line);
	if (f)
		fclose(f);
	return err;
}

/* Removes entries that no longer exist on the source or whose file type has changed. */
static int prune(const char *path, const struct stat *st, int type, struct FTW *at)
{
	const char *name = relative_path(path);
	struct seen *s = list_find(walk.list, name);

	if (s && s->mode == (st->st_mode & S_IFMT))
		s->there = 1;
	else if (strcmp(name, ".") != 0)
		remove(path);
	return 0;
}

static int prune_all(int copy, struct list *l)
{
	char top[64];

	snprintf(top, sizeof(top), "/proc/self/fd/%d/.", copy);
	walk = (typeof(walk)){.list = l, .prefix = strlen(top)};
	return nftw(top, prune, DEPTH, FTW_PHYS | FTW_DEPTH) < 0 ? -errno : 0;
}

/*
 * Verifies that every listed file has arrived. Sockets are exempt: tar skips them and CRIU binds them
 * again.
 */
static int verify_complete(int copy, const struct list *l, char error[CKPT_ERROR_MAX])
{
	struct stat st;

	for (size_t i = 0; i < l->n; i++) {
		if (l->v[i].there || S_ISSOCK(l->v[i].mode) ||
		    fstatat(copy, l->v[i].path, &st, AT_SYMLINK_NOFOLLOW) == 0)
			continue;
		snprintf(error, CKPT_ERROR_MAX, "%.900s is missing from the transferred data", l->v[i].path);
		return -EIO;
	}
	return 0;
}

static int apply_round(const char *images, int i, const char *dir, bool first, bool frozen,
		       char error[CKPT_ERROR_MAX])
{
	_close_ int copy = first ? data_copy_make(dir) : data_copy_open(dir);
	struct data_tar_invocation t = {.dir = copy, .frozen = frozen};
	char archive[PATH_MAX], all[PATH_MAX];
	struct list l = {0};
	int err;

	data_dir_build_archive_path(archive, sizeof(archive), images, i);
	list_path(all, sizeof(all), images, i, "list");
	err = copy < 0 ? copy : load_list(all, &l);
	if (!err && !first)
		err = prune_all(copy, &l);
	err = err ?: data_block_delta_apply(images, i, copy);
	if (!err) {
		err = data_tar_extract_and_remove_archive(&t, archive);
		snprintf(error, CKPT_ERROR_MAX, "%s", t.why);
	}
	err = err ?: data_prealloc_list_apply(images, i, copy);
	if (!err && frozen)
		err = verify_complete(copy, &l, error);
	/* Sync now so that the final iteration does not have to wait for this data. */
	if (!err && !frozen && syncfs(copy) < 0)
		err = -errno;
	list_free(&l);
	unlink(all);
	return err;
}

int data_dirs_apply_precopy_round(const char *images, char *const *dirs, bool first, bool frozen,
				  char error[CKPT_ERROR_MAX])
{
	char why[CKPT_ERROR_MAX] = "";

	for (int i = 0; dirs && dirs[i]; i++) {
		int err = apply_round(images, i, dirs[i], first, frozen, why);

		if (!err)
			continue;
		snprintf(error, CKPT_ERROR_MAX, "cannot extract %s: %.300s; check the free space", dirs[i],
			 *why ? why : strerror(-err));
		return -EIO;
	}
	return 0;
}
