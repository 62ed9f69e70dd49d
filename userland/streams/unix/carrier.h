/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A carrier multiplexes all UNIX sockets and pipes between this node and one other. It exists as soon as something needs
 * it, and buffers frames for the link to that node. The link may break at any time, and nothing is lost with it. The
 * carrier to this node itself has no link.
 */
#ifndef SSI_STREAMS_CARRIER_H
#define SSI_STREAMS_CARRIER_H

#include <jansson.h>

#include "userland/streams/link.h"
#include "userland/streams/protocol/frame.h"
#include "userland/streams/unix/endpoint.h"

struct carrier {
	LIST_ENTRY(carrier) entry;
	char node[STREAMS_NODE_MAX];
	bool is_local;
	bool has_asked; /* netd was asked since the last reset whether the node relays */
	int64_t used_ms;
	struct link *link; /* NULL if `is_local` */
	struct carrier_offload offload;
	struct endpoint_list endpoints;
	struct endpoint_queue no_room; /* endpoints waiting for space in `out` */
	struct bytes out;	       /* whole frames, which the link removes */
};

LIST_HEAD(carriers, carrier);
extern struct carriers carriers;

struct carrier *carrier_find(const char *node);
/* Like carrier_find(), but create the carrier if needed. */
struct carrier *carrier_to(const char *node);
/* The link has lost its stream. Unbind all endpoints, which then greet their peers again. */
void carrier_reset(struct carrier *c);
/* The node is dead, has left, or relays nothing. */
void carrier_give_up(struct carrier *c);
void carrier_bind(struct carrier *c, struct endpoint *h);
void carrier_unbind(struct endpoint *h);

/* Queue a frame for the end of the turn. */
void carrier_put(struct carrier *c, const struct frame *f);
/* Schedule the endpoints that wait for buffer space, if there is any. */
void carrier_resume(struct carrier *c);
/* Act on the frames that this node has sent to itself. This may schedule endpoints. */
void carrier_deliver_local(void);
bool carrier_has_local_frames(void);
/* Close unused carriers. Return the time of the next call. */
int64_t carriers_turn(int64_t now_ms);

#endif
