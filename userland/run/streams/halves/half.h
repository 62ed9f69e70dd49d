/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A proxy endpoint: a UNIX socket or pipe whose other end belongs to a local program, together with its
 * buffered data. A carrier connects it to its peer endpoint, of which it knows no details. A new kind of
 * connection needs its own implementation of these functions.
 */
#ifndef SSI_STREAMS_HALF_H
#define SSI_STREAMS_HALF_H

#include <sys/queue.h>
#include <time.h>

#include "userland/run/streams/halves/app.h"
#include "userland/run/streams/halves/flow.h"
#include "userland/run/streams/halves/half_rules.h"
#include "userland/run/streams/loop.h"
#include "userland/run/streams/halves/map.h"
#include "userland/run/streams/halves/offload.h"
#include "userland/run/streams/halves/passport.h"

struct carrier;

TAILQ_HEAD(half_queue, half);

struct half {
	LIST_ENTRY(half) of_app;
	TAILQ_ENTRY(half) in_queue;
	/*
	 * The queue that the endpoint is on: the run queue (half_due()) or a wait queue, such as for
	 * carrier space. NULL if none.
	 */
	struct half_queue *queue;
	struct map_entry by_number, by_inode;
	struct watch watch; /* owns the socket or pipe fd */
	struct app *app;
	enum half_state state; /* change it only with half_become() */
	enum pipe_way pipe;    /* see half_pipe.h; PIPE_NOT for a socket */
	/*
	 * The connection's identity: the ID of the ssi-streams instance that has the HOME endpoint, and a
	 * number unique to that instance.
	 */
	uint64_t home, number;
	uint32_t inode; /* of the application's end; 0 if this is that end, or before accept() (call.h) */
	struct flow_in in;
	struct flow_out out;
	struct half_offload offload;
	int64_t pushed_ms; /* time of the last delivery to the local program */
	/*
	 * The client of a new connection, until the peer is known to have seen it; otherwise NULL. For
	 * HOME, this is a program that connected to the migrated application. For APP, it is the
	 * application connecting to a socket on its home node. Owned.
	 */
	struct caller *caller;
	struct caller *letters; /* the sender of unconnected datagrams (letters.h), or NULL; owned */
	bool reaches;		/* APP, unconnected datagrams: connected to the application's socket */
	bool nameless;		/* gave up its socket name; rebinds when it next has data */
	char *name;		/* HOME: path of a named pipe as the application sees it, or NULL; owned */
	size_t carried;		/* TAKEN: unread bytes that were copied into the images */
	struct carrier *by;	/* the carrier to the peer endpoint, or NULL */
	bool heard;		/* the peer has sent its sequence number on this carrier */
	/* HOME: the application's last known node. APP: its home node. "" if unknown. */
	char node[STREAMS_NODE_MAX];
	bool hush;	    /* HOME: reading is paused for a migration. APP: the pause was requested */
	bool hushed;	    /* HOME: FRAME_HUSHED was sent. APP: it was received */
	bool hung_up;	    /* the program closed its end, or both directions are shut down */
	int64_t hung_up_ms; /* APP, before accept(): when the hangup was first seen, or 0 */
	bool datagrams;	    /* a connected SOCK_DGRAM socket; see unix_datagrams.h */
	bool orphan;	    /* APP: the home instance is gone and will not reconnect */
	time_t since;
};

extern size_t halves_n, halves_datagrams, halves_letters;

/* home, number and inode are the lookup keys. On success, the endpoint owns fd. */
struct half *half_new(const char *app, enum half_state state, int fd, uint64_t home, uint64_t number,
		      uint32_t inode);
void half_free(struct half *h);
/* Find an application's endpoint in one of `states`, a bit mask such as 1 << HALF_HOME. app may be NULL. */
struct half *half_find(const struct app *app, uint64_t home, uint64_t number, unsigned int states);
struct half *half_find_inode(const struct app *app, uint32_t inode, unsigned int states);
/* Record the inode of the application's end, once the application has accepted the connection. */
void half_name(struct half *h, uint32_t inode);
void half_become(struct half *h, enum half_state state);
/* The endpoint takes ownership of `letters`. */
void half_letters(struct half *h, struct caller *letters);
/* Exclude the endpoint from polling for a closed peer, because its socket is not connected. */
void half_no_datagrams(struct half *h);
/* Set the ID of the home instance for an APP endpoint that the application initiated. */
void half_found(struct half *h, uint64_t home);

/* ---- scheduling ---- */

/* Schedule the endpoint to be processed before the event loop next sleeps. */
void half_due(struct half *h);
/* Put the endpoint on a wait queue instead. The queue's owner reschedules all entries with halves_due(). */
void half_wait(struct half *h, struct half_queue *queue);
void halves_due(struct half_queue *queue);
bool halves_any_due(void);
/* Dequeue the next scheduled endpoint, or return NULL. */
struct half *half_next_due(void);

/* ---- data transfer ---- */

/*
 * Is this an APP endpoint for unconnected datagrams whose application is about to be dumped? CRIU reads
 * datagram sockets before it contacts ssi-streams, so nothing more may be delivered. A new sender is not
 * acknowledged either; the home node announces it again on the target node.
 */
bool half_rests(const struct half *h);
/* Deliver buffered data to the program, without blocking. */
void half_push(struct half *h);
/* The epoll callback: read from the socket and schedule the endpoint. half_push() does the writing. */
void half_ready(void *half, uint32_t events);
/* Update the epoll events: input if the window has space, and output if data is waiting. */
void half_watch(struct half *h);
/* Handle the peer's report that the remote program no longer reads. */
void half_close_out(struct half *h);
/* Abort the connection. Each program sees it as closed by the other. */
void half_break(struct half *h);
/*
 * APP: the home instance has disappeared. Behave as if the remote program had been killed; data already
 * received is still delivered.
 */
void half_orphan(struct half *h);
/* Has the program closed its end or shut down both directions? This works in any endpoint state. */
bool half_has_hung_up(const struct half *h);
/* Has the program read all data received for it, including the data in the socket buffer? */
bool half_drained(const struct half *h);

/* ---- migration ---- */

/*
 * Copy the unread data of a socket without consuming it. Return 0, or -errno if that fails or the data
 * includes descriptors.
 */
int half_unread(int fd, struct bytes *out);
/* STILL: read the application's last output from the socket. */
void half_collect(struct half *h);
/* On the transition from TAKEN to HOME, discard the unread data that was copied into the images. */
void half_begin(struct half *h);
/*
 * Create a socket pair or pipe for an application being restored from `p`. Return the application's end and
 * set *out to the endpoint, or return -errno. The endpoint takes over the buffers of p.
 */
int half_make(const char *app, struct passport *p, struct half **out);
/*
 * HOME: try to return the original socket to the application, so that no relay is needed. On success, the
 * data that the application wrote on the other node has been written to the socket.
 */
bool half_give_back(struct half *h, const struct passport *p);

#endif
