// SPDX-License-Identifier: GPL-2.0
/* Stores the records in the image directory of a checkpoint.  */
#include "connstate.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/write_all.h"

#define FILE_NAME "connstate"
#define FILE_MAX  (32 << 20)

static int open_file(const char *dir, int flags)
{
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof(path), "%s/" FILE_NAME, dir);
	fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
	return fd < 0 ? -errno : fd;
}

int connstate_write_file(const struct connstate_records *records, const char *dir)
{
	size_t len;
	_free_ uint8_t *data = connstate_encode(records->at, records->n, &len);
	_close_ int fd = len ? open_file(dir, O_WRONLY | O_CREAT | O_EXCL) : -1;

	if (!len)
		return 0;
	return fd < 0 ? fd : write_all(fd, data, len);
}

int connstate_read_file(struct connstate_records *records, const char *dir)
{
	_close_ int fd = open_file(dir, O_RDONLY);
	_free_ uint8_t *data = nullptr;
	struct stat st;

	if (fd < 0)
		return fd == -ENOENT ? 0 : fd;
	if (fstat(fd, &st) < 0)
		return -errno;
	if (st.st_size > FILE_MAX)
		return -EFBIG;
	data = must(malloc((size_t)st.st_size + 1));
	return read_exactly(fd, data, (size_t)st.st_size)
		       ?: connstate_decode(records, data, (size_t)st.st_size);
}
