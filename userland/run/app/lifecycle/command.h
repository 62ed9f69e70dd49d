/* SPDX-License-Identifier: GPL-2.0 */
/* Runs a command beside the application, for a health check, a hook or `netctl enter`. Call these in a worker. */
#ifndef SSI_RUN_COMMAND_H
#define SSI_RUN_COMMAND_H

#include "userland/run/app/options/opts.h"

/*
 * Executes `cmd` with the application's root, user, environment and directory, so that it cannot be used to
 * gain privileges, but outside the sandbox of a unit. `term` replaces $TERM unless it is NULL. Returns an exit status after printing an error.
 */
int command_exec(const struct run_opts *o, char *const *cmd, const char *term);
/* Kills and reaps all descendants. The caller must be a subreaper. */
void command_kill_all(void);
/*
 * Runs `cmd` as with command_exec() until it exits or SIGTERM arrives, and returns its exit status. Kills every
 * process that it has started, which would otherwise become part of the application.
 */
int command_run(const struct run_opts *o, char *const *cmd);
/* The same for a shell command that begins with INIT_CONFINED. */
int command_run_confined(const struct run_opts *o, char *command);

#endif
