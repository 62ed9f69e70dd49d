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
bool tcp_is_closed_with_unread_data(int fd);

/* Returns true if the IP socket is connected, or was until its connection ended. */
bool socket_was_ever_connected(int fd);

/* blockers.c. Records the refusals and notes for state that the BPF iterator reports. */
void migration_check_socket_state(struct migration_check *c);

/*
 * multicast.c; call multicast_groups_read_host_memberships() first. `fd` is our duplicate of a non-TCP socket. multicast_add_interfaces_to_requirements() adds
 * the interfaces that the socket needs to a ckpt_list_target_requirements() list.
 */
void migration_check_raw_socket_multicast(struct migration_check *c, const struct ckpt_process_fd *f, int fd);

void multicast_add_interfaces_to_requirements(json_t *files, int fd);

#endif
