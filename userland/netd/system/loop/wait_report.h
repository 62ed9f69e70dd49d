/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_WAIT_REPORT_H
#define SSI_WAIT_REPORT_H

#include <sys/types.h>

/* Logs the kernel function in which each of netssi's and CRIU's threads waits, in the process tree of `supervisor`. */
void wait_report_log(const char *app, pid_t supervisor);

#endif
