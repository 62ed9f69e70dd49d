/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The table of loopback TCP connections that are, were or are about to be split across nodes. Packets are
 * redirected from lo only for connections with an end on this node. The others are kept in order to forward
 * packets from nodes with stale locations.
 */
#ifndef SSI_STREAMS_SPLIT_H
#define SSI_STREAMS_SPLIT_H

#include <time.h>

#include "userland/streams/loopback/state/end_rules.h"
#include "userland/streams/loopback/state/packet_queue.h"

struct end {
	enum end_place place;
	char app[STREAMS_APP_MAX]; /* the owning application; "" if unknown or an ordinary program */
	/* ELSEWHERE: its node; COMES: its previous node; SOUGHT: the client's home; "" if unknown */
	char node[STREAMS_NODE_MAX];
	uint64_t sent; /* bytes relayed from this end, including retransmissions */
};

/* The fds that keep new connections from the port of one end (reserve.h), or 0. */
struct port_hold {
	int guard;	 /* while the end migrates */
	int reservation; /* while it is on another node */
};

struct pending;

struct split_conn {
	struct split_conn *next; /* next in the hash bucket */
	struct loopback_pair pair;
	struct end from, to; /* in the same order as `pair` */
	struct port_hold hold[2];
	time_t since;
	struct packet_queue waits;
	bool taken;		  /* its packets are redirected from lo */
	unsigned int silent;	  /* upkeep scans without a packet from another node */
	uint32_t came;		  /* tunnel packet count at the last redirect_heard() */
	int64_t confirm_until_ms; /* for upkeep_confirm() */
	/* set while the server's end is being recreated; pending.c owns it and must see every packet */
	struct pending *pending;
};

static inline struct port_hold *split_hold(struct split_conn *c, const struct end *e)
{
	return &c->hold[e == &c->to];
}

static inline bool split_is_reserved(const struct split_conn *c)
{
	return c->hold[0].reservation || c->hold[1].reservation;
}

/*
 * Find the connection of a packet in either direction, or return NULL. *sender and *receiver are set to its
 * ends, relative to that packet.
 */
struct split_conn *split_find(const struct loopback_pair *p, struct end **sender, struct end **receiver);
/*
 * The same, but create the connection if needed, with both ends ELSEWHERE. Return NULL if the table
 * is full.
 */
struct split_conn *split_get(const struct loopback_pair *p, struct end **sender, struct end **receiver);
/* The same for the SYN of a new connection: discard the state of an older connection with the same ports. */
struct split_conn *split_anew(const struct loopback_pair *p, struct end **sender, struct end **receiver);
/* Call fn for each connection. fn may free it with split_settle(). */
void split_each(void (*fn)(struct split_conn *c, void *arg), void *arg);
/* The same for the next 1/SPLIT_SHARES of the table; successive calls cycle through all of it. */
#define SPLIT_SHARES 32
void split_share(void (*fn)(struct split_conn *c, void *arg), void *arg);
/*
 * Update the BPF map after the ends have changed. Free the connection if it no longer needs relaying, for
 * example because both ends are local. Return 0 or -errno.
 */
int split_settle(struct split_conn *c);
/* Return true if neither end is on this node. Such an entry may have outlasted its connection. */
bool split_only_forwards(const struct split_conn *c);
/* Stop redirecting the connection's packets, drop the queued ones, and free it. */
void split_forget(struct split_conn *c);
size_t split_count(void);
/* Return the number of connections with an end on this node. */
size_t split_taken(void);

/*
 * Queue a copy of a packet until the ends change, or drop it if the queue is full. by_lo means that it was
 * sent on this node.
 */
void split_keep(struct split_conn *c, const struct packet_frame *f, bool by_lo);
/* Pass all queued packets to fn, which may queue them again. */
void split_release(struct split_conn *c, void (*fn)(const struct packet_frame *f, bool by_lo));

#endif
