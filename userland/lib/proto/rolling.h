/* SPDX-License-Identifier: GPL-2.0 */
/* Definitions that `netctl exec` shares with netd (netd/exec/exec.h). */
#ifndef SSI_ROLLING_H
#define SSI_ROLLING_H

/* netctl holds an open file description lock on this file while it runs a rolling operation. */
#define ROLLING_LOCK	  "/run/netssi/rolling.lock"
#define ROLLING_TEXT_SIZE 128 /* of a record or a step, including the NUL */

/* A command holds this file, with the name of its caller's node appended, and ends when netd deletes it. */
#define EXEC_ORIGIN_FILE "/run/netssi/exec-from-"

#endif
