/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Asynchronous queries to netd. A query is retried until it is answered, because netd may be down for a
 * while.
 */
#ifndef SSI_STREAMS_ASK_H
#define SSI_STREAMS_ASK_H

#include <stdint.h>

#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/streams/loop.h"

enum ask_kind {
	ASK_APP,     /* on which node does an application run, or did it exit? */
	ASK_PLACE,   /* did an application that lost its supervisor exit here or continue elsewhere? */
	ASK_NODE,    /* open a stream to the ssi-streams on `node` */
	ASK_CARRIER, /* does `node` relay UNIX sockets and pipes? */
	ASK_PORT,    /* which node serves a localhost port for applications with home node `node`? */
};

/* The parameters of a query. Fields that its kind does not use are zero. */
struct ask_for {
	enum ask_kind kind;
	char app[STREAMS_APP_MAX];
	char node[STREAMS_NODE_MAX];
	uint8_t address[16]; /* of the port, as in struct loopback_end */
	uint16_t port;	     /* host byte order */
	bool datagrams;	     /* the port is a UDP port */
};

struct ask {
	struct ask *next;
	struct ask_for is;
	char node[STREAMS_NODE_MAX]; /* result of ASK_GOT: a node name, or "" */
	bool is_suspended;    /* result of ASK_NO_SUCH: the application may return, and keeps its listeners */
	int lease_ms;	      /* result of ASK_PORT: the longest time for which it may be reused */
	int file;	      /* an fd that is sent with the query, or -1; it is not owned */
	struct jsonline line; /* connection to netd; fd is -1 between attempts */
	struct watch watch;   /* watches `line`; the caller supplies the callback */
	int64_t again_ms;     /* time of the next attempt, by loop_now() */
	int wait_ms;
	int64_t silent_ms; /* time of netd's last reply, or of the start of the query */
};

enum ask_answer { ASK_WAITS, ASK_GOT, ASK_NO_SUCH };

extern struct ask *asks;

typedef void ask_reply_fn(void *ask, uint32_t events);

/*
 * Start a query unless an identical one is pending. The callback `heard` runs when netd replies and must
 * call ask_ready(). Return the new query, or NULL.
 */
struct ask *ask_begin(const struct ask_for *is, ask_reply_fn *heard);
void ask_free(struct ask *a);
/* Cancel a query whose only parameter is the application, if one is pending. */
void ask_cancel(enum ask_kind kind, const char *app);
void ask_cancel_query(const struct ask_for *is);
/* Send the queries that are due. Return the time of the next call. */
int64_t asks_turn(int64_t now_ms);
/*
 * Read netd's reply. *fd is the stream for ASK_GOT, otherwise -1. ASK_NO_SUCH means that the application
 * or node no longer exists; for ASK_PLACE it means that the application exited on this node.
 */
enum ask_answer ask_ready(struct ask *a, int64_t now_ms, int *fd);

#endif
