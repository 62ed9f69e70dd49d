// SPDX-License-Identifier: GPL-2.0
/* Saves and restores an application's UNIX sockets and pipes on behalf of CRIU. */
#include "userland/streams/unix/handover.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/listener.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/proxy_listener.h"
#include "userland/streams/unix/server.h"

#define SAVED_STATE_MAX (4 * SAVED_STATE_PART_MAX)
#define UNKNOWN_ID	(~0U) /* SO_PEERCRED of a datagram socket connected by name */
#define NOBODY		65534

/* ---- STREAMS_TAKE: dump ---- */

static int write_saved_state(int file, const struct saved_state *p)
{
	struct bytes text = {0};
	int err = saved_state_write(&text, p);

	for (size_t at = 0; !err && at < text.len;) {
		ssize_t n = write(file, text.data + at, text.len - at);

		err = n < 0 ? -errno : 0;
		at += n > 0 ? (size_t)n : 0;
	}
	bytes_free(&text);
	return err;
}

static int read_owner(int end, struct saved_state *p)
{
	struct stat st;

	if (fstat(end, &st) < 0)
		return -errno;
	p->uid = st.st_uid;
	p->gid = st.st_gid;
	return 0;
}

/* Save the unread data of the application's socket and the credentials of its peer. */
static int read_socket(int sock, struct saved_state *p)
{
	struct ucred peer = {0};
	socklen_t len = sizeof(peer);

	if (p->pipe)
		return read_owner(sock, p) ?: p->pipe == PIPE_READ ? pipe_unread(sock, &p->unread) : 0;
	if (getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
		return -errno;
	p->uid = peer.uid == UNKNOWN_ID ? NOBODY : peer.uid;
	p->gid = peer.gid == UNKNOWN_ID ? NOBODY : peer.gid;
	p->in.messages = p->out.messages = socket_has_messages(sock);
	p->datagrams = socket_has_datagrams(sock);
	return endpoint_unread(sock, &p->unread);
}

/* Take over a socket that is connected directly to a local program. It will be relayed from now on. */
static int take_native(const char *app, int sock, int file)
{
	struct saved_state p = {.home = requests_home, .number = requests_number()};
	int err = read_socket(sock, &p), own;
	struct endpoint *h = nullptr;

	p.in.base = p.unread.len;
	memcpy(p.node, requests_node, sizeof(p.node));
	err = err ?: write_saved_state(file, &p);
	own = err ? -1 : fcntl(sock, F_DUPFD_CLOEXEC, 0);
	if (own >= 0) {
		h = endpoint_new(app, ENDPOINT_TAKEN, own, p.home, p.number, 0);
		h->carried = p.unread.len;
		server_attach_socket(h, sock);
	}
	bytes_free(&p.unread);
	return err ?: h ? 0 : -EMFILE;
}

/* The same for a pipe. Unread data stays in the pipe and is relayed as if it had been written later. */
static int take_pipe(const struct streams_request *rq, int end, int file)
{
	bool both = rq->op != STREAMS_TAKE;
	enum pipe_way way = !both ? pipe_way(end) : rq->op == STREAMS_TAKE_READ ? PIPE_READ : PIPE_WRITTEN;
	char *name = pipe_name(end);
	bool goes_on = name && way == PIPE_READ;
	struct saved_state p = {.home = requests_home,
				.number = requests_number(),
				.pipe = way,
				.in.messages = goes_on,
				.out.messages = goes_on,
				.in.closed = way == PIPE_WRITTEN,
				.out.closed = way == PIPE_READ};
	int own = pipe_reopen(end, way, both && !goes_on), err = own < 0 ? own : read_owner(end, &p);
	struct endpoint *h;

	memcpy(p.node, requests_node, sizeof(p.node));
	err = err ?: write_saved_state(file, &p);
	if (err) {
		if (own >= 0)
			pipe_job_close(own, nullptr, nullptr);
		free(name);
		return err;
	}
	h = endpoint_new(rq->app, ENDPOINT_TAKEN, own, p.home, p.number, 0);
	h->pipe = way;
	h->name = name;
	h->hung_up = goes_on && pipe_events(end) & POLLHUP;
	h->in.messages = h->out.messages = goes_on;
	h->in.closed = way == PIPE_READ;
	h->out.closed = way == PIPE_WRITTEN;
	return 0;
}

/*
 * Insert an end-of-file marker, so that the target node repeats it after the unread data. The caller frees
 * the new p->in.waits.
 */
static void requeue_eof(struct saved_state *p)
{
	struct bytes waits = {0};

	messages_add(&waits, nullptr, 0);
	bytes_add(&waits, p->in.waits.data, p->in.waits.len);
	p->in.waits = waits;
	p->in.base -= MESSAGE_HEAD;
}

/* A call that has not reached its local server yet must not depend on that server staying here. */
static void reroute_call(struct endpoint *h)
{
	const char *node;

	if (!h->caller || endpoint_find(h->app, requests_home, h->number, 1U << ENDPOINT_HOME))
		return;
	node = server_lasting_node(h->app->name, h->node, &h->caller->name);
	if (strcmp(node, h->node) == 0)
		return;
	snprintf(h->node, sizeof(h->node), "%s", node);
	endpoint_found(h, 0);
}

/*
 * Save a connection that is already relayed. The saved state borrows the endpoint's buffers. sock is -1 if
 * the application has closed its end.
 */
static int take_held(struct endpoint *h, int sock, int file)
{
	struct saved_state p = {.number = h->number, .pipe = h->pipe};
	int err = !endpoint_pipe_settle(h) ? -EBUSY : sock < 0 ? 0 : read_socket(sock, &p);
	bool pauses = endpoint_pipe_pauses(h);
	char text[CALLER_MAX];

	endpoint_become(h, ENDPOINT_STILL);
	reroute_call(h);
	p.home = h->home;
	memcpy(p.node, h->node, sizeof(p.node));
	err = err ?: endpoint_collect(h);
	p.in = h->in;
	p.out = h->out;
	if (pauses)
		requeue_eof(&p);
	p.dgrams = h->dgrams;
	if (h->dgrams ?: h->caller)
		bytes_add(&p.caller, text, caller_write(text, h->dgrams ?: h->caller));
	err = err ?: write_saved_state(file, &p);
	if (pauses)
		bytes_free(&p.in.waits);
	bytes_free(&p.caller);
	bytes_free(&p.unread);
	return err;
}

/* Has the application not yet accepted this connection? The home node then repeats the call. */
static bool is_unaccepted(const struct endpoint *h)
{
	return !h->dgrams && !h->inode && !endpoint_drained(h);
}

/* Save an endpoint of dgrams_expect(), so that the sender's name exists before the application resumes. */
static int take_sender(struct endpoint *h, int file)
{
	struct saved_state p = {
		.home = h->home, .number = h->number, .dgrams = true, .in = h->in, .out = h->out};
	char text[CALLER_MAX];
	int err;

	memcpy(p.node, requests_node, sizeof(p.node));
	bytes_add(&p.caller, text, caller_write(text, h->dgrams));
	err = write_saved_state(file, &p);
	bytes_free(&p.caller);
	free(take_ptr(h->caller));
	return err;
}

/*
 * Save the next connection for which CRIU has no descriptor. This is a possible sender of datagrams, or a
 * connection that the application has closed, since its last output may still be in flight. A socket that
 * was only shut down is saved again later, with its descriptor.
 */
static int take_closed(const char *name, int file)
{
	const struct app *app;

	listeners_expect_senders(name);
	app = app_find(name);
	for (struct endpoint *h = app ? LIST_FIRST(&app->endpoints) : nullptr; h; h = LIST_NEXT(h, of_app)) {
		if (h->state == ENDPOINT_TAKEN && h->caller)
			return take_sender(h, file);
		if (h->state == ENDPOINT_APP && endpoint_has_hung_up(h) && !is_unaccepted(h))
			return take_held(h, -1, file);
	}
	return -ENOENT;
}

int handover_take(const struct streams_request *rq, const int fds[2])
{
	struct app *app = app_find(rq->app);
	struct endpoint *h;

	if (app)
		call_check_accepted(app);
	proxy_listeners_accept(rq->app);
	h = endpoint_find_inode(app, rq->inode, 1U << ENDPOINT_APP | 1U << ENDPOINT_STILL);
	if (fds[0] < 0 || (fds[1] < 0 && rq->inode) || endpoints_n >= ENDPOINTS_MAX)
		return -EINVAL;
	/* unsupported: the application has connected its socket to a sender's proxy socket */
	if (h && h->dgrams && !pipe_is(fds[0]))
		return -EOPNOTSUPP;
	carriers_end(app);
	if (!rq->inode)
		return take_closed(rq->app, fds[0]);
	/* otherwise a named pipe happens to have the same inode number */
	if (h && !h->pipe == !pipe_is(fds[0]))
		return take_held(h, fds[0], fds[1]);
	return pipe_is(fds[0]) ? take_pipe(rq, fds[0], fds[1]) : take_native(rq->app, fds[0], fds[1]);
}

int handover_pipes(const struct streams_request *rq, int file)
{
	const struct app *app = app_find(rq->app);
	const struct endpoint *h;

	if (file < 0)
		return -EINVAL;
	for (h = app ? LIST_FIRST(&app->endpoints) : nullptr; h; h = LIST_NEXT(h, of_app))
		if (h->pipe && h->inode && write(file, &h->inode, sizeof(h->inode)) < 0)
			return -errno;
	return 0;
}

/* ---- STREAMS_GIVE: restore ---- */

static int read_saved_state(int file, struct saved_state *p)
{
	_free_ char *text = nullptr;
	struct stat st;
	ssize_t n;

	*p = (struct saved_state){0};
	if (file < 0 || fstat(file, &st) < 0 || st.st_size > SAVED_STATE_MAX)
		return -EINVAL;
	text = must(malloc((size_t)st.st_size + 1));
	n = pread(file, text, (size_t)st.st_size, 0);
	return n < 0 ? -EIO : saved_state_read(text, (size_t)n, p);
}

/*
 * Return the original socket if this is the home node and endpoint_give_back() allows it, otherwise a new
 * socket, or -errno.
 */
static int socket_for(const char *app, struct saved_state *p)
{
	struct endpoint *h = endpoint_find(app_find(app), p->home, p->number, 1U << ENDPOINT_HOME), *made;

	if (!h || !endpoint_give_back(h, p))
		return endpoint_make(app, p, &made);
	endpoint_become(h, ENDPOINT_LENT);
	return fcntl(h->watch.fd, F_DUPFD_CLOEXEC, 0);
}

/*
 * Return the pipe from which all of the application's files for it are reopened: the original one, as for a
 * socket, or a new one. The first request decides which.
 */
static int pipe_for(const char *app, struct saved_state *p, int from)
{
	struct app *is = app_find(app);
	struct endpoint *made = endpoint_find(is, p->home, p->number, 1U << ENDPOINT_MADE), *home;
	struct ucred who = {0};
	socklen_t len = sizeof(who);
	int own;

	if (made)
		return endpoint_pipe_at(made, 0);
	getsockopt(from, SOL_SOCKET, SO_PEERCRED, &who, &len);
	home = endpoint_find(is, p->home, p->number, 1U << ENDPOINT_HOME | 1U << ENDPOINT_LENT);
	own = home ? endpoint_pipe_at(home, who.pid) : -ENOENT;
	if (own >= 0 && (home->state == ENDPOINT_LENT || endpoint_give_back(home, p))) {
		endpoint_become(home, ENDPOINT_LENT);
		return own;
	}
	close_fd(&own);
	return home && home->state == ENDPOINT_LENT ? own : endpoint_make(app, p, &made);
}

/*
 * Every process of the application submits the connections that were closed before the migration. Restore
 * each only once.
 */
static int give_closed(const char *app, struct saved_state *p)
{
	struct endpoint *made = endpoint_find(app_find(app), p->home, p->number, 1U << ENDPOINT_MADE);
	int fd = made ? 0 : endpoint_make(app, p, &made);

	if (fd > 0)
		close(fd);
	return fd < 0 ? fd : 0;
}

int handover_give(const struct streams_request *rq, int from, int file, int *sock)
{
	struct saved_state p;
	struct endpoint *closed;
	int err = read_saved_state(file, &p);

	carriers_end(app_find(rq->app));
	if (!err && !rq->inode) {
		err = give_closed(rq->app, &p);
	} else if (!err && p.dgrams) { /* such an endpoint has no socket to give to the application */
		err = -EPROTO;
	} else if (!err && p.pipe) {
		*sock = pipe_for(rq->app, &p, from);
		err = *sock < 0 ? *sock : 0;
	} else if (!err) {
		closed = endpoint_find(app_find(rq->app), p.home, p.number, 1U << ENDPOINT_MADE);
		if (closed) /* it was only shut down, not closed */
			endpoint_free(closed);
		*sock = socket_for(rq->app, &p);
		server_attach_restored(
			endpoint_find(app_find(rq->app), p.home, p.number, 1U << ENDPOINT_MADE));
		err = *sock < 0 ? *sock : 0;
	}
	saved_state_free(&p);
	return err;
}
