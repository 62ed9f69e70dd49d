/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The connections that netd hands over (handoff.h) as the lanes of a memory stream. They are packed into one fd together
 * with that stream, and this fd takes the stream's way to the tracker or to CRIU.
 */
#ifndef SSI_LANE_SET_H
#define SSI_LANE_SET_H

#include "userland/lib/proto/relay/handoff.h"

#define LANES_MAX 8

struct lane_set {
	unsigned int count;
	int socket[LANES_MAX];
	struct handed handed[LANES_MAX];
};

/* Adds a lane, which replaces those from `index` on. Always closes `handed`. Returns 0 or -errno. */
int lane_set_put(struct lane_set *set, unsigned int index, int handed);
void lane_set_close(struct lane_set *set);
/*
 * Consumes the lanes and `stream`, and borrows the fd of a limiter (pace.h), which may be -1. Returns the packed fd, which
 * is `stream` itself if there is no lane, or -errno.
 */
int lane_set_pack(struct lane_set *set, int stream, int pace);
/* Reverses that, and puts the stream in place of `fd`. Returns the fd of the limiter, or -1. */
int lane_set_unpack(struct lane_set *set, int fd);

#endif
