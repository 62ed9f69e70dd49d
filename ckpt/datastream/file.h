/* SPDX-License-Identifier: GPL-2.0 */
/* The operations on files that both ends of the stream need. Functions that return int return -errno on failure. */
#ifndef SSI_DATASTREAM_FILE_H
#define SSI_DATASTREAM_FILE_H

#include <sys/types.h>

#include "ckpt/datadir/data_sum.h"
#include "ckpt/datastream/format.h"
#include "userland/lib/util/system/fd_path.h"

#define CHUNK_BLOCKS (RECORD_CHUNK / DATA_BLOCK)

/* Opens `path` strictly below `dir`, on the same mount and without following symlinks. "" is `dir` itself. */
int file_open_beneath_dir(int dir, const char *path, int flags);
/* Opens the file of an O_PATH fd. The caller must know its type, because opening a device has side effects. */
int file_reopen_o_path_fd(int fd, int flags);

/* Returns less than `len` only at the end of the file. */
ssize_t file_pread_full(int fd, void *buf, size_t len, uint64_t at);
/*
 * Finds the first range with data within [*from, end). Sets *from and *to, both to `end` if there is none.
 * `size` is that of the file. Returns 0 or -errno.
 */
int file_find_next_data_range(int fd, uint64_t *from, uint64_t *to, uint64_t end, uint64_t size);

struct block_checksum_context {
	uint64_t key[DATA_WORDS];
	uint64_t chunk[RECORD_CHUNK / 8];
};
/*
 * Reads up to RECORD_CHUNK bytes into s->chunk, and computes the checksum of each block. Zeros complete the last
 * block and replace bytes beyond the end of the file. Returns the number of blocks.
 */
int file_read_chunk_and_checksum_blocks(struct block_checksum_context *s, int fd, uint64_t at, size_t len,
					struct data_block_checksum sums[CHUNK_BLOCKS]);

/* What the checking mode compares. It does not depend on the file system, or on which zeros are holes. */
struct file_verification_digest {
	uint64_t mode, uid, gid, mtime_s;
	uint64_t size; /* of a directory: the number of entries; of a device: its number */
	uint64_t attributes;
	struct data_block_checksum content;
};
/* `fd` may have O_PATH. `progress` may be NULL. */
int file_compute_digest(struct block_checksum_context *s, int fd, struct file_verification_digest *d,
			void (*progress)(void *arg), void *arg);

#endif
