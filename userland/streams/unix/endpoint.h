/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A proxy endpoint: a UNIX socket or pipe whose other end belongs to a local program, together with its
 * buffered data. A carrier connects it to its peer endpoint, of which it knows no details. A new kind of
 * connection needs its own implementation of these functions.
 */
#ifndef SSI_STREAMS_ENDPOINT_H
#define SSI_STREAMS_ENDPOINT_H

#include <sys/queue.h>
#include <time.h>

#include "userland/streams/unix/app.h"
#include "userland/streams/protocol/flow.h"
#include "userland/streams/unix/io/endpoint_rules.h"
#include "userland/streams/loop.h"
#include "userland/streams/protocol/map.h"
#include "userland/streams/unix/offload.h"
#include "userland/streams/protocol/saved_state.h"

struct carrier;
struct pipe_job;
struct server;

TAILQ_HEAD(endpoint_queue, endpoint);

struct endpoint {
	LIST_ENTRY(endpoint) of_app, of_server;
	TAILQ_ENTRY(endpoint) in_queue;
	/*
	 * The queue that the endpoint is on: the run queue (endpoint_due()) or a wait queue, such as for
	 * carrier space. NULL if none.
	 */
	struct endpoint_queue *queue;
	struct map_entry by_number, by_inode;
	struct watch watch; /* owns the socket or pipe fd */
	struct app *app;
	enum endpoint_state state; /* change it only with endpoint_become() */
	enum pipe_way pipe;	   /* see endpoint_pipe.h; PIPE_NOT for a socket */
	struct pipe_job *job;	   /* the running system call on the pipe, or NULL */
	/*
	 * The connection's identity: the ID of the ssi-streams instance that has the HOME endpoint, and a
	 * number unique to that instance.
	 */
	uint64_t home, number;
	uint32_t inode; /* of the application's end; 0 if this is that end, or before accept() (call.h) */
	struct flow_in in;
	struct flow_out out;
	struct endpoint_offload offload;
	int64_t pushed_ms; /* time of the last delivery to the local program */
	/*
	 * The client of a new connection, until the peer is known to have seen it; otherwise NULL. For
	 * HOME, this is a program that connected to the migrated application. For APP, it is the
	 * application connecting to a socket on its home node. Owned.
	 */
	struct caller *caller;
	struct caller *dgrams; /* the sender of unconnected datagrams (dgram_unconnected.h), or NULL; owned */
	struct server *server; /* the named socket that the application connected to (server.h), or NULL */
	bool reaches;	       /* APP, unconnected datagrams: connected to the application's socket */
	bool nameless;	       /* gave up its socket name; rebinds when it next has data */
	char *name;	       /* HOME: path of a named pipe as the application sees it, or NULL; owned */
	size_t carried;	       /* TAKEN: unread bytes that were copied into the images */
	struct carrier *by;    /* the carrier to the peer endpoint, or NULL */
	bool heard;	       /* the peer has sent its sequence number on this carrier */
	/* HOME: the application's last known node. APP: its home node. "" if unknown. */
	char node[STREAMS_NODE_MAX];
	bool quiesce;	    /* HOME: reading is paused for a migration. APP: the pause was requested */
	bool quiesced;	    /* HOME: FRAME_QUIESCED was sent. APP: it was received */
	bool hung_up;	    /* the program closed its end, or both directions are shut down */
	int64_t hung_up_ms; /* APP, before accept(): when the hangup was first seen, or 0 */
	bool datagrams;	    /* a connected SOCK_DGRAM socket; see unix_datagrams.h */
	bool orphan;	    /* APP: the home instance is gone and will not reconnect */
	time_t since;
};

extern size_t endpoints_n, endpoints_datagrams, endpoints_dgrams;

/* home, number and inode are the lookup keys. On success, the endpoint owns fd. */
struct endpoint *endpoint_new(const char *app, enum endpoint_state state, int fd, uint64_t home,
			      uint64_t number, uint32_t inode);
void endpoint_free(struct endpoint *h);
/*
 * Find an application's endpoint in one of `states`, a bit mask such as 1 << ENDPOINT_HOME. app may be NULL.
 */
struct endpoint *endpoint_find(const struct app *app, uint64_t home, uint64_t number, unsigned int states);
struct endpoint *endpoint_find_inode(const struct app *app, uint32_t inode, unsigned int states);
/* Record the inode of the application's end, once the application has accepted the connection. */
void endpoint_name(struct endpoint *h, uint32_t inode);
void endpoint_become(struct endpoint *h, enum endpoint_state state);
/* The endpoint takes ownership of `dgrams`. */
void endpoint_dgrams(struct endpoint *h, struct caller *dgrams);
/* Exclude the endpoint from polling for a closed peer, because its socket is not connected. */
void endpoint_no_datagrams(struct endpoint *h);
/* Set the ID of the home instance for an APP endpoint that the application initiated. */
void endpoint_found(struct endpoint *h, uint64_t home);

/* ---- scheduling ---- */

/* Schedule the endpoint to be processed before the event loop next sleeps. */
void endpoint_due(struct endpoint *h);
/*
 * Put the endpoint on a wait queue instead. The queue's owner reschedules all entries with endpoints_due().
 */
void endpoint_wait(struct endpoint *h, struct endpoint_queue *queue);
void endpoints_due(struct endpoint_queue *queue);
bool endpoints_any_due(void);
/* Dequeue the next scheduled endpoint, or return NULL. */
struct endpoint *endpoint_next_due(void);

/* ---- data transfer ---- */

/*
 * Is this an APP endpoint for unconnected datagrams whose application is about to be dumped? CRIU reads
 * datagram sockets before it contacts ssi-streams, so nothing more may be delivered. A new sender is not
 * acknowledged either; the home node announces it again on the target node.
 */
bool endpoint_rests(const struct endpoint *h);
/* Is there data to deliver? A message counts only once it is complete. */
bool endpoint_has_deliverable(const struct endpoint *h);
/* Deliver buffered data to the program, without blocking. */
void endpoint_push(struct endpoint *h);
/* The epoll callback: read from the socket and schedule the endpoint. endpoint_push() does the writing. */
void endpoint_ready(void *endpoint, uint32_t events);
/* Update the epoll events: input if the window has space, and output if data is waiting. */
void endpoint_watch(struct endpoint *h);
/* Handle the peer's report that the remote program no longer reads. */
void endpoint_close_out(struct endpoint *h);
/* Abort the connection. Each program sees it as closed by the other. */
void endpoint_break(struct endpoint *h);
/*
 * APP: the home instance has disappeared. Behave as if the remote program had been killed; data already
 * received is still delivered.
 */
void endpoint_orphan(struct endpoint *h);
/* Has the program closed its end or shut down both directions? This works in any endpoint state. */
bool endpoint_has_hung_up(const struct endpoint *h);
/* Has the program read all data received for it, including the data in the socket buffer? */
bool endpoint_drained(const struct endpoint *h);

/* ---- migration ---- */

/*
 * Copy the unread data of a socket without consuming it. Return 0, or -errno if that fails or the data
 * includes descriptors.
 */
int endpoint_unread(int fd, struct bytes *out);
/* STILL: read the application's last output. Return 0, or -EBUSY if a program keeps the pipe locked. */
int endpoint_collect(struct endpoint *h);
/* On the transition from TAKEN to HOME, discard the unread data that was copied into the images. */
void endpoint_begin(struct endpoint *h);
/*
 * Create a socket pair or pipe for an application being restored from `p`. Return the application's end and
 * set *out to the endpoint, or return -errno. The endpoint takes over the buffers of p.
 */
int endpoint_make(const char *app, struct saved_state *p, struct endpoint **out);
/*
 * HOME: try to return the original socket to the application, so that no relay is needed. On success, the
 * data that the application wrote on the other node has been written to the socket.
 */
bool endpoint_give_back(struct endpoint *h, const struct saved_state *p);

#endif
