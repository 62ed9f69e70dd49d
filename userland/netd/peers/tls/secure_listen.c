// SPDX-License-Identifier: GPL-2.0
/* Listeners, and the limits on incoming connections that have not sent a hello. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "secure_int.h"
#include "userland/netd/peers/transport/transport.h"
#include "userland/lib/util/cleanup.h"

#define ACCEPT_BATCH 16 /* evicted connections close after the batch, so fds may exceed the limit by this */

struct secure_listener {
	struct secure_context *secure;
	struct secure_listener *next;
	uv_poll_t poll;
	int fd;
	char address[TRANSPORT_ADDRESS_MAX];
};

/* ---- remote addresses ---- */

static struct secure_remote_host *host_find(const struct secure_context *s, const char *peer)
{
	struct secure_remote_host *h = s->hosts;
	char name[64];

	peer_log_strip_port(peer, name);
	while (h && strcmp(h->name, name))
		h = h->next;
	return h;
}

struct secure_remote_host *secure_remote_host_get_or_create(struct secure_context *s, const char *peer)
{
	struct secure_remote_host *h = host_find(s, peer);

	if (!h) {
		h = must(calloc(1, sizeof(*h)));
		peer_log_strip_port(peer, h->name);
		h->next = s->hosts;
		s->hosts = h;
	}
	h->n_conns++;
	return h;
}

void secure_remote_host_put(struct secure_context *s, struct secure_remote_host *h)
{
	struct secure_remote_host **at = &s->hosts;

	if (--h->n_conns)
		return;
	while (*at != h)
		at = &(*at)->next;
	*at = h->next;
	free(h);
}

/*
 * Returns the address with the most pending connections. Ties go to the oldest address, so with one address
 * per connection the oldest connection is evicted.
 */
static struct secure_remote_host *host_with_most(const struct secure_context *s)
{
	struct secure_remote_host *most = s->hosts;

	for (struct secure_remote_host *h = s->hosts; h; h = h->next) /* newest first */
		if (h->n_pending >= most->n_pending)
			most = h;
	return most;
}

static struct secure_conn *oldest_pending(const struct secure_context *s, const struct secure_remote_host *h)
{
	struct secure_conn *oldest = nullptr;

	for (struct secure_conn *c = s->conns; c; c = c->next) /* newest first */
		if (c->pending && !c->ended && c->host == h)
			oldest = c;
	return oldest;
}

static void pending_drop(struct secure_conn *c)
{
	struct secure_context *s = c->secure;

	peer_log_ratelimited(&s->log, uv_now(s->loop), c->peer,
			     "too many unauthenticated connections; closing the oldest", nullptr);
	secure_conn_close_and_notify(c);
}

/*
 * Make space for one more connection from `peer`, so that idle connections from any number of addresses
 * cannot lock out a member.
 */
static void pending_make_room(struct secure_context *s, const char *peer)
{
	const struct secure_remote_host *h = host_find(s, peer);
	struct secure_conn *oldest;

	if (s->n_pending >= SECURE_PENDING_MAX)
		h = host_with_most(s);
	else if (!h || h->n_pending < SECURE_PENDING_HOST)
		return;
	oldest = oldest_pending(s, h);
	if (oldest)
		pending_drop(oldest);
}

void secure_conn_track_unauthenticated(struct secure_conn *c)
{
	c->pending = true;
	c->host->n_pending++;
	c->secure->n_pending++;
}

void secure_conn_untrack_unauthenticated(struct secure_conn *c)
{
	if (c->pending) {
		c->pending = false;
		c->host->n_pending--;
		c->secure->n_pending--;
	}
}

/* ---- listeners ---- */

static void accept_one(struct secure_listener *l, int fd)
{
	char peer[TRANSPORT_ADDRESS_MAX];

	transport_setup_accepted_socket(l->address, fd, peer);
	pending_make_room(l->secure, peer);
	secure_on_socket_accepted(l->secure, fd, peer);
}

static void on_acceptable(uv_poll_t *p, int status, int events)
{
	struct secure_listener *l = p->data;
	int fd;

	if (status < 0)
		return;
	/* Accept in small batches so that existing connections are served in between. */
	for (int i = 0; i < ACCEPT_BATCH; i++) {
		fd = accept4(l->fd, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS))
			uv_poll_stop(p); /* avoid spinning; the tick resumes polling */
		if (fd < 0)
			return;
		accept_one(l, fd);
	}
}

int secure_listen(struct secure_context *s, const char *address, struct secure_listener **out)
{
	int fd = transport_listen(address);
	struct secure_listener *l;

	if (fd < 0)
		return fd;
	l = must(calloc(1, sizeof(*l)));
	l->secure = s;
	l->fd = fd;
	snprintf(l->address, sizeof(l->address), "%s", address);
	uv_poll_init(s->loop, &l->poll, fd);
	l->poll.data = l;
	uv_poll_start(&l->poll, UV_READABLE, on_acceptable);
	l->next = s->listeners;
	s->listeners = l;
	*out = l;
	return 0;
}

static void on_listener_closed(uv_handle_t *h)
{
	struct secure_listener *l = h->data, **p = &l->secure->listeners;
	struct secure_context *s = l->secure;

	close(l->fd);
	while (*p != l)
		p = &(*p)->next;
	*p = l->next;
	free(l);
	secure_context_finish_close_if_idle(s);
}

void secure_listener_close(struct secure_listener *l)
{
	if (l && !uv_is_closing((uv_handle_t *)&l->poll))
		uv_close((uv_handle_t *)&l->poll, on_listener_closed);
}

void secure_listeners_resume_accepting(struct secure_context *s)
{
	for (struct secure_listener *l = s->listeners; l; l = l->next)
		if (!uv_is_active((uv_handle_t *)&l->poll) && !uv_is_closing((uv_handle_t *)&l->poll))
			uv_poll_start(&l->poll, UV_READABLE, on_acceptable);
}

void secure_listeners_close(struct secure_context *s)
{
	for (struct secure_listener *l = s->listeners; l; l = l->next)
		secure_listener_close(l);
}
