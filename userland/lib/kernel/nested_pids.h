/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The program of a container image is PID 1 of a nested PID namespace. CRIU and its worker run in the outer
 * one, because a restore creates the nested one. All saved files have the inner PIDs, which the program sees,
 * but system calls of CRIU and the worker need the outer ones.
 *
 * The functions translate the IDs of stopped processes and threads in CRIU and the worker. They return their
 * argument if the application has no nested namespace, and NESTED_PID_NONE for an unknown ID. They use only libc.
 */
#ifndef SSI_NESTED_PIDS_H
#define SSI_NESTED_PIDS_H

#include <sys/types.h>

#define NESTED_PIDS_ENV "SSI_NESTED_PIDS" /* set in the workers of such an application */
#define NESTED_PID_NONE 0x40000000	  /* above all PIDs; 0 and -1 would select other processes */

bool nested_pids(void);
pid_t nested_pid_inner(pid_t outer);
pid_t nested_pid_outer(pid_t inner);

#endif
