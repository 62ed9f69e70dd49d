// SPDX-License-Identifier: GPL-2.0
/* Reads and writes CRIU image files. */
#include "ckpt/criu/criu_image.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

/* There is no size limit, because a program with much fragmented memory has a very long pagemap. */
int criu_image_read_whole_file(int dir, const char *name, unsigned char **data, size_t *size)
{
	_close_ int fd = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	struct stat st;
	ssize_t n;

	if (fd < 0 || fstat(fd, &st) < 0)
		return -errno;
	*size = (size_t)st.st_size;
	*data = malloc(*size + 1);
	if (!*data)
		return -ENOMEM;
	for (size_t at = 0; at < *size; at += (size_t)n) { /* read() returns at most 2 GB */
		n = read(fd, *data + at, *size - at);
		if (n <= 0)
			return n < 0 ? -errno : -EIO;
	}
	return 0;
}

int criu_image_check_and_skip_magic(struct protobuf_reader *file, uint32_t kind)
{
	const uint32_t magic[2] = {CRIU_IMAGE, kind};

	if (file->end - file->at < (ptrdiff_t)sizeof(magic) || memcmp(file->at, magic, sizeof(magic)) != 0)
		return -EPROTO;
	file->at += sizeof(magic);
	return 0;
}

int criu_image_next_entry(struct protobuf_reader *file, struct protobuf_reader *out)
{
	uint32_t len;

	if (file->at == file->end)
		return 0;
	if (file->end - file->at < (ptrdiff_t)sizeof(len))
		return -EPROTO;
	memcpy(&len, file->at, sizeof(len));
	file->at += sizeof(len);
	if (len > (size_t)(file->end - file->at))
		return -EPROTO;
	*out = (struct protobuf_reader){file->at, file->at + len};
	file->at += len;
	return 1;
}

int criu_image_load_single_entry(int dir, const char *name, uint32_t kind, unsigned char **data,
				 struct protobuf_reader *message)
{
	struct protobuf_reader file;
	size_t size;
	int err = criu_image_read_whole_file(dir, name, data, &size);

	if (err)
		return err;
	file = (struct protobuf_reader){*data, *data + size};
	return criu_image_check_and_skip_magic(&file, kind) < 0 || criu_image_next_entry(&file, message) <= 0
		       ? -EPROTO
		       : 0;
}

int criu_image_write_magic(FILE *f, uint32_t kind)
{
	const uint32_t magic[2] = {CRIU_IMAGE, kind};

	return fwrite(magic, sizeof(magic), 1, f) == 1 ? 0 : -EIO;
}

int criu_image_write_entry(FILE *f, const void *message, size_t len)
{
	uint32_t n = (uint32_t)len;

	return fwrite(&n, sizeof(n), 1, f) == 1 && (!len || fwrite(message, len, 1, f) == 1) ? 0 : -EIO;
}

int criu_image_replace_file(int dir, const char *name, int (*put)(FILE *f, const void *arg), const void *arg)
{
	char fresh[64];
	int fd, err;
	FILE *f;

	snprintf(fresh, sizeof(fresh), ".new-%s", name);
	fd = openat(dir, fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	f = fd < 0 ? nullptr : fdopen(fd, "w");
	if (!f)
		return -errno;
	err = put(f, arg);
	if (fclose(f) != 0 && !err)
		err = -errno;
	if (!err && renameat(dir, fresh, dir, name) < 0)
		err = -errno;
	if (err)
		unlinkat(dir, fresh, 0);
	return err;
}

struct only {
	uint32_t kind;
	const void *message;
	size_t len;
};

static int put_only(FILE *f, const void *arg)
{
	const struct only *o = arg;

	return criu_image_write_magic(f, o->kind) ?: criu_image_write_entry(f, o->message, o->len);
}

int criu_image_replace_file_with_one_entry(int dir, const char *name, uint32_t kind, const void *message,
					   size_t len)
{
	return criu_image_replace_file(dir, name, put_only, &(struct only){kind, message, len});
}
