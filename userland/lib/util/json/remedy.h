/* SPDX-License-Identifier: GPL-2.0 */
/* Remedies that many errors share. scripts/check-remedies rejects an error without a remedy. */
#ifndef SSI_REMEDY_H
#define SSI_REMEDY_H

#define REMEDY_NETD_STOPS "repeat the command when netd runs again, or on another node"
#define REMEDY_VERSIONS	  "compare the releases with `netctl version` on each node"
#define REMEDY_APP_STATE  "check the application with `netctl apps` and `netctl logs`"
#define REMEDY_NETD_LOG	  "see `journalctl -u netd` on the nodes involved"
#define REMEDY_PATH	  "check the path and its permissions"

/* The reasons for which a call may pass no remedy. */
#define REMEDY_IN_TEXT	 nullptr /* the text is another program's error */
#define REMEDY_BY_CALLER nullptr /* the receiver recovers, or reports the failure with its own remedy */

#endif
