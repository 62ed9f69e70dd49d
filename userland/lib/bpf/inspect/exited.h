/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the PID namespace of a process even if the process has just exited. A command such as mkdir is
 * usually gone before its fanotify event has been read.
 */
#ifndef SSI_EXITED_H
#define SSI_EXITED_H

#include <sys/types.h>

/* Starts to record exits. Returns 0 or -errno. */
int exited_start(void);
/*
 * Returns the inode number of the namespace, or 0 if it is unknown. A deeper namespace counts as its ancestor
 * directly below the caller's namespace.
 */
ino_t exited_namespace_of(pid_t pid);

#endif
