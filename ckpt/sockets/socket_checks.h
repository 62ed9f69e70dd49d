/* SPDX-License-Identifier: GPL-2.0 */
/* The parts of ckpt_find_blockers() that examine sockets. */
#ifndef SSI_CKPT_SOCKET_CHECKS_H
#define SSI_CKPT_SOCKET_CHECKS_H

#include "ckpt/proc/refusal.h"

/*
 * sockets.c. Returns true if both sides have closed a TCP connection that still has unread data. CRIU would
 * restore an empty socket. A connection that was reset does not count, because TCP does not guarantee
 * delivery of its data.
 */
bool check_closed_with_unread(int fd);

/* Returns true if the IP socket is connected, or was until its connection ended. */
bool check_socket_had_peer(int fd);

/* blockers.c. Records the refusals and notes for state that the BPF iterator reports. */
void check_socket_state(struct check *c);

/*
 * multicast.c; call multicast_groups_read() first. `fd` is our duplicate of a non-TCP socket. check_add_multicast_groups() adds
 * the interfaces that the socket needs to a ckpt_list_needed_files() list.
 */
void check_multicast(struct check *c, const struct ckpt_fd *f, int fd);

void check_add_multicast_groups(json_t *files, int fd);

#endif
