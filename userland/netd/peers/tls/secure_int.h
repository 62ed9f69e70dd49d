/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal header of secure*.c: the connection structure and shared functions. Connection states:
 *
 *   CONNECTING -> HANDSHAKE -> HELLO -> STREAM                client
 *                 HANDSHAKE -> HELLO -> ASKED -> STREAM       server, accepted
 *                                       ASKED -> LAST_WORDS   server, answered and closing
 */
#ifndef SSI_SECURE_INT_H
#define SSI_SECURE_INT_H

#include <sys/queue.h>
#include <sys/types.h>

#include "secure.h"
#include "secure_log.h"
#include "userland/netd/peers/transport/transport.h"
#include "userland/lib/util/system/tls.h"

struct secure_context {
	uv_loop_t *loop;
	bool insecure, closing;
	void (*identity)(void *arg, char identity[SECURE_IDENTITY_MAX]);
	int (*find_key)(void *arg, const char *identity, uint8_t key[SECURE_KEY_BYTES]);
	void (*hello)(void *arg, struct secure_conn *c, const char *identity, json_t *hello);
	void *arg;
	SSL_CTX *client_ctx, *server_ctx;
	struct secure_conn *conns;
	struct secure_listener *listeners;
	struct secure_remote_host *hosts;
	unsigned int n_pending;
	struct peer_log_ratelimit log;
	uv_timer_t tick;
	bool tick_closed;
	char *chunk; /* read buffer shared by all streams */
	void (*closed)(void *arg);
	void *closed_arg;
};

enum secure_state {
	SECURE_CONNECTING,
	SECURE_HANDSHAKE,
	SECURE_HELLO,
	SECURE_ASKED,
	SECURE_LAST_WORDS,
	SECURE_STREAM,
};

struct secure_conn_buffer {
	char *data;
	size_t len, size;
};

/* A remote address that has open connections. */
struct secure_remote_host {
	struct secure_remote_host *next;
	char name[64];
	unsigned int n_conns, n_pending;
};

/* See peer_stream_open(). */
struct secure_relay_priority {
	LIST_ENTRY(secure_relay_priority) link;
	bool ahead;
	json_int_t group; /* 0 for none */
	pid_t thread;
};

struct secure_conn {
	struct secure_context *secure;
	struct secure_remote_host *host;
	struct secure_conn *next;
	enum secure_state state;
	bool server, pending, ended, bulk, go_threaded;
	bool net_eof, local_eof, sent_eof, shut_local; /* for bulk connections */
	struct secure_relay_priority urgency;	       /* of a bulk connection */
	bool net_ready, local_ready;		       /* that side may have data to read */
	int handles;				       /* libuv handles not yet closed */
	int net_fd, local_fd, early;
	uint32_t node; /* at the other end of a bulk connection */
	uv_poll_t net;
	uv_timer_t timer;
	struct secure_stream_callbacks stream;
	bool broken;	   /* write failed; reported later by the timer */
	int watched;	   /* events currently polled for */
	size_t out_at;	   /* bytes of `out` already written */
	uint64_t moved_ms; /* time of the last write progress */
	struct tls tls;
	uint8_t key[SECURE_KEY_BYTES]; /* key used for authentication */
	bool expired;		       /* the peer's token has expired */
	char identity[SECURE_IDENTITY_MAX];
	char peer[TRANSPORT_ADDRESS_MAX];
	struct secure_conn_buffer in, out; /* plaintext received and to be sent */
	struct pace *pace;		   /* of a bulk connection; may be NULL */
	json_t *hello;
	secure_done_fn *done;
	void *done_arg;
};

/* secure.c */
void secure_context_finish_close_if_idle(struct secure_context *s);

/* secure_listen.c */
struct secure_remote_host *secure_remote_host_get_or_create(struct secure_context *s,
							    const char *peer); /* takes a reference */
void secure_remote_host_put(struct secure_context *s, struct secure_remote_host *h);
void secure_conn_track_unauthenticated(struct secure_conn *c);
void secure_conn_untrack_unauthenticated(struct secure_conn *c);  /* no-op if not pending */
void secure_listeners_resume_accepting(struct secure_context *s); /* resume after fd or memory shortage */
void secure_listeners_close(struct secure_context *s);

/* secure_conn.c */
void secure_on_socket_accepted(struct secure_context *s, int fd,
			       const char *peer); /* takes ownership of fd */
void secure_conn_advance_handshake(struct secure_conn *c);
void secure_conn_close_and_notify(struct secure_conn *c);
void secure_conn_detach_from_loop(
	struct secure_conn *c); /* close the handles, then start the thread or free it */
void secure_conn_free(struct secure_conn *c);
void secure_conn_remove_from_context(struct secure_conn *c);
void secure_conn_on_timeout(uv_timer_t *t);

/* secure_hello.c */
void secure_conn_queue_json(struct secure_conn *c, json_t *obj);
void secure_conn_process_hello(struct secure_conn *c);		    /* process a complete hello or reply */
void secure_conn_fail_handshake(struct secure_conn *c, int status); /* report a failure before the stream */

/*
 * secure_tls.c. Reads and writes return the byte count, 0 at end of stream, -EAGAIN or another negative
 * errno.
 */
int secure_tls_contexts_init(struct secure_context *s);
void secure_tls_contexts_free(struct secure_context *s);
int secure_tls_client_session_init(struct secure_conn *c, const uint8_t *key);
int secure_tls_server_session_init(struct secure_conn *c);
void secure_tls_session_free(struct secure_conn *c);
int secure_tls_handshake(struct secure_conn *c); /* 1: done, 0: in progress, or -errno */
void secure_tls_shutdown(struct secure_conn *c);
ssize_t secure_conn_read(struct secure_conn *c, void *buf, size_t len);
ssize_t secure_conn_write(struct secure_conn *c, const void *buf, size_t len);
/* Returns true if TLS has buffered data that poll will not report. */
bool secure_conn_has_buffered_input(const struct secure_conn *c);

/* secure_stream.c */
#define SECURE_CHUNK 65536
void secure_stream_update_poll_events(struct secure_conn *c);

/*
 * secure_hand.c. *fd receives the fd of a struct handed. Returns 0, or -errno with the connection
 * unchanged.
 */
int secure_conn_hand_off_to_process(struct secure_conn *c, int *fd);

/* secure_urgent.c; called by the relay thread */
void secure_relay_raise_priority(struct secure_relay_priority *own);
void secure_relay_restore_priority(struct secure_relay_priority *own);

/* secure_pump.c */
void secure_conn_start_relay_thread(struct secure_conn *c);
void secure_conn_buffer_append(struct secure_conn_buffer *b, const void *data, size_t len);
void secure_conn_buffer_consume(struct secure_conn_buffer *b, size_t len);
void secure_conn_buffer_free(struct secure_conn_buffer *b); /* wipes the buffer, which may have held a key */

#endif
