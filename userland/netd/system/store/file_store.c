// SPDX-License-Identifier: GPL-2.0
/*
 * Looks up and adds files in the file store. A file is written as an O_TMPFILE and linked when complete. It
 * is not synced: every lookup verifies the digest, so a file damaged by a power failure or a disk error is
 * stored again.
 */
#include "file_store.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>

#include "file_store_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/system/write_all.h"

#define CHUNK	 (256 * 1024)
#define DIR_MODE 0711

static pthread_mutex_t names_lock = PTHREAD_MUTEX_INITIALIZER;

void file_store_lock(void)
{
	pthread_mutex_lock(&names_lock);
}

void file_store_unlock(void)
{
	pthread_mutex_unlock(&names_lock);
}

/* ---- paths ---- */

/* Returns true for a canonical absolute path, without empty, "." or ".." components. */
static bool is_plain(const char *path)
{
	bool plain = *path == '/';

	while (plain && *path) {
		size_t n = strcspn(++path, "/");

		plain = n && !(n <= 2 && strncmp(path, "..", n) == 0);
		path += n;
	}
	return plain;
}

int file_store_path(const char *dir, const char *digest, const char *path, char out[PATH_MAX])
{
	if (!digest_is_valid(digest) || !is_plain(path))
		return -EINVAL;
	return snprintf(out, PATH_MAX, "%s/%s%s", dir, digest, path) < PATH_MAX ? 0 : -ENAMETOOLONG;
}

bool file_store_origin(const char *dir, const char *stored, char digest[DIGEST_SIZE], const char **path)
{
	size_t len = strlen(dir);

	if (strncmp(stored, dir, len) != 0 || stored[len] != '/')
		return false;
	snprintf(digest, DIGEST_SIZE, "%s", stored + len + 1);
	*path = stored + len + 1 + strlen(digest);
	return digest_is_valid(digest) && is_plain(*path);
}

mode_t file_store_mode(mode_t had, bool closed)
{
	if (!closed && had & S_IROTH)
		return had & 0755;
	return had & 0111 ? 0500 : 0400;
}

/* ---- directory operations ---- */

int file_store_open(const char *dir)
{
	char at[PATH_MAX];
	int err = safe_path(dir, at), fd = err ? -1 : open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0)
		return err ?: -errno;
	if (!(st.st_mode & 022))
		return fd;
	close(fd); /* safe_path() accepts sticky directories, which is not enough here */
	return -EPERM;
}

int file_store_open_in(int store, const char *name, int flags)
{
	const struct open_how how = {.flags = (unsigned int)flags | O_CLOEXEC,
				     .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
	long fd = syscall(SYS_openat2, store, name, &how, sizeof(how));

	return fd < 0 ? -errno : (int)fd;
}

/* New directories are searchable but not listable, regardless of the umask. */
static int make_dir(int above, const char *name)
{
	if (mkdirat(above, name, DIR_MODE) == 0)
		return fchmodat(above, name, DIR_MODE, 0) < 0 ? -errno : 0;
	return errno == EEXIST ? 0 : -errno;
}

static int make_store(const char *dir)
{
	const char *last;
	_close_ int above = safe_path_above(dir, &last, true);

	return above < 0 ? above : make_dir(above, last) ?: file_store_open(dir);
}

/* Creates and opens the parent directory of `name`. Sets *last to the final path component. */
static int make_parents(int store, const char *name, const char **last)
{
	_close_ int at = file_store_open_in(store, ".", O_PATH | O_DIRECTORY);
	const char *slash;

	for (; at >= 0 && (slash = strchr(name, '/')); name = slash + 1) {
		char step[NAME_MAX + 1];
		int above = at;

		if (snprintf(step, sizeof(step), "%.*s", (int)(slash - name), name) >= (int)sizeof(step))
			return -ENAMETOOLONG;
		at = make_dir(above, step) ?: file_store_open_in(above, step, O_PATH | O_DIRECTORY);
		close(above);
	}
	*last = name;
	return take_fd(at);
}

int file_store_remove(int store, const char *name, int flags)
{
	const char *slash = strrchr(name, '/');
	_close_ int above = -1;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%.*s", slash ? (int)(slash - name) : 1, slash ? name : ".");
	above = file_store_open_in(store, path, O_PATH | O_DIRECTORY);
	if (above < 0)
		return above;
	return unlinkat(above, slash ? slash + 1 : name, flags) < 0 ? -errno : 0;
}

void file_store_prune(int store, const char *name)
{
	char path[PATH_MAX], *slash;

	snprintf(path, sizeof(path), "%s", name);
	while ((slash = strrchr(path, '/'))) {
		*slash = '\0';
		file_store_remove(store, path, AT_REMOVEDIR);
	}
}

/* ---- lookup ---- */

/*
 * Opens a file for reading and verifies its digest. Returns the fd, -EBADMSG if it is damaged, or another
 * -errno.
 */
static int open_verified(int store, const char *digest, const char *name)
{
	_close_ int fd = file_store_open_in(store, name, O_RDONLY | O_NONBLOCK);
	char is[DIGEST_SIZE];
	int err = fd < 0 ? fd : digest_of(fd, is);

	return err ?: strcmp(is, digest) != 0 ? -EBADMSG : take_fd(fd);
}

/*
 * Updates the last-use time. The caller holds the lock. The time is kept on the digest's directory, because
 * touching the file would invalidate its cached digest. It is set explicitly because the file system's
 * clock is too coarse for a sweep to see the change.
 */
static bool renew(int store, const char *digest, int fd)
{
	struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}};
	struct stat st;

	clock_gettime(CLOCK_REALTIME, &times[1]);
	return fstat(fd, &st) == 0 && st.st_nlink &&
	       utimensat(store, digest, times, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Returns false if the file is missing or damaged, or if a sweep has just removed it. */
static bool lookup_and_renew(int store, const char *digest, const char *name)
{
	_close_ int fd = open_verified(store, digest, name);
	bool there;

	file_store_lock();
	there = fd >= 0 && renew(store, digest, fd);
	file_store_unlock();
	return there;
}

bool file_store_has(const char *dir, const char *digest, const char *path)
{
	_close_ int store = file_store_open(dir);
	char full[PATH_MAX];

	return store >= 0 && file_store_path(dir, digest, path, full) == 0 &&
	       lookup_and_renew(store, digest, full + strlen(dir) + 1);
}

/* ---- adding files ---- */

/* Copies `size` bytes. If `to` is -1, the data is discarded. */
static int copy_data(int from, int to, uint64_t size, struct digest_sum *sum)
{
	_free_ char *chunk = must(malloc(CHUNK));
	int err = 0;

	while (!err && size) {
		ssize_t n = read(from, chunk, size < CHUNK ? (size_t)size : CHUNK);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? -errno : -EPIPE;
		err = to < 0 ? 0 : write_all(to, chunk, (size_t)n);
		if (sum)
			digest_add(sum, chunk, (size_t)n);
		size -= (uint64_t)n;
	}
	return err;
}

/* Preallocates the file, so that a full disk is detected before any input is read. */
static int reserve(int fd, uint64_t size)
{
	if (size > INT64_MAX)
		return -EFBIG;
	return !size || fallocate(fd, 0, 0, (off_t)size) == 0 || errno == EOPNOTSUPP ? 0 : -errno;
}

/*
 * Receives the data into an unnamed file, which disappears if netd exits. Returns a read-only fd, because a
 * file that is open for writing cannot be executed.
 */
static int receive(int store, const struct file_store_new *f, int from)
{
	_close_ int fd = openat(store, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	int err = fd < 0 ? -errno : reserve(fd, f->size), end, again;
	struct digest_sum *sum;
	char is[DIGEST_SIZE];

	if (err)
		return err;
	sum = digest_begin();
	/* Hash while receiving. A stream that is not read for three seconds breaks (TCP_USER_TIMEOUT). */
	err = copy_data(from, fd, f->size, sum);
	end = digest_end(sum, is);
	err = err ?: end;
	if (!err && strcmp(is, f->digest) != 0)
		err = -EBADMSG;
	if (!err && fchmod(fd, file_store_mode(f->mode, f->closed)) < 0)
		err = -errno;
	if (err)
		return err;
	again = open(fd_path(fd).text, O_RDONLY | O_CLOEXEC);
	return again < 0 ? -errno : again;
}

static int link_file(int store, const char *name, int fd)
{
	const char *last;
	_close_ int above = make_parents(store, name, &last);

	if (above < 0)
		return above;
	return linkat(AT_FDCWD, fd_path(fd).text, above, last, AT_SYMLINK_FOLLOW) < 0 ? -errno : 0;
}

/*
 * Links the file into the store. The caller holds the lock. An intact copy added by another thread is kept,
 * because it may be in use already. A damaged one is replaced.
 */
static int publish(int store, const char *digest, const char *name, int fd)
{
	int err = link_file(store, name, fd);

	if (err == -EEXIST) {
		_close_ int there = open_verified(store, digest, name);

		if (there >= 0)
			return renew(store, digest, there) ? 0 : -EIO;
		if (there == -EBADMSG)
			err = file_store_remove(store, name, 0) ?: link_file(store, name, fd);
	}
	if (err)
		file_store_prune(store, name);
	else
		renew(store, digest, fd);
	return err;
}

int file_store_put(const char *dir, const struct file_store_new *f, int from)
{
	char full[PATH_MAX], *name = full + strlen(dir) + 1;
	int err = file_store_path(dir, f->digest, f->path, full);
	_close_ int store = err ? -1 : make_store(dir);
	_close_ int fd = -1;

	if (store < 0)
		return err ?: store;
	if (lookup_and_renew(store, f->digest, name))
		return copy_data(from, -1, f->size, nullptr);
	fd = receive(store, f, from);
	if (fd < 0)
		return fd;
	file_store_lock();
	err = publish(store, f->digest, name, fd);
	file_store_unlock();
	return err;
}
