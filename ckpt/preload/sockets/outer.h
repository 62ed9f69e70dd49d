/* SPDX-License-Identifier: GPL-2.0 */
/* Shows CRIU the outer connections in a round of a shadow as ended; see ckpt/sockets/inet/inner.h. */
#ifndef SSI_CKPT_PRELOAD_OUTER_H
#define SSI_CKPT_PRELOAD_OUTER_H

#include <linux/netlink.h>

/* Set for each request to sock_diag, because a reply does not name its protocol. */
extern bool outer_diag_is_tcp;

/* Edits one message from sock_diag. Other dumps than rounds are not affected. */
void outer_edit_diag(struct nlmsghdr *h);
/* Returns true if CRIU must not learn the socket's former peer, which would make it use repair mode. */
bool outer_hides_former_peer(int fd);

#endif
