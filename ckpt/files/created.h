/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The names that an application has created in the temporary directories, whether or not it has them open.
 *
 * PID 1 of the application's namespace keeps the list (created_watch.c). The supervisor and the CRIU worker
 * query it (created.c). PID lists are 0-terminated and name processes of the application.
 */
#ifndef SSI_CKPT_CREATED_H
#define SSI_CKPT_CREATED_H

#include <jansson.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* ---- in PID 1 ---- */

#define CREATED_POLLS 2

/* Call before the application starts, with fds 5 and up closed. Fills in the fds to poll. */
void created_files_watcher_start(const char *app, struct pollfd polls[CREATED_POLLS]);
/* Call after poll(). */
void created_files_watcher_handle_events(struct pollfd polls[CREATED_POLLS]);

/* ---- queries ---- */

struct created_tmp_file_list {
	int64_t since_ns;    /* CLOCK_REALTIME when the application arrived on this node */
	json_t *paths;	     /* maps absolute paths to the identities of the files; may be NULL */
	bool incomplete;     /* ssi-tmpwatch is not running, or a limit was reached */
	int64_t set_back_ns; /* by how much the clock was set back since the arrival */
};

/* The caller frees `paths`. This costs one system call in a worker if the application has created nothing. */
struct created_tmp_file_list created_files_query_list(const pid_t *pids);

/* Returns true if `fd` is the file that is listed under `path`, and not a later one with the same name. */
bool created_file_is_listed(json_t *paths, const char *path, int fd);

/* In a worker, adds the paths in the array to the list, without waiting. */
void created_files_add_paths(json_t *paths);
/* In a worker, returns the name of the application. Elsewhere, returns "". */
const char *created_files_get_app_name(void);

#endif
