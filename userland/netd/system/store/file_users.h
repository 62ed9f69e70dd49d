/* SPDX-License-Identifier: GPL-2.0 */
/* Enumerates the files that processes have open, have mapped, or are executing. */
#ifndef SSI_FILE_USERS_H
#define SSI_FILE_USERS_H

#include <sys/types.h>

/* May be called several times for the same file. */
typedef void file_users_fn(void *arg, dev_t dev, ino_t ino);

/*
 * Scans each process in this PID namespace once. Returns false if some could not be read, in which case any
 * file may be in use. Never contacts the server of a network file system, which may be down. A file may be
 * missed if a process starts or an fd is passed during the scan.
 */
bool file_users_each(file_users_fn *fn, void *arg);

#endif
