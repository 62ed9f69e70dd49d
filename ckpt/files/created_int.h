/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol between created.c and created_watch.c. A request is one message with these fds:
 *
 *   memfd          the memfd holds a JSON array of paths to add
 *   memfd, pipe    PID 1 writes {"since","paths","incomplete"} to the memfd and then closes the pipe
 */
#ifndef SSI_CKPT_CREATED_INT_H
#define SSI_CKPT_CREATED_INT_H

#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The number of the socket for requests in PID 1. The supervisor duplicates it from there. */
#define CREATED_REQUEST_FD 5

/* Memory that PID 1 shares with the workers that it forks. */
struct created_files_shared_state {
	char app[NAME_MAX + 1];
	int64_t since_ns;
	int fanotify, busy, events; /* the fds from ssi-tmpwatch and the connection to it, or -1 */
	atomic_bool
		empty; /* the list is empty and complete, and PID 1 has processed every event that it has read */
};

extern struct created_files_shared_state *created_shared; /* NULL outside PID 1 and the workers */

/* A key identifies a file by its file system and its handle. Unlike an inode number, it is not reused. */
#define CREATED_KEY_SIZE (2 * (sizeof(fsid_t) + MAX_HANDLE_SZ) + 1)

void created_file_key_from_handle(char key[CREATED_KEY_SIZE], const void *fsid, const struct file_handle *h);
bool created_file_key_from_fd(char key[CREATED_KEY_SIZE], int fd);

/* Read or write one JSON value as the whole content of a memfd. */
json_t *created_files_read_json_memfd(int fd);
bool created_files_write_json_memfd(int fd, json_t *value);

#endif
