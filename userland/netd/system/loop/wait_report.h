/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_WAIT_REPORT_H
#define SSI_WAIT_REPORT_H

#include <sys/types.h>

/*
 * Logs the kernel functions in which the threads below `supervisor` wait: those of netssi and CRIU, and the first of the
 * application's that are not in a tracing stop.
 */
void wait_report_log(const char *app, pid_t supervisor);

#endif
