/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A carrier multiplexes all UNIX sockets and pipes between this node and one other. It exists as soon as something needs
 * it, and buffers frames until netd provides a wire. The wire may break at any time, and nothing is lost with it. The
 * carrier to this node itself has no wire.
 */
#ifndef SSI_STREAMS_CARRIER_H
#define SSI_STREAMS_CARRIER_H

#include <jansson.h>

#include "userland/streams/protocol/frame.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/wire.h"

#define CARRIER_ROOM (512 << 10) /* maximum bytes of data frames in the send buffer */

struct carrier {
	LIST_ENTRY(carrier) entry;
	TAILQ_ENTRY(carrier) in_speaking; /* linked while `out` has new data to send */
	bool speaks;
	char node[STREAMS_NODE_MAX];
	bool is_local;
	bool is_dialed, is_heard; /* this node has opened the wire, and has received something on it */
	uint64_t serial;	  /* changes whenever frames may have been lost */
	int64_t used_ms;
	struct wire wire;
	struct carrier_offload offload;
	struct endpoint_list endpoints;
	struct endpoint_queue no_room; /* endpoints waiting for space in `out` */
	char in[FRAME_HEAD + FRAME_DATA];
	size_t in_len;
	struct bytes out;
};

LIST_HEAD(carriers, carrier);
extern struct carriers carriers;

struct carrier *carrier_find(const char *node);
/* Like carrier_find(), but create the carrier if needed. */
struct carrier *carrier_to(const char *node);
/* Handle STREAMS_CARRIER. This takes ownership of fd, which is as for wire_begin(). Return 0 or -errno. */
int carrier_take_wire(const char *node, int fd);
/* Close the wire and unbind all endpoints, which then ask for a new one. */
void carrier_reset(struct carrier *c);
void carrier_bind(struct carrier *c, struct endpoint *h);
void carrier_unbind(struct endpoint *h);

/* Queue a frame for carriers_send(). */
void carrier_put(struct carrier *c, const struct frame *f);
/* Schedule the endpoints that wait for buffer space, if there is any. */
void carrier_resume(struct carrier *c);
/* Send queued frames until the sockets are full. This may schedule endpoints. */
void carriers_send(void);
bool carriers_have_frames(void); /* for carriers_send() */
/* Close unused carriers. Return the time of the next call. */
int64_t carriers_turn(int64_t now_ms);

#endif
