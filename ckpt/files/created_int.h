/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol between created.c and created_watch.c. A request is one message with these fds:
 *
 *   memfd          the memfd holds a JSON array of paths to add
 *   memfd, pipe    PID 1 writes the fields of the list to the memfd and then closes the pipe
 */
#ifndef SSI_CKPT_CREATED_INT_H
#define SSI_CKPT_CREATED_INT_H

#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

#include "ckpt/files/created.h"
#include "userland/lib/appfiles/made_journal.h"

#define CREATED_DEPTH_MAX 32
#define CREATED_EVENTS	  (FAN_CREATE | FAN_MOVED_TO | FAN_ONDIR)

/* The number of the socket for requests in PID 1. The supervisor duplicates it from there. */
#define CREATED_REQUEST_FD 5

/* Memory that PID 1 shares with the workers that it forks. */
struct created_files_shared_state {
	char app[NAME_MAX + 1];
	int64_t since_ns;
	int fanotify, busy, events; /* the fds from ssi-tmpwatch and the connection to it, or -1 */
	atomic_bool lacks_mark;	    /* a worker could not watch the covers */
	atomic_bool
		empty; /* the list is empty and complete, and PID 1 has processed every event that it has read */
};

extern struct created_files_shared_state *created_shared; /* NULL outside PID 1 and the workers */

/* Read or write one JSON value as the whole content of a memfd. */
json_t *created_files_read_json_memfd(int fd);
bool created_files_write_json_memfd(int fd, json_t *value);

/* ---- in PID 1 ---- */

/* Returns true if the file that has this name now is in the list. */
bool created_is_listed(const char *path);

/* The journal maps paths to keys, like the list. The other two functions have no effect until it has been read. */
json_t *created_journal_read(void);
void created_journal_append(const char *path, const char *key);
void created_journal_rewrite(json_t *paths);

/* Adds the places that the scope names. Returns a new array of those that only the replaced unit uses. */
json_t *created_places_begin(const struct created_scope *scope);
/* Adds the place in which the application has created `path`. */
void created_places_add_parent(const struct created_scope *scope, const char *path);
bool created_places_are_pending(void);
/* Returns true if a limit has left files unlisted. */
bool created_places_have_overflowed(void);
/* Searches the places that were added since the last call. Returns a new array of paths, parents first. */
json_t *created_places_search(const struct created_scope *scope);

#endif
