/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A proxy endpoint: a UNIX socket or pipe whose other end belongs to a local program, together with its buffered data. A
 * split connection has two equal endpoints, and each migrates with its program.
 *
 * An endpoint only peeks at its socket, and discards data when the remote program has read it. If that program arrives on
 * this node, its unread data is therefore still queued, and it can be restored onto the socket.
 */
#ifndef SSI_STREAMS_ENDPOINT_H
#define SSI_STREAMS_ENDPOINT_H

#include <sys/queue.h>
#include <time.h>

#include "userland/streams/loop.h"
#include "userland/streams/protocol/map.h"
#include "userland/streams/protocol/saved_state.h"
#include "userland/streams/unix/app.h"
#include "userland/streams/unix/io/endpoint_rules.h"
#include "userland/streams/unix/offload.h"

struct carrier;
struct named_pipe;
struct pipe_job;

TAILQ_HEAD(endpoint_queue, endpoint);
LIST_HEAD(endpoint_list, endpoint);

/* What the endpoint does to learn how much its program has read; see reader.h. */
enum reader_watch { READER_IDLE, READER_TIMED, READER_WATCHED };

struct endpoint {
	LIST_ENTRY(endpoint) of_all, of_app, of_peer, of_carrier, of_senders, of_readers;
	TAILQ_ENTRY(endpoint) in_queue, in_calls;
	struct endpoint_queue *queue; /* the run queue, one that waits for space in a carrier, or NULL */
	struct endpoint_queue *calls; /* the queue of `in_calls`, or NULL; see call_order.h */
	struct map_entry by_id, by_inode;
	enum endpoint_state state; /* change it only with endpoint_become() */
	time_t since;

	/* ---- the connection; see route.h ---- */
	uint64_t id;		     /* even, and unique in the cluster */
	bool side;		     /* false for the end that has called, or that stayed at the split */
	uint64_t epoch, peer_epoch;  /* increase with each dump of the end's application */
	struct app *app, *peer;	     /* the local and the remote program, if they are known as applications */
	char node[STREAMS_NODE_MAX]; /* of the peer, or "" if netd must be asked */
	bool is_confirmed;	     /* netd has named `node` since the peer was last heard */
	bool is_saved; /* TAKEN: the local program is frozen too, and its images contain the endpoint */
	int64_t awaits_peer_ms; /* until then, a peer that netd cannot name may still greet the endpoint */
	bool orphan;		/* the peer is gone */
	struct carrier *by;	/* leads to `node`, or NULL */
	bool sends, receives;	/* the peer's HELLO and its START have arrived on this carrier */
	struct caller *caller;	/* the client of a new connection, until the server has used it; owned */
	bool is_called;		/* the peer of `caller` exists */
	bool is_callee;		/* the connection may still be in a backlog */
	bool is_directed;	/* netd has named `node` since the last greeting */
	char *address;		/* for listings, or NULL; owned */

	/* ---- the socket or pipe ---- */
	struct watch watch;	  /* owns the fd */
	uint32_t inode;		  /* of that fd */
	enum pipe_way pipe;	  /* as the local program uses it; PIPE_NOT for a socket */
	struct pipe_job *job;	  /* the running system call on the pipe, or NULL */
	int64_t helped_until_ms;  /* a direct job has slept, so helper threads call the pipe until then */
	char *name;		  /* the path of a named pipe on this node, or NULL; owned */
	struct named_pipe *named; /* set for both ends of a session; see pipe/session.h */
	int64_t accepted_ms;	  /* when the far end of a session was created, or 0 */
	uint64_t flush_upto;	  /* the sequence number that a flush awaits; see pipe/flush.h */
	bool is_last_read;	  /* the session ends with the running job */
	bool is_shut;		  /* the fd is an O_PATH one of the pipe */
	bool is_original; /* it was an application's own, so other processes may share the other end */
	bool datagrams;	  /* a connected SOCK_DGRAM socket; see unix_datagrams.h */
	int passes, peek_offset, inlines; /* the socket's own SO_PASSCRED, SO_PEEK_OFF and SO_OOBINLINE */
	bool is_readable, is_full;	  /* as epoll and the last calls have shown */
	bool hung_up;			  /* the program closed its end, or both directions are shut down */
	bool was_reset;			  /* the program closed its socket with unread data */
	bool has_shut, shut_told;	  /* see FRAME_SHUT */
	bool has_probed;		  /* the next EPOLLOUT comes from messages_probe() */
	bool resets;			  /* closing the socket must give the program ECONNRESET */

	/* ---- the data ---- */
	struct flow_in in;
	struct flow_out out;
	uint64_t consumed;   /* the sequence number of the first byte that is queued in the socket or pipe */
	bool must_consume;   /* the buffered data cannot stay queued once the endpoint reads again */
	bool must_close_out; /* FRAME_CLOSED has arrived */
	bool consumes;	     /* see FRAME_CONSUME */
	struct user in_author, out_author; /* of the newest data */
	uint64_t told_author;		   /* the last FRAME_AUTHOR since the greeting, or UINT64_MAX */
	uint64_t told_urgent;		   /* the last FRAME_URGENT since the greeting, or 0 */
	bool may_have_urgent;
	enum reader_watch reader;
	int64_t look_ms;    /* the end of READER_TIMED */
	bool reader_moved;  /* the program may have read more */
	uint64_t read_mark; /* the end of a message that is not acknowledged yet */
	int64_t pushed_ms;  /* time of the last delivery to the local program */
	struct endpoint_offload offload;

	/* ---- FRAME_QUIESCE ---- */
	bool is_paused, owes_pause; /* the frame was received, and is not answered yet */
	bool asked_pause, peer_paused;
	uint64_t must_read; /* the value of FRAME_QUIESCED */

	/* ---- unconnected datagrams; see dgram_unconnected.h ---- */
	struct caller *dgrams; /* the sender, or NULL; owned */
	char *sender_app;      /* on the sender's node: the sending application or ""; owned */
	pid_t sender_pid;      /* of the last datagram, or 0 if it had no credentials */
	uint32_t sender_peer; /* the inode of the socket that a connected sender last had as its peer, or 0 */
	pid_t peer_holder;    /* the process that had that socket */
	bool is_presumed;     /* the sender may never have sent anything; see dgrams_expect() */
	bool lacks_inlet;     /* the sender has not sent anything since it arrived on this node */
	bool reaches;	      /* connected to the application's socket */
	bool nameless;	      /* gave up its socket name; rebinds when it next has data */
	struct attempt *attempt; /* of dgrams_reach(); see call_socket() */
};

extern struct endpoint_list endpoints;
extern size_t endpoints_n, endpoints_datagrams, endpoints_dgrams;

/* Allocate the ID of a new connection. */
uint64_t endpoint_new_id(void);
/* The endpoint owns fd. The caller sets its applications, and claims a socket with endpoint_claim(). */
struct endpoint *endpoint_new(enum endpoint_state state, int fd, uint64_t id, bool side);
void endpoint_free(struct endpoint *h);
/* If a copy of an application has been restored beside it, return the endpoint with the higher epoch. */
struct endpoint *endpoint_find(uint64_t id, bool side);
struct endpoint *endpoint_find_epoch(uint64_t id, bool side, uint64_t epoch);
/* Iterate over the endpoints with a socket or pipe of this inode. `after` is NULL at first. */
struct endpoint *endpoint_next_with_inode(uint32_t inode, const struct endpoint *after);
/* An empty name changes nothing. */
void endpoint_set_app(struct endpoint *h, const char *name);
void endpoint_set_peer(struct endpoint *h, const char *name);
void endpoint_become(struct endpoint *h, enum endpoint_state state);
/* Close the socket, and continue with fd. */
void endpoint_replace_socket(struct endpoint *h, int fd);
/* The endpoint takes ownership of `dgrams`. */
void endpoint_dgrams(struct endpoint *h, struct caller *dgrams);
/* Exclude the endpoint from polling for a closed peer, because its socket is not connected. */
void endpoint_no_datagrams(struct endpoint *h);

/* Does the endpoint represent one sender on an application's unconnected datagram socket, which others share? */
static inline bool endpoint_is_shared(const struct endpoint *h)
{
	return h->dgrams && !h->side;
}

/* Datagrams and the messages of a pipe are consumed at once, and acknowledged when they are delivered. */
static inline bool endpoint_can_peek(const struct endpoint *h)
{
	return !h->dgrams && !h->datagrams && !(h->pipe && h->in.messages);
}

/* Is it a stream or seqpacket socket? */
static inline bool endpoint_is_connection(const struct endpoint *h)
{
	return !h->pipe && endpoint_can_peek(h);
}

/* ---- scheduling ---- */

/* Schedule the endpoint to be processed before the event loop next sleeps. */
void endpoint_due(struct endpoint *h);
/* Put the endpoint on a wait queue instead. The queue's owner reschedules all entries with endpoints_due(). */
void endpoint_wait(struct endpoint *h, struct endpoint_queue *queue);
void endpoints_due(struct endpoint_queue *queue);
bool endpoints_any_due(void);
/* Dequeue the next scheduled endpoint, or return NULL. */
struct endpoint *endpoint_next_due(void);

/* ---- endpoint_io.c: data transfer ---- */

/* Set the socket's options for the relay, or restore them for a program or the kernel module. */
void endpoint_claim(struct endpoint *h);
void endpoint_release(struct endpoint *h);
/*
 * Does the endpoint deliver unconnected datagrams to an application that is about to be dumped? CRIU reads datagram
 * sockets before it contacts ssi-streams, so nothing more may be delivered.
 */
bool endpoint_rests(const struct endpoint *h);
/* Is there data to deliver? A message counts only once it is complete. */
bool endpoint_has_deliverable(const struct endpoint *h);
/* Deliver buffered data to the program, without blocking. */
void endpoint_push(struct endpoint *h);
/* Discard what the remote program has read, and buffer what the local one has written. */
void endpoint_pull(struct endpoint *h);
/* Buffer all of the program's output, whatever the window. Return 0, or -EBUSY if a program keeps the pipe locked. */
int endpoint_collect(struct endpoint *h);
/* Remove the queued data before sequence number `upto`. Return false if a program keeps the pipe locked. */
bool endpoint_discard(struct endpoint *h, uint64_t upto);
/* The epoll callback. */
void endpoint_ready(void *endpoint, uint32_t events);
void endpoint_watch(struct endpoint *h);
/* `how` is as for shutdown(). */
void endpoint_shut(struct endpoint *h, int how);
/* Abort the connection. Each program sees it as closed by the other. */
void endpoint_break(struct endpoint *h);
/* Has the program read all data received for it, including the data in the socket buffer? */
bool endpoint_drained(const struct endpoint *h);
/* Write all of `a` to a socket now, whatever its buffer size. */
bool socket_write_forced(int fd, struct authored a);
/* The same for the data that waits for the program. */
bool endpoint_deliver_forced(struct endpoint *h);

#endif
