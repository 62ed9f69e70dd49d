/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes the listing of a directory fail while it lacks the current data; see appfiles/data_absent.h. Each directory has a
 * process of its own, so neither a stopped netd nor another directory's file server delays an answer. If that process
 * dies, the kernel permits all listings, so on SIGTERM it replaces a placeholder with the link.
 */
#ifndef SSI_RUN_UNIT_ABSENCE_GUARD_H
#define SSI_RUN_UNIT_ABSENCE_GUARD_H

/* Starts the missing guards, and waits briefly for them. */
void absence_guard_start_all(void);

#endif
