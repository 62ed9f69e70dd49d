/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interface of the data directory code: data.c, data_rounds.c, data_blocks.c, data_space.c and
 * data_tar.c.
 */
#ifndef SSI_CKPT_DATA_INT_H
#define SSI_CKPT_DATA_INT_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>

/* Builds the path of the archive for directory number i. */
void data_dir_build_archive_path(char *out, size_t size, const char *images, int i);

/*
 * A run of GNU tar, confined to the directory `dir`. If `frozen` is set, nothing is writing to the
 * directory and every error is fatal. Otherwise files may change or vanish while they are read. `gone` (may
 * be NULL) is called for each vanished name as tar prints it, with some characters escaped as \NNN.
 */
struct data_tar_invocation {
	int dir;
	bool frozen;
	void (*gone)(void *arg, const char *name);
	void *arg;
	bool changed;  /* result: a file changed or vanished during the run */
	char why[256]; /* error message */
};
/* `names` is a file of NUL-terminated names, or NULL to archive everything. Returns 0 or -errno. */
int data_tar_create(struct data_tar_invocation *t, const char *archive, const char *names);
/* Archives everything but the files that `omitted` lists as lines "./NAME". */
int data_tar_create_except(struct data_tar_invocation *t, const char *archive, int omitted);
/* Writes an archive without members, and runs no tar. Returns 0 or -errno. */
int data_tar_create_empty(const char *archive);
/* Returns true if tar can parse every member of the archive. This reads only the headers. */
bool data_tar_is_valid(int dir, const char *archive);
/* Extracts the archive and then removes it. */
int data_tar_extract_and_remove_archive(struct data_tar_invocation *t, const char *archive);

/*
 * Files of at least DATA_LARGE bytes are sent as changed blocks.
 *
 * In each iteration, the source calls data_block_delta_begin_round() for directory number i (it returns NULL if out of
 * memory or space). For each large file in strcmp() order, it then calls data_block_delta_write_changed_blocks() if the file
 * changed or data_block_delta_keep_file_checksums() if not, and finally data_block_delta_end_round(). data_block_delta_write_changed_blocks() returns 1 if it
 * sent the file, 0 if tar must handle it, or -errno. It fills in `st`, with zeros if the file is gone. The
 * checksums of the target's copy are kept in `base`.
 *
 * The target calls data_block_delta_apply() before extracting the archive. `into` is the staging copy.
 */
#define DATA_LARGE (1 << 20)
struct data_blocks;
struct data_blocks *data_block_delta_begin_round(const char *images, const char *base, int i, const char *dir,
						 bool first);
int data_block_delta_write_changed_blocks(struct data_blocks *b, const char *path, struct stat *st);
int data_block_delta_keep_file_checksums(struct data_blocks *b, const char *path);
int data_block_delta_end_round(struct data_blocks *b);
int data_block_delta_apply(const char *images, int i, int into);

/*
 * A write changes the ctime when it begins, however long the disk then delays it. It holds the inode's lock meanwhile,
 * for which this request waits before it fails without any effect.
 */
static inline void data_file_await_writes(const char *path)
{
	removexattr(path, "user.netssi.none");
}

/* Opens the regular file `path` strictly below `dir`, following no symlinks. Returns the fd or -1. */
int data_dir_open_regular_file(int dir, const char *path, int flags);

/*
 * Preallocated space of directory number i, which is open as `dir`. The source lists the files that it sends
 * with data_prealloc_list_add_file() and data_prealloc_list_close(), or all files with data_prealloc_list_write_for_whole_dir(). The target calls
 * data_prealloc_list_apply() after extracting the archive. The functions return 0 or -errno.
 */
#define DATA_SLACK(size) ((64 << 10) + (size) / 100) /* blocks beyond the content that may be metadata */
struct data_prealloc_list_writer {
	const char *images;
	int i, dir;
	FILE *out;
	bool failed;
};
/* Returns the bytes to preallocate in the copy of the regular file `fd`, or 0. */
uint64_t data_file_get_bytes_to_preallocate(int fd, uint64_t size, uint64_t allocated);
void data_prealloc_list_add_file(struct data_prealloc_list_writer *s, const char *path, uint64_t size,
				 uint64_t allocated);
int data_prealloc_list_close(struct data_prealloc_list_writer *s);
int data_prealloc_list_write_for_whole_dir(const char *images, int i, int dir);
int data_prealloc_list_apply(const char *images, int i, int into);

#endif
