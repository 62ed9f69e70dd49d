/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_RUN_TMPWATCH_START_H
#define SSI_RUN_TMPWATCH_START_H

/*
 * Starts ssi-tmpwatch unless it runs already; see lib/proto/supervisor/tmpwatch.h. Returns an fd that keeps the program
 * running until the application's PID 1 has connected, or -1. Without the program, a migration reports that
 * closed temporary files are not tracked.
 */
int tmpwatch_hold(void);

#endif
