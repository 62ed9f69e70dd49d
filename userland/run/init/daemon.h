/* SPDX-License-Identifier: GPL-2.0 */
/* Follows the main process of a forking daemon (--type forking), or the one that MAINPID= names. */
#ifndef SSI_INIT_DAEMON_H
#define SSI_INIT_DAEMON_H

#include <sys/types.h>

bool daemon_is_expected(void);
/*
 * Call when the process *cmd has exited with the wait status `status`. Returns false if that ends the
 * application. Otherwise *cmd becomes the new main process, or 0 until daemon_find() succeeds.
 */
bool daemon_follow(pid_t *cmd, int status);
/* Returns the daemon's PID and reports it, or returns 0. */
pid_t daemon_find(void);
/* Tells the supervisor that this process is the running program. */
void daemon_report(pid_t pid);
void notify_supervisor(const char *text);

#endif
