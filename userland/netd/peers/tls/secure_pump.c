// SPDX-License-Identifier: GPL-2.0
/*
 * Bulk relay. A dedicated thread owns the connection and copies data between the network socket (TLS or
 * unencrypted) and the local socket pair, both nonblocking, until both directions are closed.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "secure_int.h"
#include "userland/lib/proto/relay/pace.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/cleanup.h"

#define CHUNK	   65536
#define ROUNDS	   16	/* iterations before polling for a dead socket */
#define LARGE_READ 4096 /* after a read this large, read again without polling */

void secure_conn_buffer_append(struct secure_conn_buffer *b, const void *data, size_t len)
{
	b->data = grow(b->data, &b->size, b->len, len);
	memcpy(b->data + b->len, data, len);
	b->len += len;
}

void secure_conn_buffer_consume(struct secure_conn_buffer *b, size_t len)
{
	memmove(b->data, b->data + len, b->len - len);
	b->len -= len;
}

void secure_conn_buffer_free(struct secure_conn_buffer *b)
{
	OPENSSL_cleanse(b->data, b->size);
	free(b->data);
	*b = (struct secure_conn_buffer){0};
}

static void *chunk_buffer(struct secure_conn_buffer *b)
{
	if (b->size < CHUNK) {
		b->data = must(realloc(b->data, CHUNK));
		b->size = CHUNK;
	}
	return b->data;
}

/* Fill the buffer if it is empty. Returns 1 on progress, 0 if there is nothing to do, or a negative errno. */
static int fill_from_net(struct secure_conn *c)
{
	ssize_t n;

	if (c->in.len || c->net_eof || !c->net_ready)
		return 0;
	n = secure_conn_read(c, chunk_buffer(&c->in), CHUNK);
	c->net_ready = n >= LARGE_READ || (n > 0 && secure_conn_has_buffered_input(c));
	if (n == -EAGAIN)
		return 0;
	if (n < 0)
		return (int)n;
	c->net_eof = !n;
	c->in.len = (size_t)n;
	return 1;
}

static int fill_from_local(struct secure_conn *c)
{
	ssize_t n;

	if (c->out.len || c->local_eof || !c->local_ready)
		return 0;
	n = read(c->local_fd, chunk_buffer(&c->out), CHUNK);
	c->local_ready = n >= LARGE_READ;
	if (n < 0)
		return errno == EAGAIN ? 0 : -errno;
	if (n && c->pace)
		pace_wait_to_send(c->pace, (size_t)n);
	c->local_eof = !n;
	c->out.len = (size_t)n;
	return 1;
}

static int drain_to_local(struct secure_conn *c)
{
	ssize_t n;

	if (!c->in.len) {
		if (!c->net_eof || c->shut_local)
			return 0;
		shutdown(c->local_fd, SHUT_WR);
		c->shut_local = true;
		return 1;
	}
	n = send(c->local_fd, c->in.data, c->in.len, MSG_NOSIGNAL | MSG_DONTWAIT);
	if (n < 0)
		return errno == EAGAIN ? 0 : -errno;
	secure_conn_buffer_consume(&c->in, (size_t)n);
	return 1;
}

static int drain_to_net(struct secure_conn *c)
{
	ssize_t n;

	if (!c->out.len) {
		if (!c->local_eof || c->sent_eof)
			return 0;
		secure_tls_shutdown(c);
		return 1;
	}
	n = secure_conn_write(c, c->out.data, c->out.len);
	if (n == -EAGAIN)
		return 0;
	if (n < 0)
		return (int)n;
	secure_conn_buffer_consume(&c->out, (size_t)n);
	return 1;
}

/*
 * Returns 1 if there is more to do now, 0 to wait for the fds, or a negative value when finished or on
 * error.
 */
static int pump_some(struct secure_conn *c)
{
	for (int i = 0; i < ROUNDS; i++) {
		int (*const steps[])(struct secure_conn *) = {drain_to_local, drain_to_net, fill_from_net,
							      fill_from_local};
		int moved = 0;

		for (size_t j = 0; j < 4; j++) {
			int r = steps[j](c);

			if (r < 0)
				return r;
			moved += r;
		}
		/* The local side has closed and both EOFs are passed on, so the relay is finished. */
		if (c->local_eof && c->sent_eof && (c->shut_local || c->net_eof))
			return -EPIPE;
		if (!moved)
			return 0;
	}
	return 1;
}

static int net_events(const struct secure_conn *c)
{
	return (c->in.len || c->net_eof ? 0 : POLLIN) |
	       (c->tls.want_write || (c->out.len && !c->tls.ssl) ? POLLOUT : 0);
}

static int local_events(const struct secure_conn *c, bool again)
{
	return (c->out.len || c->local_eof ? 0 : POLLIN) | (c->in.len || again ? POLLOUT : 0);
}

/*
 * poll() reports a closed socket even with no events requested. Returns true if the relay must end for that
 * reason. If data from the socket is still `buffered`, more may follow, so the socket is only left out of
 * poll() until there is room to read from it.
 */
static bool finished(const struct pollfd *p, size_t buffered, bool *hung_up)
{
	if (p->events || !(p->revents & (POLLERR | POLLHUP)))
		return false;
	*hung_up = true;
	return !buffered || (p->revents & POLLERR);
}

static struct pollfd watch(int fd, int events, bool ignore)
{
	return (struct pollfd){ignore && !events ? -1 : fd, (short)events, 0};
}

/* The connections that threads own. */
static struct secure_conn *relays;
static pthread_mutex_t relays_lock = PTHREAD_MUTEX_INITIALIZER;

static void set_listed(struct secure_conn *c, bool listed)
{
	struct secure_conn **at = &relays;

	pthread_mutex_lock(&relays_lock);
	while (!listed && *at != c)
		at = &(*at)->next;
	if (listed)
		c->next = relays;
	*at = listed ? c : c->next;
	pthread_mutex_unlock(&relays_lock);
}

void secure_end_relays_of_node(uint32_t node)
{
	pthread_mutex_lock(&relays_lock);
	for (struct secure_conn *c = relays; c; c = c->next)
		if (c->node == node)
			shutdown(c->net_fd, SHUT_RDWR);
	pthread_mutex_unlock(&relays_lock);
}

static void *pump_main(void *arg)
{
	struct secure_conn *c = arg;
	bool net_hung_up = false, local_hung_up = false;
	int r;

	transport_enable_flush_on_close(c->net_fd);
	secure_relay_raise_priority(&c->urgency);
	while ((r = pump_some(c)) >= 0) {
		struct pollfd fds[] = {watch(c->net_fd, net_events(c), net_hung_up && c->in.len),
				       watch(c->local_fd, local_events(c, r > 0),
					     local_hung_up && c->out.len)};

		if (poll(fds, 2, -1) < 0 && errno != EINTR)
			break;
		c->net_ready = c->local_ready = true;
		if (finished(&fds[0], c->in.len, &net_hung_up) ||
		    finished(&fds[1], c->out.len, &local_hung_up))
			break;
	}
	set_listed(c, false);
	secure_relay_restore_priority(&c->urgency);
	secure_tls_session_free(c);
	close(c->net_fd);
	close(c->local_fd);
	secure_conn_buffer_free(&c->in);
	secure_conn_buffer_free(&c->out);
	pace_limiter_unref(c->pace);
	free(c);
	return nullptr;
}

void secure_conn_set_rate_limiter(struct secure_conn *c, struct pace *pace)
{
	if (c->go_threaded)
		c->pace = pace_limiter_ref(pace);
}

/* Start the relay thread, which owns the connection from now on. The event loop has already released it. */
void secure_conn_start_relay_thread(struct secure_conn *c)
{
	sigset_t all, old;
	pthread_t thread;

	c->urgency.ahead = field_true(c->hello, "ahead");
	c->urgency.group = field_int(c->hello, "group");
	if (c->server)
		c->node = (uint32_t)field_int(c->hello, "node");
	json_decref(c->hello);
	c->hello = nullptr;
	fcntl(c->local_fd, F_SETFL, fcntl(c->local_fd, F_GETFL) | O_NONBLOCK);
	secure_conn_remove_from_context(c);
	set_listed(c, true);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	if (pthread_create(&thread, nullptr, pump_main, c)) {
		shutdown(c->local_fd, SHUT_RDWR);
		shutdown(c->net_fd, SHUT_RDWR);
		pump_main(c);
	} else {
		pthread_detach(thread);
	}
	pthread_sigmask(SIG_SETMASK, &old, nullptr);
}
