/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the named pipe for whose other end a thread waits in open(). The thread has no descriptor for it yet. */
#ifndef SSI_AWAITED_PIPE_H
#define SSI_AWAITED_PIPE_H

#include <sys/types.h>

bool awaited_pipe_exists(pid_t thread);
/*
 * Returns an O_PATH fd for the path in the thread's system call, and stores the call's access mode. Returns -1 if the call is
 * unknown or has returned, if the thread's user may not open that file, or if `avoids` is true for the absolute path. `avoids` may be NULL.
 */
int awaited_pipe_open(pid_t thread, bool (*avoids)(const char *path), int *access);

#endif
