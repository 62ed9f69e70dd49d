/* SPDX-License-Identifier: GPL-2.0 */
/*
 * File locks that a process must reacquire when it is restored on another node. The JSON form is [WHOLE,
 * WRITE, START, LENGTH], where WHOLE is true for flock() locks.
 */
#ifndef SSI_FILE_LOCK_H
#define SSI_FILE_LOCK_H

#include <jansson.h>
#include <stdint.h>

struct file_lock {
	bool whole;	    /* true: flock(); false: POSIX or OFD lock */
	bool write;	    /* exclusive lock */
	int64_t start, len; /* in bytes; a length of 0 means up to EOF */
};

/* Parses a line of /proc/PID/fdinfo/FD. Returns false if the line does not describe a lock. */
bool file_lock_parse(const char *line, struct file_lock *l);

json_t *file_lock_json(const struct file_lock *l);
bool file_lock_load(json_t *o, struct file_lock *l);

/*
 * Returns true if a conflicting lock is held, possibly by a process on another node that shares the file.
 * Leaves no lock behind. Returns false if `path` is not a regular file.
 */
bool file_lock_taken(const char *path, const struct file_lock *l);

#endif
