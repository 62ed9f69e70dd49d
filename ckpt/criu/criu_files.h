/* SPDX-License-Identifier: GPL-2.0 */
/* Reads and patches files.img, the CRIU image that holds the names of all files. */
#ifndef SSI_CKPT_CRIU_FILES_H
#define SSI_CKPT_CRIU_FILES_H

#include <stdint.h>
#include <stdio.h>

#include "ckpt/criu/criu_rpc.h"

#define CRIU_FILES_NAME	    "files.img"
#define CRIU_FILES_ORIGINAL "files.was" /* copy of files.img before patching */

enum entry_field {
	ENTRY_NONE,
	ENTRY_ID = 2,
	ENTRY_FILE = 3,
	ENTRY_INET = 4,
	ENTRY_PACKET = 6,
	ENTRY_NETLINK = 7,
	ENTRY_EVENTFD = 8,
	ENTRY_EPOLL = 9,
	ENTRY_TIMER = 12,
	ENTRY_INOTIFY = 13,
	ENTRY_UNIX = 16,
	ENTRY_FIFO = 17,
	ENTRY_PIPE = 18,
	ENTRY_TERMINAL = 19
};
/* Fields of ids-PID.img, which holds the ID of the process's fdinfo image, and of that image. */
enum ids_field { IDS_FILES = 2 };
enum fd_field { FD_ID = 1, FD_NUMBER = 4 };
enum file_field {
	FILE_FLAGS = 2,
	FILE_POSITION = 3,
	FILE_NAME = 6,
	FILE_SIZE = 8,
	FILE_EXTERNAL = 9,
	FILE_MODE = 10
};
enum unix_field {
	UNIX_ID = 1,
	UNIX_INODE = 2,
	UNIX_TYPE = 3,
	UNIX_STATE = 4,
	UNIX_USE = 6,
	UNIX_PEER = 8,
	UNIX_NAME = 11,
	UNIX_PERMS = 13,
	UNIX_DIR = 14
};
#define UNIX_USE_EXTERNAL 1U /* CRIU's USK_EXTERN: a peer socket of another program */
enum inet_field {
	INET_INODE = 2,
	INET_FAMILY,
	INET_TYPE,
	INET_PROTOCOL,
	INET_STATE,
	INET_PORT,
	INET_PEER,
	INET_ADDRESS = 11,
	INET_PEER_ADDRESS
};
enum perms_field { PERMS_UID = 2 };
enum timer_field {
	TIMER_CLOCK = 4,
	TIMER_TICKS = 5,
	TIMER_SET_FLAGS = 6,
	TIMER_S = 7,
	TIMER_NS = 8,
	TIMER_EACH_S = 9,
	TIMER_EACH_NS = 10
};
enum fifo_field { FIFO_FILE = 3 };

/*
 * Returns a copy of the message with one field replaced, or removed if `value` is NULL. The caller frees
 * it. Returns NULL if out of memory.
 */
char *protobuf_copy_replacing_field(struct protobuf_reader m, unsigned int number, const void *value,
				    size_t len, size_t *size);

/*
 * Returns the path of an entry, or NULL if it has none. The caller frees it. A socket's name may be
 * relative to a directory and may include the terminating NUL.
 */
char *criu_files_img_entry_path(struct protobuf_reader entry);
/* The same for the ENTRY_UNIX field of an entry. */
char *criu_files_img_socket_path(struct protobuf_reader sock);

struct criu_files_img_path_change {
	const char *name; /* NULL leaves the entry unchanged */
	bool any_mode;	  /* disables CRIU's mode check */
	bool any_size;
};

/*
 * Changes each file entry as `to` specifies and keeps the original image as CRIU_FILES_ORIGINAL. Returns 0 or
 * -errno.
 */
int criu_files_img_change_paths(int dir, struct criu_files_img_path_change (*to)(void *arg, uint64_t id),
				void *arg);

/* Fields to append to the entries of one file type. If a field occurs twice, the last value wins. */
struct criu_files_img_extra_fields {
	enum entry_field of;
	/*
	 * Writes the additional fields, if any, to `more`. `all` holds all entries. May be called twice for
	 * the same entry.
	 */
	void (*put)(void *arg, struct protobuf_reader all, struct protobuf_reader file,
		    struct protobuf_writer *more);
	void *arg;
};

/* Leaves the image untouched if there is nothing to append. Returns 0 or -errno. */
int criu_files_img_append_fields(const char *images, const struct criu_files_img_extra_fields *more);

/*
 * To change an entry, `put` writes a new message for its file type to `out` and returns that type. Otherwise
 * it returns ENTRY_NONE. Leaves the image untouched if no entry changes. Returns 0 or -errno.
 */
int criu_files_img_rewrite_entries(
	int dir, enum entry_field (*put)(void *arg, struct protobuf_reader entry, FILE *out), void *arg);
void protobuf_write_varint_field_to_file(FILE *out, unsigned int field, uint64_t value);

#endif
