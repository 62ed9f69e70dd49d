/* SPDX-License-Identifier: GPL-2.0 */
/* The last steps of the process that becomes the program. */
#ifndef SSI_INIT_PREPARE_H
#define SSI_INIT_PREPARE_H

/*
 * Runs the commands of --pre and switches to the user. Returns the command line, which those commands may have changed.
 * Exits after printing an error if a step fails.
 */
char **prepare_program(const char *uid, const char *gid, char *groups, char **cmd);
/* Executes a shell that runs the command as one of --pre would be run. */
[[noreturn]] void prepare_exec_command(const char *uid, const char *gid, char *groups, const char *command);

#endif
