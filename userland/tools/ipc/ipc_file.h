/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The file format of `netctl ipc save`. All numbers are little-endian:
 *
 *   struct ipc_header | contents | u32 CRC-32 of everything before it
 *
 * The contents are the bytes of a shared memory segment, one u16 for each semaphore of a set, or a struct
 * ipc_message and its text for each message of a queue.
 */
#ifndef SSI_IPC_FILE_H
#define SSI_IPC_FILE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define IPC_MAGIC "netssi-ipc-1\n"

enum ipc_kind { IPC_KIND_SHM, IPC_KIND_SEM, IPC_KIND_MSG, IPC_KINDS };

enum {
	IPC_FLAG_LOCKED = 1, /* the segment is locked in memory */
	IPC_FLAG_USED = 2,   /* semop() has been called, which programs take to mean "initialized" */
};

struct ipc_header {
	char magic[16];
	uint32_t kind, flags;
	int32_t key, id;
	uint32_t uid, gid, cuid, cgid;
	uint64_t mode;
	uint64_t size; /* bytes of a segment, semaphores of a set, or capacity of a queue in bytes */
};
static_assert(sizeof(struct ipc_header) == 64);

struct ipc_message {
	int64_t type;
	uint64_t len;
};
static_assert(sizeof(struct ipc_message) == 16);

/* A parsed file. `contents` points into the caller's buffer and may be unaligned. */
struct ipc_file {
	struct ipc_header header;
	const uint8_t *contents;
	size_t len;
};

/* Validates the whole file. Returns NULL, or a phrase that describes what is wrong with it. */
const char *ipc_file_parse(struct ipc_file *f, const uint8_t *data, size_t len);
/* Returns the text of the message at *offset and advances *offset, or returns NULL if there is none. */
const uint8_t *ipc_file_message(const struct ipc_file *f, size_t *offset, struct ipc_message *m);

/* Write errors are left in the stream's error flag. */
struct ipc_writer {
	FILE *out;
	uint32_t crc;
};
void ipc_write(struct ipc_writer *w, const void *data, size_t len);
void ipc_write_end(struct ipc_writer *w);

#endif
