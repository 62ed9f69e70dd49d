// SPDX-License-Identifier: GPL-2.0
/*
 * Lifecycle of one connection. A connection stays on its context's list until its libuv handles are closed.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "secure_int.h"
#include "userland/netd/peers/transport/transport.h"
#include "userland/lib/util/cleanup.h"

#define FLUSH_ON_CLOSE_MAX 65536

/* ---- closing ---- */

void secure_conn_remove_from_context(struct secure_conn *c)
{
	struct secure_conn **p = &c->secure->conns;

	while (*p && *p != c)
		p = &(*p)->next;
	if (*p)
		*p = c->next;
	secure_remote_host_put(c->secure, c->host);
	secure_context_finish_close_if_idle(c->secure);
}

void secure_conn_free(struct secure_conn *c)
{
	secure_tls_session_free(c);
	if (c->net_fd >= 0)
		transport_close(c->net_fd);
	if (c->local_fd >= 0)
		close(c->local_fd);
	json_decref(c->hello);
	secure_conn_buffer_free(&c->in);
	secure_conn_buffer_free(&c->out);
	secure_conn_remove_from_context(c);
	free(c);
}

static void on_handle_closed(uv_handle_t *h)
{
	struct secure_conn *c = h->data;

	if (--c->handles)
		return;
	if (c->go_threaded)
		secure_conn_start_relay_thread(c);
	else
		secure_conn_free(c);
}

void secure_conn_detach_from_loop(struct secure_conn *c)
{
	uv_handle_t *of[] = {(uv_handle_t *)&c->timer, (uv_handle_t *)&c->net};

	for (int i = 0; i < 2; i++)
		if (!uv_is_closing(of[i]))
			uv_close(of[i], on_handle_closed);
}

void secure_conn_close_and_notify(struct secure_conn *c)
{
	struct secure_stream_callbacks stream = c->stream;

	if (c->ended)
		return;
	c->ended = true;
	c->stream = (struct secure_stream_callbacks){0};
	secure_conn_untrack_unauthenticated(c);
	secure_conn_detach_from_loop(c);
	if (stream.closed)
		stream.closed(stream.arg);
}

void secure_conn_close_after_flush(struct secure_conn *c)
{
	if (c->ended)
		return;
	c->stream = (struct secure_stream_callbacks){0};
	if (c->broken || secure_stream_unsent_bytes(c) > FLUSH_ON_CLOSE_MAX) {
		secure_conn_close_and_notify(c);
		return;
	}
	if (c->out_at)
		secure_conn_buffer_consume(&c->out, c->out_at);
	c->out_at = 0;
	c->state = SECURE_LAST_WORDS;
	uv_timer_start(&c->timer, secure_conn_on_timeout, SECURE_TIMEOUT_MS, 0);
	secure_conn_advance_handshake(c);
}

/* ---- state machine before and after the stream ---- */

void secure_conn_on_timeout(uv_timer_t *t)
{
	struct secure_conn *c = t->data;

	if (c->state == SECURE_LAST_WORDS)
		secure_conn_close_and_notify(c);
	else
		secure_conn_fail_handshake(c, -ETIMEDOUT);
}

static int socket_error(const struct secure_conn *c)
{
	int err = 0;
	socklen_t len = sizeof(err);

	return getsockopt(c->net_fd, SOL_SOCKET, SO_ERROR, &err, &len) < 0 ? -errno : -err;
}

static int finish_connect(struct secure_conn *c)
{
	int r = socket_error(c);

	if (!r)
		c->state = SECURE_HANDSHAKE;
	return r;
}

/* A server creates its TLS state only when the first bytes arrive, so that idle connections cost little. */
static int handshake(struct secure_conn *c)
{
	int r = 0;

	if (!c->secure->insecure && !c->tls.ssl)
		r = secure_tls_server_session_init(c);
	if (!r)
		r = c->secure->insecure ? 1 : secure_tls_handshake(c);
	if (r <= 0)
		return r;
	c->state = SECURE_HELLO;
	if (c->secure->insecure && c->server)
		snprintf(c->identity, sizeof(c->identity), "insecure");
	if (!c->server)
		secure_conn_queue_json(c, c->hello);
	return 1;
}

static int read_some(struct secure_conn *c)
{
	char buf[4096];
	ssize_t n = secure_conn_read(c, buf, sizeof(buf));

	if (n == -EAGAIN)
		return 0;
	if (n <= 0)
		return n ? (int)n : -ECONNRESET;
	secure_conn_buffer_append(&c->in, buf, (size_t)n);
	OPENSSL_cleanse(buf, (size_t)n);
	return 1;
}

static int write_out(struct secure_conn *c)
{
	while (c->out.len) {
		ssize_t n = secure_conn_write(c, c->out.data, c->out.len);

		if (n == -EAGAIN)
			return 0;
		if (n < 0)
			return (int)n;
		secure_conn_buffer_consume(&c->out, (size_t)n);
	}
	return 1;
}

/* Advance the state machine after one event. Returns 0 or a negative errno. */
static int advance(struct secure_conn *c)
{
	int r = 0;

	if (c->state == SECURE_CONNECTING)
		r = finish_connect(c);
	if (r >= 0 && c->state == SECURE_HANDSHAKE)
		r = handshake(c);
	if (r < 0 || c->state == SECURE_HANDSHAKE)
		return r;
	r = write_out(c);
	if (r < 0)
		return r;
	if (c->state == SECURE_LAST_WORDS) {
		if (!c->out.len)
			secure_tls_shutdown(c);
		/* The peer closes after reading the final data, and that ends this connection. */
		r = read_some(c);
		c->in.len = 0;
		return r < 0 ? r : 0;
	}
	if (c->state == SECURE_ASKED)
		return 0;
	do {
		r = read_some(c);
		if (r > 0)
			secure_conn_process_hello(c);
	} while (r > 0 && c->state == SECURE_HELLO && !c->ended);
	return r < 0 && c->state == SECURE_HELLO ? r : 0;
}

static void on_net(uv_poll_t *p, int status, int events)
{
	struct secure_conn *c = p->data;
	int err;

	if (status < 0) { /* get the actual error from the socket */
		err = socket_error(c);
		secure_conn_fail_handshake(c, err ? err : status);
	} else {
		secure_conn_advance_handshake(c);
	}
}

void secure_conn_advance_handshake(struct secure_conn *c)
{
	int events = UV_READABLE, r;

	if (c->ended || c->go_threaded)
		return;
	r = advance(c);
	if (c->ended || c->go_threaded || c->state == SECURE_STREAM)
		return;
	if (r < 0) {
		secure_conn_fail_handshake(c, r);
		return;
	}
	if (c->state == SECURE_CONNECTING || c->out.len || c->tls.want_write)
		events |= UV_WRITABLE;
	if (c->state == SECURE_ASKED)
		uv_poll_stop(&c->net); /* no more input is expected until the hello is answered */
	else
		uv_poll_start(&c->net, events, on_net);
}

/* ---- creation ---- */

static struct secure_conn *conn_new(struct secure_context *s, int fd, const char *peer)
{
	struct secure_conn *c = must(calloc(1, sizeof(*c)));

	c->secure = s;
	c->net_fd = fd;
	c->local_fd = -1;
	snprintf(c->peer, sizeof(c->peer), "%s", peer);
	c->host = secure_remote_host_get_or_create(s, peer);
	uv_timer_init(s->loop, &c->timer);
	uv_poll_init(s->loop, &c->net, fd);
	c->timer.data = c->net.data = c;
	c->handles = 2;
	c->next = s->conns;
	s->conns = c;
	return c;
}

static void on_early_failure(uv_timer_t *t)
{
	struct secure_conn *c = t->data;

	secure_conn_fail_handshake(c, c->early);
}

struct secure_conn *secure_connect(struct secure_context *s, const struct secure_connect_params *p)
{
	int fd = transport_connect(p->address), early = fd < 0 ? fd : 0;
	struct secure_conn *c;

	/* Report an immediate failure from the loop, like any other result. */
	if (fd < 0)
		fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return nullptr;
	c = conn_new(s, fd, p->address);
	c->done = p->done;
	c->done_arg = p->arg;
	c->hello = json_incref(p->hello);
	c->bulk = p->bulk;
	c->node = p->node;
	c->early = early;
	if (p->identity || !s->identity)
		snprintf(c->identity, sizeof(c->identity), "%s", p->identity ? p->identity : "key");
	else
		s->identity(s->arg, c->identity);
	if (!early && !s->insecure)
		c->early = secure_tls_client_session_init(c, p->key);
	uv_update_time(
		c->timer.loop); /* the caller may have blocked, as a join does to load the TIPC module */
	uv_timer_start(&c->timer, c->early ? on_early_failure : secure_conn_on_timeout,
		       c->early	       ? 0
		       : p->timeout_ms ? p->timeout_ms
				       : SECURE_TIMEOUT_MS,
		       0);
	if (!c->early)
		uv_poll_start(&c->net, UV_WRITABLE, on_net);
	return c;
}

void secure_connect_cancel(struct secure_conn *c)
{
	c->done = nullptr;
	secure_conn_close_and_notify(c);
}

void secure_on_socket_accepted(struct secure_context *s, int fd, const char *peer)
{
	struct secure_conn *c = conn_new(s, fd, peer);

	c->server = true;
	c->state = SECURE_HANDSHAKE;
	secure_conn_track_unauthenticated(c);
	uv_timer_start(&c->timer, secure_conn_on_timeout, SECURE_TIMEOUT_MS, 0);
	uv_poll_start(&c->net, UV_READABLE, on_net);
}
