/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The locations of loopback UDP sockets that have left this node, are migrating to it or have just arrived,
 * or have sent from another node. A socket is identified by its home and its address on that home's localhost.
 * For other sockets, the local kernel or netd decides.
 */
#ifndef SSI_STREAMS_PLACE_H
#define SSI_STREAMS_PLACE_H

#include "userland/streams/loopback/tcp/split.h"

/* The state of arrival.c. */
struct arrival {
	char source[STREAMS_NODE_MAX]; /* the node that has still to forward its queue, or "" */
	struct packet_queue later;     /* the datagrams that must not overtake that queue */
	int64_t until_ms; /* the end of that wait, and of the redirection after an arrival; or 0 */
};

/* The state of channel_out.c for the socket as a receiver, and of channel_in.c for it as a sender. */
struct channel_use {
	struct channel *channel;
	uint32_t count, largest; /* of the datagrams that were sent over the link since `since_ms` */
	int64_t since_ms, pause_until_ms;
	bool is_local;	    /* a local socket with this address has sent through a channel */
	uint32_t interface; /* the tunnel from which the tc program delivers its datagrams, or 0 */
	uint16_t home;	    /* the number by which the tc program knows its home */
};

struct place {
	struct place *next; /* next in the hash bucket */
	char home[STREAMS_NODE_MAX];
	struct loopback_end at;
	struct end is;
	bool unconfirmed;     /* a migration reported the socket, which may belong to another home */
	int reserved;	      /* fd that reserves its port on this node (reserve.h), or 0 */
	int64_t used_ms;      /* time of last use, by loop_now() */
	int64_t settled_ms;   /* when the location was last learned or confirmed */
	uint64_t left_cgroup; /* that of the frozen copy, which may outlast the migration for a moment */
	struct packet_queue waits;
	struct arrival arrival;
	struct channel_use use;
};

/* Return NULL if the socket is unknown. */
struct place *place_find(const char *home, const struct loopback_end *at);
/*
 * The same, but create the entry if needed, as ELSEWHERE with an unknown node. Return NULL if the table
 * is full.
 */
struct place *place_get(const char *home, const struct loopback_end *at);
/* Must this node reserve the socket's port? Only its home node does, while the socket is elsewhere. */
bool place_reserves(const struct place *p);
/*
 * Update the BPF map after a change, and reserve the socket's port if needed. If
 * another program has the port, free the entry and return false.
 */
bool place_settle(struct place *p);
/* Free the entry and drop its queued datagrams. */
void place_forget(struct place *p);
/* Forget the arrival of a socket that has been closed since, because another node's socket may have its port now. */
void place_forget_if_closed(const char *home, const struct loopback_end *at);
/* fn may free the entry that it is given. */
void places_each(void (*fn)(struct place *p, void *arg), void *arg);
size_t places_count(void);

#endif
