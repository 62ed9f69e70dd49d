/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel discards a signal for PID 1 of a namespace if the process has no handler for it. A program that
 * runs as PID 1 must nevertheless stop on request, so the supervisor carries out the default action itself.
 */
#ifndef SSI_RUN_PID_ONE_H
#define SSI_RUN_PID_ONE_H

#include <sys/types.h>

/* Returns SIGKILL or SIGSTOP if that must be sent instead of `sig`, or 0. `pid` is a host PID. */
int pid_one_replacement(pid_t pid, int sig);

#endif
