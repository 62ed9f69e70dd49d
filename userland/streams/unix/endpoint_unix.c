// SPDX-License-Identifier: GPL-2.0
/*
 * Data transfer and migration for proxy endpoints on UNIX sockets; see endpoint.h. For sockets that preserve
 * message boundaries, see messages.h.
 */
#include "userland/streams/unix/endpoint.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <linux/sockios.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/dgram/unix_datagrams.h"
#include "userland/streams/unix/io/unix_io.h"

#define CHUNK	   (64 << 10)
#define NOT_CALLED (~0U)	 /* placeholder inode: the endpoint has no single peer socket */
#define ROOM_MAX   (INT_MAX / 2) /* temporary buffer size that accepts any amount of data */

/* ---- reading ---------------------------------------------------------------------------------------- */

/* Return 1 if there may be more, 0 if not, or -EXDEV if the message contained descriptors. */
static int read_message(struct endpoint *h)
{
	int n = message_take(h->watch.fd, &h->out.kept);

	h->out.end |= n == -ENODATA || n == -ECONNRESET || (!n && h->datagrams && h->hung_up);
	return n == -EXDEV || n == -EMSGSIZE ? -EXDEV : n > 0;
}

/*
 * Return values are as for read_message(). room must be positive; a message is read whole regardless of
 * room.
 */
static int read_some(struct endpoint *h, size_t room)
{
	char buf[CHUNK];
	size_t len = room < sizeof(buf) ? room : sizeof(buf);
	ssize_t n;

	if (h->out.messages)
		return read_message(h);
	n = receive(h->watch.fd, buf, len, 0, nullptr);
	if (n > 0)
		flow_out_add(&h->out, buf, (size_t)n);
	else if (n == 0 || n == -ECONNRESET)
		h->out.end = true;
	return n == -EXDEV ? -EXDEV : n > 0;
}

/* Is this the application's unconnected datagram socket, which several endpoints share? */
static bool is_shared(const struct endpoint *h)
{
	return h->dgrams && h->state == ENDPOINT_HOME;
}

/* `how` is as for shutdown(). */
static void shut(struct endpoint *h, int how)
{
	if (is_shared(h))
		return;
	if (h->pipe)
		endpoint_pipe_shut(h, how);
	else
		shutdown(h->watch.fd, how);
}

/* ---- writing ---------------------------------------------------------------------------------------- */

static void program_closed(struct endpoint *h)
{
	flow_in_close(&h->in);
}

/*
 * Write `b` from offset `from`, and return the bytes consumed or -errno. Only complete messages are
 * written.
 */
static ssize_t put(int fd, const struct bytes *b, size_t from, bool messages)
{
	return messages ? messages_send(fd, b, from) : deliver(fd, b->data + from, b->len - from);
}

bool endpoint_has_deliverable(const struct endpoint *h)
{
	size_t first = h->in.messages ? messages_first(h->in.waits.data, h->in.waits.len) : 1;

	return first && first <= h->in.waits.len;
}

static void write_some(struct endpoint *h)
{
	ssize_t n = is_shared(h) ? dgrams_answer(h) : put(h->watch.fd, &h->in.waits, 0, h->in.messages);

	if (n > 0) {
		flow_in_delivered(&h->in, (size_t)n);
		h->pushed_ms = loop_now();
	} else if (n < 0 && n != -EAGAIN && n != -EINTR)
		program_closed(h);
}

static void deliver_eof(struct endpoint *h)
{
	if (!flow_in_ends(&h->in))
		return;
	shut(h, SHUT_WR);
	h->in.end_gone = true;
}

/* ---- data transfer ---- */

static size_t room_of(const struct endpoint *h)
{
	return h->state == ENDPOINT_HOME && h->quiesce ? 0 : flow_out_room(&h->out);
}

bool endpoint_rests(const struct endpoint *h)
{
	return h->dgrams && h->state == ENDPOINT_APP && h->app->leaves;
}

void endpoint_push(struct endpoint *h)
{
	if (!endpoint_flows(h->state) || endpoint_rests(h))
		return;
	if (h->dgrams && h->state == ENDPOINT_APP && !h->reaches && !h->in.closed &&
	    (!h->nameless || h->in.waits.len) && dgrams_reach(h) < 0)
		endpoint_break(h); /* the application has closed its socket; do not retry */
	if (h->pipe)
		endpoint_pipe_write(h);
	else if (h->in.waits.len)
		write_some(h);
	if (h->in.end && !endpoint_has_deliverable(
				 h)) /* the home instance was killed in mid-message; discard the fragment */
		flow_in_delivered(&h->in, h->in.waits.len);
	deliver_eof(h);
}

void endpoint_watch(struct endpoint *h)
{
	uint32_t events = (room_of(h) ? EPOLLIN | EPOLLPRI : 0U) |
			  (endpoint_has_deliverable(h) ? EPOLLOUT : 0U);

	if (!endpoint_flows(h->state) || (!events && h->hung_up) || h->job || is_shared(h) ||
	    endpoint_rests(h)) {
		loop_unwatch(&h->watch);
	} else if (loop_watch(&h->watch, events) < 0) {
		h->hung_up = true;
		endpoint_break(h);
	}
}

void endpoint_ready(void *endpoint, uint32_t events)
{
	struct endpoint *h = endpoint;
	size_t room = room_of(h);
	bool reads;

	if (!endpoint_flows(h->state) || h->job)
		return;
	endpoint_due(h);
	if (events & (EPOLLHUP | EPOLLERR)) {
		h->hung_up = true;
		if (!h->in.end_gone) /* otherwise the hangup comes from the endpoint's own shutdown() */
			program_closed(h);
	}
	reads = room && events & (EPOLLIN | EPOLLHUP | EPOLLERR);
	if (reads && h->pipe)
		endpoint_pipe_read(h, room);
	else if (events & EPOLLPRI || (reads && read_some(h, room) == -EXDEV))
		endpoint_break(h); /* neither urgent data nor descriptors can be relayed to another node */
}

void endpoint_break(struct endpoint *h)
{
	shut(h, SHUT_RDWR);
	h->out.end = true;
	program_closed(h);
	endpoint_due(h);
}

void endpoint_close_out(struct endpoint *h)
{
	flow_out_close(&h->out);
	if (!h->datagrams) /* a datagram socket is closed later, after which senders are refused */
		shut(h, SHUT_RD);
}

void endpoint_orphan(struct endpoint *h)
{
	h->orphan = true;
	if (!h->in.end)
		flow_in_end(&h->in);
	endpoint_close_out(h);
	endpoint_push(h);
}

bool endpoint_has_hung_up(const struct endpoint *h)
{
	struct pollfd p = {.fd = h->watch.fd};

	if (h->dgrams) /* there is no peer socket in the application for CRIU to ask about */
		return true;
	if (h->datagrams)
		return unix_datagrams_over(p.fd);
	if (h->pipe == PIPE_READ) /* the write end may already be closed, with data still unread */
		return !pipe_is_read(p.fd);
	/* POLLNVAL means that endpoint_pipe_shut() has closed this end. */
	return poll(&p, 1, 0) > 0 && p.revents & (h->pipe ? POLLHUP | POLLERR | POLLNVAL : POLLHUP);
}

bool endpoint_drained(const struct endpoint *h)
{
	int unread = 0;

	if (h->pipe)
		return flow_in_over(&h->in) ||
		       (!h->in.waits.len && (endpoint_pipe_pauses(h) || pipe_drained(h->watch.fd)));
	return !h->in.waits.len && ioctl(h->watch.fd, SIOCOUTQ, &unread) == 0 && !unread;
}

/* ---- migration ---- */

int endpoint_unread(int fd, struct bytes *out)
{
	_free_ char *buf = nullptr;
	int waits = 0;
	ssize_t n;

	if (socket_has_messages(fd))
		return messages_unread(fd, out);
	if (ioctl(fd, FIONREAD, &waits) < 0)
		return -errno;
	if (waits <= 0)
		return 0;
	buf = must(malloc((size_t)waits));
	n = receive(fd, buf, (size_t)waits, MSG_PEEK, nullptr);
	if (n < 0)
		return (int)n;
	bytes_add(out, buf, (size_t)n);
	return n == waits ? 0 : -EIO;
}

/* Like read_some(), but return -EBUSY if a program keeps the pipe locked. */
static int read_pipe_now(struct endpoint *h)
{
	size_t had = h->out.kept.len;

	endpoint_pipe_read(h, CHUNK);
	return endpoint_pipe_settle(h) ? h->out.kept.len > had : -EBUSY;
}

int endpoint_collect(struct endpoint *h)
{
	int more = 1;

	while (more > 0 && !h->out.end && !h->out.closed && h->out.kept.len < SAVED_STATE_PART_MAX)
		more = h->pipe ? read_pipe_now(h) : read_some(h, CHUNK);
	if (more == -EXDEV)
		endpoint_break(h);
	return more == -EBUSY ? more : 0;
}

void endpoint_begin(struct endpoint *h)
{
	h->out.base = h->carried;
	if (endpoint_pipe_goes_on(h) && h->hung_up) /* the endpoint's own end does not report this hangup */
		endpoint_pipe_read(h, CHUNK);
	while (h->carried) {
		size_t had = h->out.kept.len, len;

		if (read_some(h, h->carried) <= 0)
			break; /* cannot happen: there is no other reader */
		len = h->out.kept.len - had;
		bytes_drop(&h->out.kept, len);
		h->carried -= len < h->carried ? len : h->carried;
	}
}

/* Write all of b now, enlarging the send buffer temporarily. */
static bool write_forced(int fd, const struct bytes *b, bool messages)
{
	int size = 0, more = ROOM_MAX;
	size_t from = 0;
	socklen_t len = sizeof(size);
	bool all = true;

	if (!b->len)
		return true;
	getsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, &len);
	setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &more, sizeof(more));
	while (all && from < b->len) {
		ssize_t n = put(fd, b, from, messages);

		all = n > 0;
		from += n > 0 ? (size_t)n : 0;
	}
	size /= 2; /* the kernel doubles the value */
	setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size));
	return all;
}

struct pair {
	int type, fds[2];
};

static int make_pair(void *arg)
{
	struct pair *p = arg;

	return socketpair(AF_UNIX, p->type | SOCK_CLOEXEC, 0, p->fds) < 0 ? -errno : 0;
}

/* Return NULL if the home node already knows the connection. */
static struct caller *caller_of(const struct saved_state *p)
{
	struct caller *c = p->caller.len ? must(calloc(1, sizeof(*c))) : nullptr;

	if (c && caller_read(p->caller.data, p->caller.len, c) < 0)
		free(take_ptr(c));
	return c;
}

/* The application's socket does not exist yet; dgrams_reach() connects later. */
static int make_dgrams(const char *app, struct saved_state *p, struct endpoint **out)
{
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return -ENOBUFS;
	*out = endpoint_new(app, ENDPOINT_MADE, fd, p->home, p->number, NOT_CALLED);
	memcpy((*out)->node, p->node, sizeof(p->node));
	endpoint_dgrams(*out, caller_of(p));
	(*out)->in = p->in;
	(*out)->out = p->out;
	p->in = (struct flow_in){0};
	p->out = (struct flow_out){0};
	return (*out)->dgrams ? 0 : -EPROTO;
}

int endpoint_make(const char *app, struct saved_state *p, struct endpoint **out)
{
	struct stat st;
	struct pair made = {.type = p->datagrams     ? SOCK_DGRAM
				    : p->in.messages ? SOCK_SEQPACKET
						     : SOCK_STREAM};
	int *pair = made.fds;
	/*
	 * Create the pair with the remote program's credentials, which the application may query with
	 * SO_PEERCRED.
	 */
	int err = p->dgrams ? -EAGAIN
		  : p->pipe ? pipe_make(p, pair)
			    : as_user(p->uid, p->gid, &p->gid, 1, make_pair, &made);

	if (p->dgrams)
		return make_dgrams(app, p, out);
	if (err < 0)
		return err;
	if (fstat(pair[0], &st) < 0 || (!p->pipe && !write_forced(pair[1], &p->unread, p->in.messages))) {
		close(pair[0]);
		close(pair[1]);
		return -ENOBUFS;
	}
	*out = endpoint_new(app, ENDPOINT_MADE, pair[1], p->home, p->number, (uint32_t)st.st_ino);
	(*out)->pipe = p->pipe;
	/* CRIU restores the shutdown state too, but misses changes made after it dumped the socket. */
	if (p->in.end_gone || (p->in.closed && !p->pipe))
		shut(*out, SHUT_WR);
	if (p->out.closed || (p->out.end && !p->pipe))
		shut(*out, SHUT_RD);
	endpoint_pipe_settle(*out);
	memcpy((*out)->node, p->node, sizeof(p->node));
	(*out)->pushed_ms = loop_now();
	(*out)->caller = caller_of(p);
	(*out)->in = p->in;
	(*out)->out = p->out;
	p->in = (struct flow_in){0};
	p->out = (struct flow_out){0};
	return pair[0];
}

/*
 * Data cannot be inserted ahead of what is already queued in a socket. The application therefore gets its
 * original socket back only if no data for it is in flight: everything that the local program wrote is
 * either still in the socket or has been read.
 */
bool endpoint_give_back(struct endpoint *h, const struct saved_state *p)
{
	uint64_t has = flow_in_have(&p->in), sent = p->out.base + p->out.kept.len, came;
	/* the application will see a named pipe's end of file directly */
	size_t end = endpoint_pipe_goes_on(h) ? MESSAGE_HEAD : 0;

	/* The restore would sleep in open() for as long as the pipe is locked. */
	if (h->pipe && (!endpoint_pipe_settle(h) || pipe_is_locked(h->watch.fd)))
		return false;
	if (p->unread.len || p->in.waits.len > end || (!h->out.closed && has < h->out.base + h->out.kept.len))
		return false;
	if (h->in.closed) /* the program no longer reads the application's output */
		return true;
	came = h->in.base + h->in.waits.len;
	if (came < p->out.base || came > sent)
		return false;
	bytes_add(&h->in.waits, p->out.kept.data + (came - p->out.base), (size_t)(sent - came));
	/*
	 * A slow server accepts only a few datagrams (net.unix.max_dgram_qlen), whatever the buffer size.
	 * If any remain, keep relaying.
	 */
	if (h->datagrams)
		write_some(h);
	if ((h->datagrams && h->in.waits.len) || (h->pipe && !endpoint_pipe_flush(h)))
		return false;
	if (!write_forced(h->watch.fd, &h->in.waits, h->in.messages)) {
		program_closed(h); /* space was sufficient, so the program must have closed its end */
		return true;
	}
	flow_in_delivered(&h->in, h->in.waits.len);
	h->in.base = sent;
	if (p->out.end && !h->in.end_gone) {
		shut(h, SHUT_WR);
		h->in.end = h->in.end_gone = true;
	}
	return true;
}
