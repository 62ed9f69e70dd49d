/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Communication between the netd instances of two members, over an authenticated connection on the
 * cluster's transport. There are two kinds:
 *   call     a JSON request and a JSON reply, for small messages (prepare, explain, ...)
 *   stream   a byte stream for bulk data (images, stdio); both sides get an fd
 *
 * Handlers are registered by name before the node joins. All calls run on the event loop thread.
 */
#ifndef SSI_PEER_H
#define SSI_PEER_H

#include <jansson.h>
#include <stdint.h>

struct pace;
struct peers;
struct peer_call;

#define PEER_MESSAGE_MAX (1 << 20)

/*
 * `status` is 0, -EHOSTDOWN, -ETIMEDOUT, -ENOTCONN or -EPROTO. `answer` is borrowed, and is NULL unless
 * `status` is 0. An error from the remote handler arrives as status 0 with {"error","code","remedy"} in
 * `answer`.
 */
typedef void peer_answer_fn(void *arg, int status, json_t *answer);
/* `request` is borrowed. A node may call itself. */
void peer_call(struct peers *p, uint32_t node, const char *name, json_t *request, unsigned int timeout_ms,
	       peer_answer_fn *done, void *arg);

/*
 * A handler must reply exactly once, now or later, with peer_call_send_reply(), which steals the reference to
 * `answer`. `from` is the authenticated node number.
 */
typedef void peer_handler_fn(void *arg, uint32_t from, json_t *request, struct peer_call *call);
int peer_register_call_handler(struct peers *p, const char *name, peer_handler_fn *fn, void *arg);
void peer_call_send_reply(struct peer_call *call, json_t *answer);

/*
 * Open a stream. `done` gets ownership of a connected stream fd that supports blocking I/O, or a negative
 * status and fd -1. `hello` is borrowed. If it contains "ahead": true, the data is relayed at elevated
 * scheduling priority, as is from then on that of the open streams with the same number in "group".
 * With "patient": true, the stream survives a reader that pauses for more than a few seconds.
 * With "handed": true, both sides get a struct handed to pass to another process.
 */
typedef void peer_stream_fn(void *arg, int status, int fd);
void peer_stream_open(struct peers *p, uint32_t node, const char *name, json_t *hello, peer_stream_fn *done,
		      void *arg);
/*
 * The same, at another transport address of `node`, or at its usual one if `address` is NULL. On success, `done` also
 * gets the name of the transport (transport_negotiated_protocol_name()), which is a static string. `pace` (pace.h) may be NULL, and
 * must stay valid until `done` is called.
 */
typedef void peer_stream_at_fn(void *arg, int status, int fd, const char *transport);
void peer_stream_open_at_address(struct peers *p, uint32_t node, const char *address, const char *name,
				 json_t *hello, struct pace *pace, peer_stream_at_fn *done, void *arg);
/* Also accept connections at one more address while this node is a member. Does nothing if it already does. */
int peer_add_listen_address(struct peers *p, const char *address);
typedef void peer_accept_fn(void *arg, uint32_t from, json_t *hello, int fd);
int peer_register_stream_handler(struct peers *p, const char *name, peer_accept_fn *fn, void *arg);

#endif
