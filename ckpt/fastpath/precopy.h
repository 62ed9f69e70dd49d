/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Pre-copy of connections. Just before the freeze, the source lists the accepted connections of the running processes,
 * and the target's restore worker connects a socket for each behind a fence (lib/bpf/network/socket_fence.h).
 *
 * Each list is a 64-bit length and an image without queued data. The target answers with one byte if it wants another
 * list, and otherwise closes the stream. The lists are only predictions: a socket is used as it is only if the image
 * of the freeze has exactly the state with which the socket was built.
 */
#ifndef SSI_CKPT_FASTPATH_PRECOPY_H
#define SSI_CKPT_FASTPATH_PRECOPY_H

#include "ckpt/fastpath/build.h"

/* Older sockets are connected again. Their keepalive timers must not expire, because no probe would be answered. */
#define PRECOPY_AGE_MAX_S      20
#define PRECOPY_KEEPIDLE_MIN_S 30

enum precopy_state {
	PRECOPY_NONE,	   /* the connection needs a new socket */
	PRECOPY_CHANGED,   /* the socket must be connected again */
	PRECOPY_IN_REPAIR, /* the socket must only leave repair mode */
	PRECOPY_COMPLETE,
};

struct precopy_socket {
	enum precopy_state state;
	int fd;
	const struct tcp_export_state *before; /* for the builder */
};

struct precopy_receiver {
	int stream, fence, until; /* as for fastpath_restore_precopy() */
	int (*new_socket)(bool ipv6);
	fastpath_step_fn *connect;
	bool may_leave_repair;
};

void fastpath_precopy_receive(const struct precopy_receiver *r);
/*
 * Hands out the pre-copied sockets as an array with an element for each connection of `im`, and closes the others.
 * The caller frees the array.
 */
struct precopy_socket *fastpath_precopy_take(const struct fastpath_image *im);

#endif
