/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The `ps` command, which lists the processes of all applications and their resource usage. Each node scans
 * its own processes in a worker thread.
 */
#ifndef SSI_PROCESSES_H
#define SSI_PROCESSES_H

struct netd;

int processes_start(struct netd *n);

#endif
