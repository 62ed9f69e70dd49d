/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The saved state of a relayed connection, which the target node needs to restore it. It is written next to
 * the CRIU images while the application is frozen. This code does no I/O. Its input comes from another node
 * and is validated.
 */
#ifndef SSI_STREAMS_SAVED_STATE_H
#define SSI_STREAMS_SAVED_STATE_H

#include "userland/lib/proto/relay/streams.h"
#include "userland/streams/protocol/authors.h"

#define SAVED_STATE_PART_MAX (16U << 20) /* maximum size of each saved buffer */

/* The direction of a pipe, as seen by the program that has its other end. */
enum pipe_way { PIPE_NOT, PIPE_READ, PIPE_WRITTEN };

/* One end of a connection, as the other end sees it. */
struct party {
	struct user user;
	struct bytes groups; /* be32 each */
	struct streams_name name;
};

struct saved_state {
	uint64_t id, epoch, peer_epoch; /* see struct endpoint, also for the next four members */
	bool side, is_called;
	char node[STREAMS_NODE_MAX], peer[STREAMS_APP_MAX];
	char address[STREAMS_NAME_MAX + 1];
	struct party own_party,
		peer_party; /* only the second is set for a pipe, and its user is the pipe's owner */
	struct user in_author, out_author;
	struct bytes caller; /* serialized struct caller if the call may have to be repeated, else empty */
	enum pipe_way pipe;  /* PIPE_NOT for a socket */
	bool resets;	     /* the application will get ECONNRESET */
	bool datagrams;	     /* SOCK_DGRAM */
	bool dgrams;	     /* unconnected datagrams from the sender in `caller`; see dgram_unconnected.h */
	struct bytes unread; /* data left in the application's socket: the last bytes delivered from `in` */
	struct flow_in in;
	struct flow_out out;
};

/* Serialize p and append it to `to`. Return 0 or -E2BIG. */
[[nodiscard]] int saved_state_write(struct bytes *to, const struct saved_state *p);
/* Return 0 or -EPROTO. Always call saved_state_free() afterwards. */
int saved_state_read(const char *data, size_t len, struct saved_state *out);
void saved_state_free(struct saved_state *p);

#endif
