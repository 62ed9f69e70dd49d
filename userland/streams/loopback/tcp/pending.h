/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Recreates the loopback TCP connections that a migrated application had not accepted. They are in no image,
 * and their clients may be on any node and consider them established. The source node records each one's
 * negotiated parameters and acknowledged data. On the node where the application resumes, ssi-streams acts
 * as the client: it sends the final ACK of the handshake and then the data.
 */
#ifndef SSI_STREAMS_PENDING_H
#define SSI_STREAMS_PENDING_H

#include <jansson.h>

#include "userland/streams/loopback/tcp/split.h"

/*
 * Store the record of a list entry (split_list.h), if it has one. `own` is the direction from the server.
 * Return 0 or -errno.
 */
int pending_load(struct split_conn *c, const struct loopback_pair *own, json_t *entry);
/*
 * On the source node, record the handshakes in progress among the frozen ends in the list, and put every
 * record of these ends into its entry. Return 0 or -errno.
 */
int pending_save(json_t *list);
/*
 * Append the application's connections that are still waiting to be recreated here to the list. They have
 * no socket, so the supervisor does not know them.
 */
void pending_list_absent(const char *app, json_t *list);
/*
 * The application is about to resume on this node. Recreate its connections in their original order, before
 * their queued packets are released.
 */
void pending_resume(const char *app);
/* Inspect a packet of a connection that has `pending` set. Return false if the packet must be dropped. */
bool pending_passes(struct split_conn *c, const struct packet *p);
/* Is the end that sends in direction `own` being recreated with the FIN of its client? */
bool pending_has_fin(const struct split_conn *c, const struct loopback_pair *own);
/* Retransmit, and free the records that are no longer needed. Return the time of the next call. */
int64_t pending_turn(int64_t now_ms);

#endif
