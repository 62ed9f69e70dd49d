/* SPDX-License-Identifier: GPL-2.0 */
/* Prepares an application's proxy endpoints for its migration, and applies the outcome to them. */
#ifndef SSI_STREAMS_OUTCOME_H
#define SSI_STREAMS_OUTCOME_H

#include "userland/lib/proto/relay/streams.h"

#define DRAIN_MS	100  /* the application's clients wait this long */
#define DRAIN_DGRAMS_MS 1000 /* unread datagrams would be reordered */

/*
 * The application may get native connections on `node` ("" if unknown), so tell the endpoints there to consume no more
 * data. Return true if there are any.
 */
bool outcome_prepare(const char *app, const char *node);
/* Is it worth waiting for the application to read what those endpoints have consumed? */
bool outcome_is_draining(const char *app, int64_t now_ms);
/*
 * Could a remote sender overtake its datagrams that the frozen application has not read? It will reach the socket directly if it
 * is on the target node. Those of a named sender do not migrate in the images, and so take another way than its later ones.
 */
bool outcome_leaves_datagrams_unread(const char *app);
/* op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. `node` is the target for STREAMS_WENT, or "" if it is unknown. */
void outcome_apply(const char *app, enum streams_op op, const char *node);
/* The application has no process on this node any more. */
void outcome_ended(const char *app);

#endif
