/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A stream between two holders, for all connections that an application has with programs of one node. It may break at any time, and
 * knows nothing that has to outlive it.
 */
#ifndef SSI_STREAMS_CARRIER_H
#define SSI_STREAMS_CARRIER_H

#include "userland/run/streams/halves/frame.h"
#include "userland/run/streams/halves/half.h"
#include "userland/run/streams/wire.h"

#define CARRIER_ROOM (512 << 10) /* of frames that wait to be sent */

struct carrier {
	LIST_ENTRY(carrier) of_app;
	TAILQ_ENTRY(carrier) in_speaking; /* `out` has something new */
	bool speaks;
	struct app *app;
	uint64_t home;		     /* whose HOME halves it serves; 0: not said yet */
	bool at_home;		     /* those are ours */
	char node[STREAMS_NODE_MAX]; /* of the other end; "": not known */
	struct wire wire;
	struct carrier_offload offload;
	struct half_queue no_room; /* halves that have more to say than `out` takes now */
	char in[FRAME_HEAD + FRAME_DATA];
	size_t in_len;
	struct bytes out;
	struct bytes names; /* at home: what was told last; else what came of that. See names.h */
};

/* fd: as for wire_begin(). NULL: it is of no use. home: ours, or 0: the other end says it. */
struct carrier *carrier_new(const char *app, int fd, uint64_t home);
void carrier_end(struct carrier *c);
/* All of an application: what they knew is not so any more. app: NULL: there is none. */
void carriers_end(struct app *app);
/*
 * The application is about to leave for `node`: if it has homes there, it may have its own sockets back, so they are told to send what they
 * have, and no more. node: "": not known. Returns whether there is one.
 */
bool carriers_hush(const struct app *app, const char *node);
/* The one to the application, from its home; NULL: none. */
struct carrier *carrier_from_home(const struct app *app, uint64_t home);
/* The one to the home on that node; it may not have said yet who it is. NULL: none. */
struct carrier *carrier_to_home(const struct app *app, const char *node);
/* A carrier that there is leads to the other half of this one, too, which is newer. */
void carrier_join(struct carrier *c, struct half *h);
/* A call that had to wait: h: its half; NULL: nobody listens there any more. */
void carrier_called(struct carrier *c, uint64_t number, struct half *h);

/* It is sent when the others are. */
void carrier_put(struct carrier *c, const struct frame *f);
/* What a half with a carrier has to say becomes frames; what there is no room for comes when it is due again. */
void carrier_fill(struct half *h);
/* Halves that wait for room are due, if there is some. */
void carrier_resume(struct carrier *c);
/* They are sent, as far as the streams take them. Halves may be due by that. */
void carriers_send(void);

#endif
