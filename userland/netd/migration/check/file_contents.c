// SPDX-License-Identifier: GPL-2.0
/* Digests of the read-only files that must already be on the target; see file_contents.h. */
#include "file_contents.h"

#include <elf.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"

/* The digests must fit into the request. Data files can be huge, so their total size is limited too. */
#define ELF_FILES_MAX  384
#define DATA_FILES_MAX 64
#define DATA_BYTES_MAX (64 << 20)

json_t *move_contents_select_readonly_files(json_t *files)
{
	json_t *selected = json_object(), *file;
	const char *path;

	json_object_foreach(files, path, file)
	{
		if (*path == '/' && field_int(file, "size") > 0 && !field_true(file, "grows") &&
		    !json_object_get(file, "log") &&
		    (!json_object_get(file, "made") || field_true(file, "found")))
			json_object_set_new(selected, path, json_deep_copy(file));
	}
	return selected;
}

/* A user may have replaced the path, and opening a FIFO or a device has side effects. */
static int open_regular(const char *path, ino_t inode)
{
	_close_ int at = open(path, O_PATH | O_CLOEXEC);
	struct stat st;

	if (at < 0 || fstat(at, &st) < 0 || !S_ISREG(st.st_mode) || st.st_ino != inode)
		return -1;
	return open(fd_path(at).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

static bool is_elf(int fd)
{
	char magic[SELFMAG];

	return pread(fd, magic, SELFMAG, 0) == SELFMAG && memcmp(magic, ELFMAG, SELFMAG) == 0;
}

struct budget {
	unsigned int elf_files, data_files;
	json_int_t data_bytes;
};

static bool take_from(struct budget *left, bool elf, json_int_t size)
{
	if (elf ? !left->elf_files : !left->data_files || size > left->data_bytes)
		return false;
	if (elf) {
		left->elf_files--;
	} else {
		left->data_files--;
		left->data_bytes -= size;
	}
	return true;
}

static bool add_digest(const char *path, json_t *file, struct budget *left)
{
	_close_ int fd = open_regular(path, (ino_t)field_int(file, "inode"));
	bool elf = fd >= 0 && is_elf(fd);
	char digest[DIGEST_SIZE];

	if (fd < 0 || !take_from(left, elf, field_int(file, "size")) || digest_of(fd, digest) < 0)
		return false;
	json_object_set_new(file, "digest", json_string(digest));
	json_object_set_new(file, "elf", json_boolean(elf));
	return true;
}

void move_contents_add_digests(json_t *selected, const struct program_files *program)
{
	struct budget left = {ELF_FILES_MAX, DATA_FILES_MAX, DATA_BYTES_MAX};
	const char *path;
	json_t *file;
	void *next;

	for (size_t i = 0; i < program->n; i++)
		json_object_del(selected, program->list[i].image);
	json_object_foreach_safe(selected, next, path, file)
	{
		if (!add_digest(path, file, &left))
			json_object_del(selected, path);
	}
}

uint64_t move_contents_bytes_to_read(json_t *selected)
{
	uint64_t bytes = 0;
	const char *path;
	json_t *file;

	json_object_foreach(selected, path, file) bytes += (uint64_t)field_int(file, "size");
	return bytes;
}

/* On shared storage, the inode and the modification time already identify the file. */
static bool is_same_inode(json_t *file, const struct stat *st)
{
	return field_int(file, "inode") == (json_int_t)st->st_ino &&
	       field_int(file, "written") ==
		       (json_int_t)st->st_mtim.tv_sec * 1000000000 + st->st_mtim.tv_nsec;
}

bool move_contents_file_differs(const char *path, json_t *file, const struct stat *st)
{
	const char *digest = field_string(file, "digest");
	_close_ int fd = digest && !is_same_inode(file, st) ? open_regular(path, st->st_ino) : -1;
	char here[DIGEST_SIZE];

	return fd >= 0 && digest_of(fd, here) == 0 && strcmp(here, digest) != 0;
}
