// SPDX-License-Identifier: GPL-2.0
/* Parses, serializes and tests file locks; see file_lock.h. */
#include "userland/lib/appfiles/file_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

bool file_lock_parse(const char *line, struct file_lock *l)
{
	char kind[16], type[16], end[24];
	long long start, last;

	if (sscanf(line, "lock: %*s %15s %*s %15s %*s %*s %lld %23s", kind, type, &start, end) != 4 ||
	    (strcmp(kind, "FLOCK") != 0 && strcmp(kind, "POSIX") != 0 && strcmp(kind, "OFDLCK") != 0))
		return false;
	*l = (struct file_lock){
		.whole = strcmp(kind, "FLOCK") == 0, .write = strcmp(type, "WRITE") == 0, .start = start};
	if (sscanf(end, "%lld", &last) == 1)
		l->len = last - start + 1;
	return true;
}

json_t *file_lock_json(const struct file_lock *l)
{
	return json_pack("[bbII]", l->whole, l->write, (json_int_t)l->start, (json_int_t)l->len);
}

bool file_lock_load(json_t *o, struct file_lock *l)
{
	json_int_t start, len;
	int whole, write;

	if (json_unpack(o, "[bbII]", &whole, &write, &start, &len) < 0 || start < 0 || len < 0)
		return false;
	*l = (struct file_lock){.whole = whole, .write = write, .start = start, .len = len};
	return true;
}

/*
 * Opens regular files only, because opening other types can have side effects. Tries O_RDWR first, because
 * NFS requires write access for an exclusive lock.
 */
static int open_regular(const char *path)
{
	_close_ int at = open(path, O_PATH | O_CLOEXEC);
	struct stat st;
	int fd;

	if (at < 0 || fstat(at, &st) < 0 || !S_ISREG(st.st_mode))
		return -1;
	fd = open(fd_path(at).text, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	return fd < 0 ? open(fd_path(at).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : fd;
}

bool file_lock_taken(const char *path, const struct file_lock *l)
{
	struct flock other = {.l_type = l->write ? F_WRLCK : F_RDLCK,
			      .l_whence = SEEK_SET,
			      .l_start = l->start,
			      .l_len = l->len};
	_close_ int fd = open_regular(path);

	if (fd < 0)
		return false;
	if (l->whole)
		return flock(fd, (l->write ? LOCK_EX : LOCK_SH) | LOCK_NB) < 0 && errno == EWOULDBLOCK;
	return fcntl(fd, F_OFD_GETLK, &other) == 0 && other.l_type != F_UNLCK;
}
