/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The application's closed TCP sockets whose data is not yet acknowledged. With SO_LINGER, close() waits for that. Its
 * descriptor no longer names the socket, so a continued call waits for all that were closing when it was interrupted.
 */
#ifndef SSI_CKPT_EVENTS_CLOSING_H
#define SSI_CKPT_EVENTS_CLOSING_H

#include <linux/inet_diag.h>
#include <stdint.h>

#include "userland/lib/util/vector.h"

struct closing_sockets {
	VECTOR(struct inet_diag_msg) all;
};

extern uint64_t closing_sockets_cgroup; /* the ID of the application's */

/* Both return true if there is any such socket. The second forgets those that have finished. */
bool closing_sockets_list(struct closing_sockets *closing);
bool closing_sockets_remain(struct closing_sockets *closing);

#endif
