/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Relays datagrams to a named, unconnected UNIX socket, such as a log socket. On the sender's node they arrive at the
 * server's original socket (listener.h) or at a proxy socket (proxy_listener.h), where each sender gets its own endpoint. The
 * peer endpoint on the server's node binds a socket to the sender's name and connects it to the server's socket. The
 * server thus sees the original sender address and can reply.
 */
#ifndef SSI_STREAMS_DGRAMS_H
#define SSI_STREAMS_DGRAMS_H

#include <stdint.h>
#include <sys/types.h>

#include "userland/streams/protocol/caller.h"

struct dgram_sender;
struct endpoint;

/* A socket that receives datagrams in place of a server on another node. */
struct dgram_inlet {
	int sock;
	const struct streams_name *name;
	const char *client;	   /* the application whose proxy socket it is, or "" */
	const char *server, *node; /* as for call_begin() */
};

struct dgram {
	struct dgram_from from;
	pid_t pid;	  /* 0 if the datagram has no credentials */
	const char *data; /* valid until the next one is received */
	size_t len;
};

/* Return 0, -EAGAIN, or another -errno for a datagram that cannot be relayed, such as one with descriptors. */
int dgrams_receive(const struct dgram_inlet *in, int flags, struct dgram *d);
void dgrams_relay(const struct dgram_inlet *in, const struct dgram *d);
/* Has the server yet to acknowledge a datagram from the inlet with this inode? */
bool dgrams_are_in_flight(uint32_t inode);
/* Remove the inlet's buffered datagrams and pass them to `take`. Return false if that fails, or if one may have reached the server. */
typedef bool dgram_taker_fn(void *arg, const struct dgram_from *from, const char *data, size_t len);
bool dgrams_take_unsent(int inlet, dgram_taker_fn *take, void *arg);
/* Close the endpoints' descriptors of the inlet. They still deliver replies. */
void dgrams_leave_inlet(int inlet);
/* Read the queued datagrams. Return false if there is no buffer space. */
bool dgrams_read(const struct dgram_inlet *in);
/* The same, whatever the buffer space. */
void dgrams_read_all(const struct dgram_inlet *in);
/* Call before closing the socket. The queued datagrams are still relayed. */
void dgrams_close(const struct dgram_inlet *in);
/*
 * Add a TAKEN endpoint for a socket that may be waiting for a reply to a datagram that the frozen application
 * has already read. Return false if there are too many endpoints.
 */
bool dgrams_expect(const char *app, const struct streams_name *name, int sock, const struct dgram_sender *s);
/*
 * On the sender's node: send the application's replies to the sender. A reply can also arrive as a new datagram. If the sender
 * is connected to an inlet, its endpoint has an unconnected socket and must call this too. Return the bytes consumed from `in`,
 * or -errno.
 */
ssize_t dgrams_answer(struct endpoint *h);
/* Return an endpoint that must migrate with this frozen sender in order to bring it its replies, or NULL. */
struct endpoint *dgrams_next_to_migrate(const char *app);
/* Complete such an endpoint on the target node. Its socket is new. */
void dgrams_arrive(struct endpoint *h);
/*
 * On the application's node: return a proxy socket for the sender, connected to the application's socket, or -errno. at_home
 * means that the sender is on this node too. `connected` is the result of call_socket(), and is consumed.
 */
int dgrams_open(const char *app, const struct caller *c, bool at_home, int connected);
/*
 * On the application's node: requeue the unread datagrams in `file` for an application returning to its home node. Their senders'
 * names are no longer known. sock is the application's original socket. Return 0 or -errno.
 */
int dgrams_unread(const char *app, const struct streams_name *name, int sock, size_t senders, int file);
/*
 * On the application's node: reconnect to the application's socket once it runs after a migration. Return 0 or -errno. After
 * -EAGAIN, the endpoint will be scheduled again.
 */
int dgrams_reach(struct endpoint *h);
/* Before the application migrates to `node`: find those endpoints of that node's senders that deliver to it without knowing so. */
void dgrams_attribute(const char *app, const char *node);
/* Call before freeing an endpoint of unconnected datagrams. */
void dgrams_forget(struct endpoint *h);
/* Close idle endpoints and retry those that wait for buffer space. Return the time of the next call. */
int64_t dgrams_turn(int64_t now_ms);

#endif
