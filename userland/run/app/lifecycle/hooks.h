/* SPDX-License-Identifier: GPL-2.0 */
/* Runs the commands of --post, --reload, --stop and --post-stop beside the application, one list at a time. */
#ifndef SSI_RUN_HOOKS_H
#define SSI_RUN_HOOKS_H

#include <sys/types.h>

/* `failure` is NULL if all commands have succeeded. */
typedef void hooks_done_fn(const char *failure);

/*
 * Runs the commands of the option in order, until one fails, and cancels an earlier list. `variables` has
 * assignments for the shell, such as "MAINPID=3". Calls `done` once, at once if there are no commands.
 */
void hooks_run(const char *option, const char *variables, hooks_done_fn *done);
/* Kills the current command, and calls its `done` with the failure `why`. */
void hooks_cancel(const char *why);
/* Returns the name of the option whose commands are running, or NULL. */
const char *hooks_running(void);
/* Call when a child of PID 1 exits. Returns true if the child ran a command. */
bool hooks_child_ended(pid_t pid, int status);

#endif
