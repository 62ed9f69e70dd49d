/* SPDX-License-Identifier: GPL-2.0 */
/* Answers the system calls that the filter of lib/image/call_filter.h passes to the supervisor. */
#ifndef SSI_RUN_PASSED_CALLS_H
#define SSI_RUN_PASSED_CALLS_H

/*
 * Creates the socket that receives the listener of each filter, if the application needs one. Its existence tells a start or
 * restore to install the filter. Call it whenever the options may have changed. Returns 0, or -errno after a message.
 */
int passed_calls_open(void);
void passed_calls_close(void);

#endif
