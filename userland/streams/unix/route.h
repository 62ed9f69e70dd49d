/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Leads each proxy endpoint to its peer, wherever both have migrated.
 *
 * An endpoint greets the node on which its peer was last. A node that the peer has left names the next one. If a node is
 * dead or knows nothing, netd names the node of the peer's application, and the peer is gone only if that node knows
 * nothing either. Epochs tell an old location from a new one, and a restored copy of an application from the original.
 */
#ifndef SSI_STREAMS_ROUTE_H
#define SSI_STREAMS_ROUTE_H

#include "userland/streams/unix/carrier.h"

/* Start to look for the peer of a flowing endpoint that has no carrier. */
void route_find(struct endpoint *h);
/* The peer is not on h->node. */
void route_lose(struct endpoint *h);
/* Free the endpoint of a failed restore. A peer that has greeted it looks elsewhere. */
void route_withdraw(struct endpoint *h);
/* Close the connection on both nodes. */
void route_abort(struct endpoint *h);
/* Handle a frame that starts with a greeting. Return 0 or -EPROTO. */
int route_take(struct carrier *c, const struct frame *f);
/* Answer the greeting `to`, which has found no endpoint. `name` is as the frame kind requires. */
void route_answer(struct carrier *c, uint64_t id, const struct greeting *to, enum frame_kind kind,
		  const char *name);
/* Act on the greeting of an endpoint's peer. */
void route_meet(struct carrier *c, struct endpoint *h, const struct greeting *g);
/*
 * Free an endpoint, and tell its peer now and later why. FRAME_MOVED takes the new node, which may be "", and FRAME_RECALL
 * the server's application.
 */
void route_depart(struct endpoint *h, enum frame_kind kind, const char *name);
/* Return the time of the next call. */
int64_t route_turn(int64_t now_ms);

#endif
