/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Socket state that is neither an option nor in CRIU's images: pending errors, the addresses of closed
 * connections, the accept queues of UNIX sockets, the senders of UNIX messages, and socket files that are not
 * at their bound name. Most applications have none of it, and then it costs no system call per connection.
 *
 * `dir` is the image directory. PID lists hold host PIDs and are 0-terminated. Functions that return int
 * return 0 or -errno.
 */
#ifndef SSI_CKPT_SOCKET_STATE_H
#define SSI_CKPT_SOCKET_STATE_H

#include <jansson.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "ckpt/sockets/sockets.h"

/* While this file exists, CRIU is not shown the state that it would reject (ckpt/preload/sockets/sockets.c). */
#define SOCKET_STATE_FILE "socket-state"

/* ---- source ---- */

/* Call this before the freeze. The preloaded library tests for the file. */
int socket_state_create_empty_file_for_dump(const char *dir);
/*
 * Call this after CRIU's dump. `relayed` is true if ssi-streams takes over the listening sockets. Returns
 * -EBUSY if a socket has state that cannot be migrated. Errors that will be lost are appended to `losses`.
 */
int socket_state_save(const struct ckpt_fd_list *all, const char *dir, bool relayed, bool shadow,
		      json_t *losses, char error[CKPT_ERROR_MAX]);
/*
 * ssi-streams keeps a datagram socket on this node. Only its relay preserves the address of an outside sender, but later datagrams
 * from other nodes could overtake the relayed ones. Returns true if the first `n` datagrams, which CRIU has saved, are
 * therefore restored from the images. socket_state_discard_migrated_queue_data() then removes them from the socket.
 */
bool socket_state_mark_datagrams_for_restore(uint32_t inode, size_t n);
/* After those calls, describes what the unread datagrams of the relayed sockets would lose, or returns NULL. */
const char *socket_state_datagram_loss(void);
/* After an aborted dump, puts back the errors that saving has consumed. */
int socket_state_restore_errors_after_abort(const pid_t *pids, const char *dir);
/* Once the application runs elsewhere, discards the migrated connections and datagrams, which would also be relayed. */
void socket_state_discard_migrated_queue_data(void);

/* ---- target ---- */

/* Patches the images, before their paths are checked. */
int socket_state_patch_criu_images(const char *dir);
/* Marks the UNIX sockets whose final paths are not their bound names; see unix/bound_names.h. */
int socket_state_mark_bound_names(const char *dir);
/*
 * CRIU restores no datagrams in a socket that ssi-streams provides. Takes over those of the socket's saved
 * datagrams that the application has sent itself, and sets their iov_base to NULL. Stores the known credentials in `senders`.
 */
int socket_state_defer_self_sent_datagrams(const char *dir, uint32_t inode, struct iovec *datagrams,
					   struct ucred *senders, size_t n);
/* Restores the state just before the processes resume. `pids` returns a list that this function frees. */
int socket_state_restore(pid_t *(*pids)(void), const char *dir);

#endif
