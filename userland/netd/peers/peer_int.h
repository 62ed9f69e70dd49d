/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Peer links, the layer below peer.h. A link carries framed messages in both directions over one
 * authenticated stream, and is opened on demand by the sender.
 *
 * A frame is a struct peer_frame_header, the payload, and zero padding to a multiple of 8 bytes, in little-endian
 * byte order. A link that stays silent for PEER_SILENCE_MS despite pings is closed.
 */
#ifndef SSI_PEER_INT_H
#define SSI_PEER_INT_H

#include <stddef.h>
#include <uv.h>

#include "peer.h"
#include "userland/netd/peers/tls/secure.h"

#define PEER_FRAME_MAX	(2u << 20)
#define PEER_QUEUE_MAX	(64u << 20)
#define PEER_PING_MS	1000
#define PEER_SILENCE_MS 4000
#define PEER_PARTIAL_MS 10000 /* timeout for the rest of an incomplete frame */

enum peer_type {
	PEER_CALL = 1,
	PEER_ANSWER,
	PEER_PING,
	PEER_PONG,
	PEER_SESSION,	  /* sent on each new link; id: changes whenever the sender has lost all its links */
	PEER_BINARY = 16, /* this and higher types go to peers_params.message */
	PEER_KDDM_REQUESTS = PEER_BINARY,
	PEER_ASK_APPLIED, /* id: chosen by the requester; payload: uint64_t index */
	PEER_TELL_APPLIED,
	PEER_LEASE_RENEW, /* payload: struct lease_renew_request (lease.h) */
	PEER_LEASE_GRANT, /* payload: struct lease_grant */
	PEER_POLL,	  /* id: round; payload: uint64_t term */
	PEER_POLL_ACK,	  /* id: round; payload: uint64_t term of the answering node */
	PEER_STORED,	  /* from the leader; id: last index on its disk; payload: uint64_t term */
	PEER_TYPE_END,
};

struct peer_frame_header {
	uint32_t len; /* payload length, without padding */
	uint8_t type;
	uint8_t version;
	uint16_t pad;
	uint64_t id;
};

struct peers_params {
	uv_loop_t *loop;
	/* Returns the transport address of a node, or NULL if it is not a member. */
	const char *(*address)(void *arg, uint32_t node);
	/* Returns a new JSON object with the fields common to all hellos (cluster, node). */
	json_t *(*hello)(void *arg, const char *purpose);
	/* Receives a binary message. The payload is 8-byte aligned and valid only during the call. */
	void (*message)(void *arg, uint32_t from, uint8_t type, uint64_t id, const void *data, size_t len);
	/* Called when the first link to a node comes up or the last one goes down. */
	void (*link)(void *arg, uint32_t node, bool up);
	/* Called when an outgoing connection is refused. `reply` gives the reason, or is NULL. */
	void (*refused)(void *arg, uint32_t node, json_t *reply);
	void *arg;
};

int peers_new(const struct peers_params *p, struct peers **out);
/*
 * peers_stop() closes the links but keeps the handlers, so that peers_start() can be called again for
 * another cluster.
 */
void peers_start(struct peers *p, struct secure_context *secure);
void peers_set_own_node_number(struct peers *p, uint32_t self);
void peers_stop(struct peers *p);
void peers_free(struct peers *p);

/* Returns 0 if queued, or a negative errno if the message was certainly not sent. */
int peers_send(struct peers *p, uint32_t node, uint8_t type, uint64_t id, const void *data, size_t len);
/* Handle a hello with purpose "peer" or "stream" from node `from`. */
void peers_accept_link_hello(struct peers *p, struct secure_conn *c, uint32_t from);
void peers_accept_stream_hello(struct peers *p, struct secure_conn *c, uint32_t from, json_t *hello);

/* Log a protocol violation by a node, rate-limited. `what` must be a static string. */
void peers_log_protocol_violation(struct peers *p, uint32_t node, const char *what);

void peers_flush(struct peers *p); /* call before the loop sleeps */
void peers_tick(struct peers *p);
/* Open an additional link to every connected peer, in order to authenticate again with the current key. */
void peers_reauthenticate_links(struct peers *p);
bool peers_has_link_to_node(const struct peers *p, uint32_t node);
void peers_close_links_to_node(struct peers *p, uint32_t node); /* close its links and fail its calls */
int64_t peers_latency_us(struct peers *p, uint32_t node);	/* -1 if unknown */

#endif
