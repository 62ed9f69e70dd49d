/* SPDX-License-Identifier: GPL-2.0 */
/* Performs the chmod() calls that the filter of lib/image/setuid_calls.h passes to the supervisor. */
#ifndef SSI_RUN_SETUID_REQUESTS_H
#define SSI_RUN_SETUID_REQUESTS_H

#include <linux/seccomp.h>

/* Returns true if the application's image can write to the node's directories. */
bool setuid_requests_are_needed(void);
/*
 * Performs the call, because the caller could replace the file after any check. Returns 0 or -errno. The process takes on the
 * caller's credentials, and must exit afterwards.
 */
int setuid_request_perform(int listener, const struct seccomp_notif *call);

#endif
