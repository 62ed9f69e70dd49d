/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Authenticated connections between nodes. Both ends prove that they know a secret (TLS 1.3, external PSK,
 * ephemeral DH) before any data is interpreted. The client then sends a JSON "hello" with its request, and
 * the server accepts, answers or refuses. An accepted connection continues as one of:
 *   a stream  for messages; the event loop delivers data as it arrives
 *   an fd     for bulk data; one end of a socket pair, whose other end a thread relays
 *             through TLS. If the hello has "handed": true, the fd instead lets another
 *             process take over the connection (userland/lib/proto/relay/handoff.h).
 *
 * With `insecure` there is no handshake and all data is unencrypted.
 *
 * Wire format inside TLS: each side sends one u32 length (little endian, <= SECURE_HELLO_MAX) and a JSON
 * object, followed by the stream. A refusal is {"error","code","remedy"}.
 */
#ifndef SSI_SECURE_H
#define SSI_SECURE_H

#include <jansson.h>
#include <stdint.h>
#include <uv.h>

#define SECURE_KEY_BYTES    32
#define SECURE_HELLO_MAX    65536
#define SECURE_IDENTITY_MAX 96
#define SECURE_TIMEOUT_MS   5000
#define SECURE_STALL_MS	    4000 /* close a stream whose peer reads nothing for this long */
#define SECURE_PENDING_MAX  128	 /* unauthenticated connections; beyond this, evict from the busiest host */
#define SECURE_PENDING_HOST 16	 /* the same limit per address; beyond this, evict its oldest */

struct pace;
struct secure_context;
struct secure_listener;
struct secure_conn;

struct secure_context_params {
	uv_loop_t *loop;
	bool insecure;
	/* Supplies the PSK identity to use when secure_connect.identity is NULL. */
	void (*identity)(void *arg, char identity[SECURE_IDENTITY_MAX]);
	/*
	 * Look up the secret of an identity. Returns a negative errno if it is unknown, or -EKEYEXPIRED. A
	 * server calls this at the start of the handshake and again when the hello arrives, because the key
	 * may have expired in between.
	 */
	int (*find_key)(void *arg, const char *identity, uint8_t key[SECURE_KEY_BYTES]);
	/*
	 * Called with the hello (borrowed) of a peer authenticated as `identity`. The callee must finish
	 * with secure_conn_accept_as_fd(), secure_conn_reply_and_close() or secure_conn_refuse_hello(), now or later.
	 */
	void (*hello)(void *arg, struct secure_conn *c, const char *identity, json_t *hello);
	void *arg;
};

int secure_context_new(const struct secure_context_params *p, struct secure_context **out);
/* Close all connections and listeners. `closed` is called once their handles are closed. */
void secure_context_close(struct secure_context *s, void (*closed)(void *arg), void *arg);

int secure_listen(struct secure_context *s, const char *address, struct secure_listener **out);
void secure_listener_close(struct secure_listener *l);

/*
 * A server responds to a hello with secure_conn_start_streaming() or one of the following. The reference to `reply`
 * is stolen.
 */
int secure_conn_accept_as_fd(struct secure_conn *c, int *fd); /* *fd is blocking; 0 or negative errno */
void secure_conn_reply_and_close(struct secure_conn *c, json_t *reply); /* reply, then close */
void secure_conn_refuse_hello(struct secure_conn *c, int code, const char *remedy, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
const char *secure_conn_peer_address(const struct secure_conn *c); /* peer address, for logging */
/* Log a protocol violation by the peer, rate-limited. `what` must be a static string. */
void secure_conn_log_protocol_violation(struct secure_conn *c, const char *what);

/*
 * Client side. `done` is called once, with status 0 and the reply (borrowed), or with a negative errno and
 * an error object {"error","code","remedy"} in `reply`. If a `bulk` connection is accepted, the callee owns
 * `fd`. Otherwise `fd` is -1, and the connection is closed unless `done` calls secure_conn_start_streaming().
 *
 * Errors include -EACCES (secret rejected), -EREMOTEIO (the server refused the hello), -ECONNRESET (closed
 * before the reply), -EPROTO, -ETIMEDOUT and -ECONNREFUSED.
 */
typedef void secure_done_fn(void *arg, int status, json_t *reply, int fd);
struct secure_connect_params {
	const char *address;
	const char *identity; /* NULL: secure_context_params.identity */
	const uint8_t *key;   /* NULL: look up with find_key */
	json_t *hello;	      /* borrowed */
	bool bulk;
	uint32_t node;		 /* of a bulk connection, for secure_end_relays_of_node() */
	unsigned int timeout_ms; /* 0: SECURE_TIMEOUT_MS */
	secure_done_fn *done;
	void *arg;
};
/* Returns NULL only if no socket can be opened; `done` is then not called. */
struct secure_conn *secure_connect(struct secure_context *s, const struct secure_connect_params *c);
/* Returns transport_negotiated_protocol_name() for an outgoing connection. Valid only in `done`, with status 0. */
const char *secure_conn_transport_name(const struct secure_conn *c);
/* Makes an outgoing bulk connection count and limit what it sends. Valid like secure_conn_transport_name(). */
void secure_conn_set_rate_limiter(struct secure_conn *c, struct pace *pace);
void secure_connect_cancel(struct secure_conn *c); /* only before `done`, which is then not called */

/*
 * Stream interface. secure_stream_send() writes as much as the socket accepts and queues a copy of the rest, so
 * bulk senders should check secure_stream_unsent_bytes(). The callbacks are never invoked from within these functions.
 */
struct secure_stream_callbacks {
	void (*data)(void *arg, const void *data, size_t len); /* 8-byte aligned, valid during the call */
	void (*closed)(void *arg); /* peer closed or error; the connection must not be used again */
	void *arg;
};
/*
 * Start the stream; on a server this also accepts the hello. Returns 0, or -ECONNRESET if the connection
 * has already closed, in which case `closed` is not called.
 */
int secure_conn_start_streaming(struct secure_conn *c, const struct secure_stream_callbacks *s);
void secure_stream_send(struct secure_conn *c, const void *data, size_t len);
size_t secure_stream_unsent_bytes(const struct secure_conn *c); /* bytes */
void secure_conn_close_after_flush(
	struct secure_conn *c); /* local close: flushes queued data, does not call `closed` */

/*
 * Close the streams and pending outgoing connections that were authenticated with this key. Bulk
 * connections stay open, because they can only serve the purpose they were opened for.
 */
void secure_close_conns_using_key(struct secure_context *s, const uint8_t key[SECURE_KEY_BYTES]);
/* End the bulk connections with a node, except for those that were handed to another process. */
void secure_end_relays_of_node(uint32_t node);

#endif
