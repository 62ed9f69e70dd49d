/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A carrier is a stream between two ssi-streams processes. It multiplexes all connections between one
 * application and the programs of one node. It may break at any time and holds no state that must outlive
 * it.
 */
#ifndef SSI_STREAMS_CARRIER_H
#define SSI_STREAMS_CARRIER_H

#include "userland/streams/protocol/frame.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/wire.h"

#define CARRIER_ROOM (512 << 10) /* maximum bytes of frames in the send buffer */

struct carrier {
	LIST_ENTRY(carrier) of_app;
	TAILQ_ENTRY(carrier) in_speaking; /* linked while `out` has new data to send */
	bool speaks;
	struct app *app;
	uint64_t home;		     /* ID of the instance with the HOME endpoints; 0 until FRAME_HOME */
	bool at_home;		     /* the HOME endpoints are on this side */
	char node[STREAMS_NODE_MAX]; /* the peer's node, or "" if unknown */
	struct wire wire;
	struct carrier_offload offload;
	struct endpoint_queue no_room; /* endpoints waiting for space in `out` */
	char in[FRAME_HEAD + FRAME_DATA];
	size_t in_len;
	struct bytes out;
	struct bytes names; /* socket list (names.h): last sent (home node), or partly received */
	uint64_t announced; /* the version of the last list sent to the home node (announce.h) */
};

/*
 * fd is as for wire_begin(). home is this instance's ID, or 0 if the peer is the home side and will
 * announce its ID. Return NULL on failure.
 */
struct carrier *carrier_new(const char *app, int fd, uint64_t home);
void carrier_end(struct carrier *c);
/* Close all carriers of an application, because their state is out of date. app may be NULL. */
void carriers_end(struct app *app);
/*
 * Prepare for a migration to `node` ("" if unknown). The application may get its original sockets back
 * there, so ask the HOME endpoints on that node to flush their data and pause. Return true if there is any
 * such endpoint.
 */
bool carriers_quiesce(const struct app *app, const char *node);
/* On the home node, return the carrier to the application, or NULL. */
struct carrier *carrier_from_home(const struct app *app, uint64_t home);
/* Return the carrier to the home instance on `node`, or NULL. The peer may not have announced its ID yet. */
struct carrier *carrier_to_home(const struct app *app, const char *node);
/* Add a new endpoint to an existing carrier. */
void carrier_join(struct carrier *c, struct endpoint *h);
/* Complete a queued call. h is the new endpoint, or NULL if the listener has gone. */
void carrier_called(struct carrier *c, uint64_t number, struct endpoint *h);

/* Queue a frame for carriers_send(). */
void carrier_put(struct carrier *c, const struct frame *f);
/*
 * Queue frames for an endpoint's pending output. If the carrier's buffer fills up, the rest follows when
 * the endpoint is next scheduled.
 */
void carrier_fill(struct endpoint *h);
/* Schedule the endpoints that wait for buffer space, if there is any. */
void carrier_resume(struct carrier *c);
/* Send queued frames until the sockets are full. This may schedule endpoints. */
void carriers_send(void);

#endif
