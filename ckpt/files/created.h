/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The names that an application has created in the temporary directories, whether or not it has them open, and those
 * that it has inherited from earlier runs (created_earlier.c).
 *
 * PID 1 of the application's namespace keeps the list (created_watch.c). The supervisor and the CRIU worker
 * query it (created.c). PID lists are 0-terminated and name processes of the application.
 */
#ifndef SSI_CKPT_CREATED_H
#define SSI_CKPT_CREATED_H

#include <jansson.h>
#include <poll.h>
#include <stdint.h>
#include <sys/types.h>

/* ---- in PID 1 ---- */

#define CREATED_POLLS 2

/* Describes the application, so that PID 1 finds the files from before this run. The pointers stay valid. */
struct created_scope {
	bool is_server; /* the program is started again under this name; otherwise it inherits only directories */
	const char *unit;    /* --replaces, or NULL */
	json_t *directories; /* the setting --directory, or NULL */
	char *const *data;
};

/* Call before the application starts, with fds 5 and up closed. Fills in the fds to poll. */
void created_files_watcher_start(const char *app, const struct created_scope *scope,
				 struct pollfd polls[CREATED_POLLS]);
/* Call after poll(). */
void created_files_watcher_handle_events(struct pollfd polls[CREATED_POLLS]);

/* ---- queries ---- */

struct created_tmp_file_list {
	int64_t since_ns;    /* CLOCK_REALTIME when the application arrived on this node */
	json_t *paths;	     /* maps absolute paths to the identities of the files; may be NULL */
	bool incomplete;     /* ssi-tmpwatch is not running, or a limit was reached */
	int64_t set_back_ns; /* by how much the clock was set back since the arrival */
	json_t *earlier;     /* has those keys of `paths` that an earlier run has created; may be NULL */
	json_t *found;	     /* has those that only a search has found; may be NULL */
	json_t *of_unit;     /* an array of the places that have the name of the replaced unit; may be NULL */
};

/* The caller frees the list. This costs one system call in a worker if the application has created nothing. */
struct created_tmp_file_list created_files_query_list(const pid_t *pids);
void created_files_free_list(struct created_tmp_file_list *c);

/* Returns true if a file with this name on another node is a leftover of the unit, which is blocked there. */
bool created_file_is_of_unit(const struct created_tmp_file_list *c, const char *path);

/* Returns true if `fd` is the file that is listed under `path`, and not a later one with the same name. */
bool created_file_is_listed(json_t *paths, const char *path, int fd);

/* In a worker, adds the paths in the array to the list, without waiting. */
void created_files_add_paths(json_t *paths);
/* In the supervisor, does the same through PID 1, whose host PID is `init`. Returns false if that is busy. */
bool created_files_add_paths_through(pid_t init, json_t *paths);
/* In a worker, begins to track the directory that is about to cover one in /run (external/home_names.h). */
void created_files_watch_cover(const char *path);
/* In a worker, returns the name of the application. Elsewhere, returns "". */
const char *created_files_get_app_name(void);

#endif
