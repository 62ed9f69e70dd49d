/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes the number in a unit's PID file valid on the node. The server gets a PID that the nodes are unlikely to use, and a
 * process with the same PID on the current node forwards signals to the server.
 */
#ifndef SSI_RUN_PUBLIC_PID_H
#define SSI_RUN_PUBLIC_PID_H

#include <sys/types.h>

/* Returns the namespace PID for a program that is about to start, or 0 for MAIN_PID. */
pid_t public_pid_choose(void);
/* Gives the PID to the next process in the caller's namespace. Returns 0, or -errno after printing an error. */
int public_pid_make_next(pid_t pid);
/* Call this when lifecycle_main_pid() has changed or the application has arrived. */
void public_pid_update(void);

#endif
