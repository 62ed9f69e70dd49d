/* SPDX-License-Identifier: GPL-2.0 */
/*
 * In-kernel relaying of connections that are split across nodes. While neither end is migrating, their
 * packets use a tunnel (tunnel.h) and bypass ssi-streams.
 */
#ifndef SSI_STREAMS_REDIRECT_H
#define SSI_STREAMS_REDIRECT_H

#include <stdint.h>

#include "userland/streams/loopback/tcp/split.h"

/*
 * Update a connection's tunnel routes after its ends have changed and its entries are in the BPF map.
 * Return 0 or -errno.
 */
int redirect_settle(const struct split_conn *c);
/* The same for all connections that have an end on `node`. */
void redirect_way_changed(const char *node);
/* Like split_settle() but faster, for a connection from split_anew() with one end HERE and one ELSEWHERE. */
int redirect_begin(const struct split_conn *c);
/* Has the tunnel delivered packets for this connection since the last call? */
bool redirect_heard(struct split_conn *c);

struct carried {
	bool is;	   /* the tunnel is currently in use */
	uint32_t came;	   /* packets received through the tunnel */
	uint64_t from, to; /* bytes that each end has sent through the tunnel */
};
struct carried redirect_count(const struct split_conn *c);
/* Save the tunnel's byte counters before the connection is removed from the BPF map. */
void redirect_end(struct split_conn *c);

#endif
