/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_INIT_SETUID_FILTER_H
#define SSI_INIT_SETUID_FILTER_H

/*
 * Installs the filter of lib/image/setuid_calls.h and drops CAP_SETFCAP from the bounding set, if the supervisor asks for
 * that. Call it before entering the root. Returns 0, or -1 with errno.
 */
int setuid_filter_install(void);

#endif
