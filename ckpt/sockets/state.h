/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Socket state that is neither an option nor in CRIU's images: pending errors, the accept queues of UNIX
 * sockets, the senders of UNIX messages, and socket files that are not at their bound name. Most
 * applications have none of it, and then it costs no system call per connection.
 *
 * `dir` is the image directory. PID lists hold host PIDs and are 0-terminated. Functions that return int
 * return 0 or -errno.
 */
#ifndef SSI_CKPT_SOCKET_STATE_H
#define SSI_CKPT_SOCKET_STATE_H

#include "ckpt/sockets/sockets.h"

/* While this file exists, CRIU is not shown the state that it would reject (ckpt/preload/sockets.c). */
#define SOCKET_STATE_FILE "socket-state"

/* ---- source ---- */

/* Call this before the freeze, unless the target runs a release that ignores the file. */
int socket_state_prepare(const char *dir);
/*
 * Call this after CRIU's dump. `relayed` is true if ssi-streams takes over the listening sockets. Returns
 * -EBUSY if a socket has state that cannot be migrated.
 */
int socket_state_save(const struct ckpt_open *all, const char *dir, bool relayed, char error[CKPT_ERROR_MAX]);
/* After an aborted dump, puts back the errors that saving has consumed. */
int socket_state_undo(const pid_t *pids, const char *dir);
/* Once the application runs elsewhere, discards the migrated connections, so that none is also relayed. */
void socket_state_leave(void);

/* ---- target ---- */

/* Patches the images, before their paths are checked. */
int socket_state_patch(const char *dir);
/* Restores the state just before the processes resume. `pids` returns a list that this function frees. */
int socket_state_restore(pid_t *(*pids)(void), const char *dir);

#endif
