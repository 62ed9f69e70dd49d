/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Offloads the steady-state data transfer of busy proxy endpoints to the dynstream module (ssi/carrier.h),
 * if it is loaded. While an endpoint is attached to the module, its user-space buffers are empty and its
 * socket is not polled. Call offload_take_back(), which never blocks, before using such an endpoint.
 */
#ifndef SSI_STREAMS_OFFLOAD_H
#define SSI_STREAMS_OFFLOAD_H

#include <stdint.h>
#include <sys/queue.h>

struct carrier;
struct endpoint;

enum offload_state { OFFLOAD_PUMPED, OFFLOAD_WANTED, OFFLOAD_ATTACHED };

/* Embedded in each endpoint. */
struct endpoint_offload {
	LIST_ENTRY(endpoint) entry; /* in the carrier's `wanted` or `attached` list */
	enum offload_state state;
	uint32_t turns;	 /* PUMPED: times processed since `since_ms` */
	uint64_t passed; /* byte count of both directions at `since_ms`; ATTACHED: idle since then */
	int64_t since_ms;
};

/* Embedded in each carrier. */
struct carrier_offload {
	LIST_ENTRY(carrier) entry; /* le_prev is NULL if the carrier neither uses nor needs the module */
	LIST_HEAD(, endpoint) wanted, attached;
	int64_t look_ms;
	bool drains;  /* the link takes no packets and no endpoint data until everything is sent */
	bool returns; /* the wire is to be taken back from the module */
};

/*
 * Account for one processing pass of an endpoint that has a carrier. Many passes or many bytes make it a
 * candidate for offload.
 */
void offload_note(struct endpoint *h, int64_t now_ms);
/* Return an endpoint and its in-flight data to user space. If it was attached, schedule it. */
void offload_take_back(struct endpoint *h);
/* Take back the endpoints that the module has halted. */
void offload_halted(struct carrier *c);
/* Does the module have the wire, or is it about to get it? */
bool offload_is_active(const struct carrier *c);
/* Take back all endpoints before the link closes its wire. */
void offload_end(struct carrier *c);
/*
 * Get the bytes received from the peer endpoint (in) and from the local program (out), including offloaded
 * traffic.
 */
void offload_count(const struct endpoint *h, uint64_t *in, uint64_t *out);
/*
 * Offload this application's endpoints even when idle, so that filters see them, until `sock` hangs up. The
 * caller keeps ownership of sock. Return 0 or -errno.
 */
int offload_filtered(const char *app, int sock);
/* Call this after links_turn(). Return the time of the next call. */
int64_t offload_turn(int64_t now_ms);

#endif
