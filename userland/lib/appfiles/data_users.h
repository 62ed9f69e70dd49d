/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the processes that use or watch a data directory. */
#ifndef SSI_DATA_USERS_H
#define SSI_DATA_USERS_H

#include <sys/types.h>

struct data_user {
	char reason[128];
};
#define DATA_USER_REMEDY "stop that process or give it another directory: the application needs exclusive use"

/*
 * Returns true if a process works in `dir`, or has a file there locked or open for writing. That process
 * would continue in the incoming directory if `dir` were replaced. Plain readers are harmless.
 */
bool data_user_find(const char *dir, struct data_user *user);

/* The effect that reading the directory has on the fanotify groups of an application. */
enum data_watch {
	DATA_UNWATCHED,
	DATA_READS_REPORTED, /* the reads queue events */
	DATA_READS_GUARDED,  /* the reads wait for the application's permission */
};
/*
 * `pids` is 0-terminated, or NULL for all visible processes. Every mark on the file system of `dir` counts,
 * because the kernel does not report the path of a mark.
 */
enum data_watch data_watch_find(const pid_t *pids, const char *dir);

#endif
