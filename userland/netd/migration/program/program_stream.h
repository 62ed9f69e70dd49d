/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Transfers program files to another node's file store (system/store/file_store.h).
 *
 * Wire format, little endian: for each file, a struct program_header, the path and the content; then a
 * header whose size is PROGRAM_END. The receiver replies once with a struct program_answer, either after
 * the end marker or when it fails. Both functions block and run in worker threads.
 */
#ifndef SSI_PROGRAM_STREAM_H
#define SSI_PROGRAM_STREAM_H

#include <stdint.h>

#include "userland/netd/system/store/program_files.h"

#define PROGRAM_END   UINT64_MAX
#define PROGRAM_ERROR 512

struct program_header {
	uint64_t size;
	uint32_t mode;
	uint16_t path_len;
	uint8_t closed;
	uint8_t pad;
	char digest[DIGEST_SIZE - 1];
};

struct program_answer {
	int32_t error; /* 0 or an errno value */
	char text[PROGRAM_ERROR];
};

/*
 * Send the files whose list indexes are in `which`. Returns 0, or -errno with a message from either side in
 * `error`.
 */
int program_stream_send(int fd, const struct program_files *files, const uint32_t *which, size_t n,
			char error[PROGRAM_ERROR]);
/* Receive all files into the store and send the reply. Returns 0 or -errno. */
int program_stream_receive(int fd, const char *store);

#endif
