/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Saves and restores multicast group memberships. options.c calls these functions because it visits every
 * socket anyway.
 */
#ifndef SSI_CKPT_GROUPS_H
#define SSI_CKPT_GROUPS_H

#include "ckpt/proc/fds.h"

/* Reads the multicast groups that this node has joined. The functions below depend on that list. */
void multicast_groups_read_host_memberships(void);

/*
 * multicast_groups_record_socket_memberships() records the memberships of a UDP socket; `fd` is our duplicate. multicast_groups_save() writes
 * everything recorded since its last call to the image directory and returns 0 or -errno.
 */
void multicast_groups_record_socket_memberships(const struct ckpt_process_fd *f, int fd);
int multicast_groups_save(const char *dir);
/* Rejoins the groups while the restored processes are still stopped. Returns 0 or the first -errno. */
int multicast_groups_rejoin(const pid_t *pids, const char *dir);

#endif
