// SPDX-License-Identifier: GPL-2.0
/*
 * The context that owns all authenticated connections; see secure.h. Connections are in secure_conn.c, the
 * hello exchange in secure_hello.c, listeners in secure_listen.c, TLS in secure_tls.c, streams in
 * secure_stream.c and bulk relaying in secure_pump.c. Everything except bulk relaying runs on the event
 * loop.
 */
#include <errno.h>
#include <stdlib.h>

#include "secure_int.h"
#include "userland/lib/util/cleanup.h"

void secure_context_finish_close_if_idle(struct secure_context *s)
{
	if (!s->closing || s->conns || s->listeners || !s->tick_closed)
		return;
	secure_tls_contexts_free(s);
	free(s->chunk);
	if (s->closed)
		s->closed(s->closed_arg);
	free(s);
}

static void on_tick(uv_timer_t *t)
{
	struct secure_context *s = t->data;

	peer_log_report_suppressed(&s->log, uv_now(s->loop));
	secure_listeners_resume_accepting(s);
}

int secure_context_new(const struct secure_context_params *p, struct secure_context **out)
{
	struct secure_context *s = must(calloc(1, sizeof(*s)));
	int r;

	s->loop = p->loop;
	s->insecure = p->insecure;
	s->identity = p->identity;
	s->find_key = p->find_key;
	s->hello = p->hello;
	s->arg = p->arg;
	s->chunk = must(malloc(SECURE_CHUNK));
	r = secure_tls_contexts_init(s);
	if (r < 0) {
		free(s->chunk);
		free(s);
		return r;
	}
	uv_timer_init(s->loop, &s->tick);
	s->tick.data = s;
	uv_timer_start(&s->tick, on_tick, 1000, 1000);
	uv_unref((uv_handle_t *)&s->tick);
	*out = s;
	return 0;
}

/*
 * Incoming connections that have not sent a hello can stay, because the key is checked again when the hello
 * arrives.
 */
void secure_close_conns_using_key(struct secure_context *s, const uint8_t key[SECURE_KEY_BYTES])
{
	for (struct secure_conn *c = s->conns; c; c = c->next) {
		if (c->go_threaded || CRYPTO_memcmp(c->key, key, SECURE_KEY_BYTES))
			continue;
		if (c->state == SECURE_STREAM)
			secure_conn_close_and_notify(c);
		else if (!c->server)
			secure_conn_fail_handshake(c, -ECONNRESET);
	}
}

static void on_tick_closed(uv_handle_t *h)
{
	struct secure_context *s = h->data;

	s->tick_closed = true;
	secure_context_finish_close_if_idle(s);
}

void secure_context_close(struct secure_context *s, void (*closed)(void *arg), void *arg)
{
	struct secure_conn *c, *next;

	s->closing = true;
	s->closed = closed;
	s->closed_arg = arg;
	secure_listeners_close(s);
	for (c = s->conns; c; c = next) {
		next = c->next;
		c->done = nullptr;
		secure_conn_close_and_notify(c);
	}
	uv_close((uv_handle_t *)&s->tick, on_tick_closed);
}
