// SPDX-License-Identifier: GPL-2.0
/* Transfers data between a proxy endpoint and its program; see endpoint.h. The calls on pipes are in pipe/. */
#include <errno.h>
#include <limits.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/cpu_budget.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/dgram/unix_datagrams.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/holders.h"
#include "userland/streams/unix/io/unix_io.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/reader.h"

constexpr size_t CHUNK = 64 << 10;

/* ---- socket options ---- */

static int get_option(int fd, int option)
{
	int value = 0;

	getsockopt(fd, SOL_SOCKET, option, &value, &(socklen_t){sizeof(value)});
	return value;
}

static void set_option(int fd, int option, int value)
{
	setsockopt(fd, SOL_SOCKET, option, &value, sizeof(value));
}

/* Continue to peek after the buffered data. The offset does not count the heads of messages. */
static void set_peek_offset(const struct endpoint *h)
{
	const struct bytes *b = &h->out.kept;
	size_t at = (size_t)(MAX(h->consumed, h->out.base) - h->out.base), offset = b->len - at;

	for (; h->out.messages && at < b->len; at += messages_first(b->data + at, b->len - at))
		offset -= MESSAGE_HEAD;
	set_option(h->watch.fd, SO_PEEK_OFF, (int)offset);
}

void endpoint_claim(struct endpoint *h)
{
	if (h->pipe || h->dgrams)
		return;
	h->passes = get_option(h->watch.fd, SO_PASSCRED);
	h->peek_offset = get_option(h->watch.fd, SO_PEEK_OFF);
	h->inlines = get_option(h->watch.fd, SO_OOBINLINE);
	set_option(h->watch.fd, SO_PASSCRED, 1);
	set_option(h->watch.fd, SO_OOBINLINE, 1);
	accept_descriptors(h->watch.fd, false);
	if (endpoint_can_peek(h))
		set_peek_offset(h);
}

void endpoint_release(struct endpoint *h)
{
	if (h->pipe || h->dgrams)
		return;
	set_option(h->watch.fd, SO_PASSCRED, h->passes);
	set_option(h->watch.fd, SO_PEEK_OFF, h->peek_offset);
	set_option(h->watch.fd, SO_OOBINLINE, h->inlines);
}

/* ---- closing ---- */

void endpoint_shut(struct endpoint *h, int how)
{
	if (h->pipe)
		endpoint_pipe_shut(h, how);
	else if (!endpoint_is_shared(h))
		shutdown(h->watch.fd, how);
}

static uint32_t poll_socket(const struct endpoint *h)
{
	struct pollfd p = {h->watch.fd, POLLPRI};

	return poll(&p, 1, 0) > 0 ? (uint32_t)p.revents : 0;
}

/* The kernel searches all of its UNIX sockets for the answer, so a busy node asks only after an earlier half-close. */
static bool has_open_peer(const struct endpoint *h)
{
	static int64_t earliest_ms;
	int64_t began;
	bool is_open;

	if (!h->out.end_sent && loop_now() < earliest_ms)
		return false;
	began = cpu_budget_begin();
	is_open = !unix_datagrams_over(h->watch.fd);
	earliest_ms = cpu_budget_charge(earliest_ms, loop_now(), began);
	return is_open;
}

/* Has the program only shut its socket down, so that a reset can still occur? */
static bool is_still_open(struct endpoint *h)
{
	reader_look(h);
	return !h->was_reset && !h->in.closed &&
	       (h->in.read < h->in.base || (h->out.kept.len && has_open_peer(h)));
}

/* A hangup can also come from the endpoint's own shutdown(), while the program still has data to read. */
static void note_events(struct endpoint *h, uint32_t events)
{
	h->was_reset |= !h->pipe && events & EPOLLERR;
	h->hung_up |= !!(events & (EPOLLHUP | EPOLLERR));
	if (!h->was_reset && (!h->hung_up || h->in.end_gone || h->has_shut))
		return;
	if (endpoint_is_connection(h) && is_still_open(h))
		h->has_shut = true;
	else
		flow_in_close(&h->in);
}

/* The program's shutdown(SHUT_RD) causes only EPOLLOUT. */
static bool looks_for_shutdown(const struct endpoint *h)
{
	return endpoint_is_connection(h) && !h->has_shut && !h->in.end_gone && !h->in.closed;
}

void endpoint_break(struct endpoint *h)
{
	endpoint_shut(h, SHUT_RDWR);
	h->out.end = true;
	flow_in_close(&h->in);
	endpoint_due(h);
}

/* Linux resets a connection only if the closed socket has data, and only the program's own socket can send that. */
static void prepare_reset(struct endpoint *h)
{
	int queued = 0;

	if (h->consumed < flow_out_have(&h->out) || (ioctl(h->watch.fd, FIONREAD, &queued) == 0 && queued)) {
		h->resets = true;
	} else if (h->resets) {
		_close_ int own = holders_copy_peer(nullptr, h->watch.fd);

		send(own, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
	}
}

/* Data that the remote program has not read stays queued, so closing the socket causes ECONNRESET, as on one machine. */
static void close_out(struct endpoint *h)
{
	if (!h->pipe)
		endpoint_discard(h, h->out.base);
	if (endpoint_is_connection(h))
		prepare_reset(h);
	flow_out_close(&h->out);
	if (!h->datagrams) /* a datagram socket is closed later, after which senders are refused */
		endpoint_shut(h, SHUT_RD);
}

/* ---- reading ---- */

static bool peeks(const struct endpoint *h)
{
	return endpoint_can_peek(h) && !h->consumes;
}

/* Return false if another process has read the data. */
static bool discard_next(struct endpoint *h, uint64_t upto)
{
	static char unused[CHUNK];
	const ssize_t n = h->out.messages
				  ? recv(h->watch.fd, nullptr, 0, MSG_DONTWAIT | MSG_TRUNC)
				  : recv(h->watch.fd, unused, MIN(CHUNK, upto - h->consumed), MSG_DONTWAIT);

	if (n < 0 && errno == ECONNRESET)
		h->was_reset = true;
	else if (n < 0 || (!n && !h->out.messages))
		return false;
	else
		h->consumed += (uint64_t)n + (h->out.messages ? MESSAGE_HEAD : 0);
	return true;
}

bool endpoint_discard(struct endpoint *h, uint64_t upto)
{
	if (h->pipe)
		return endpoint_pipe_discard(h, upto);
	while (h->consumed < upto && !h->dgrams && discard_next(h, upto))
		;
	h->consumed = MAX(h->consumed, upto);
	return true;
}

/* Linux shows where the urgent byte is only when it is the first in the queue, so the data before it must be consumed. */
static void locate_urgent(struct endpoint *h)
{
	const uint64_t have = flow_out_have(&h->out);
	bool goes_on = !h->out.messages && !h->out.closed;

	while (goes_on && h->consumed < have && poll_socket(h) & POLLPRI) {
		if (sockatmark(h->watch.fd) > 0)
			h->out.urgent = h->consumed + 1;
		goes_on = discard_next(h, have);
	}
}

/* Append the next chunk or message to `to`. The results are those of message_take(). */
static int receive_next(const struct endpoint *h, size_t room, struct bytes *to, struct user *author)
{
	const int flags = peeks(h) ? MSG_PEEK : 0;
	static char buf[CHUNK];
	ssize_t n;

	if (h->out.messages)
		return message_take(h->watch.fd, to, flags, author);
	n = receive(h->watch.fd, buf, MIN(room, CHUNK), flags, nullptr, author);
	if (n > 0)
		bytes_add(to, buf, (size_t)n);
	return n > 0 ? 1 : !n ? -ENODATA : n == -EAGAIN ? 0 : (int)n;
}

/* The peer must learn of a close before the end of file, and the event may still be waiting. */
static void note_end(struct endpoint *h)
{
	h->out.end = true;
	note_events(h, poll_socket(h));
}

/* Return true if there may be more. */
static bool read_socket(struct endpoint *h, size_t room)
{
	const uint64_t at = flow_out_have(&h->out);
	struct user author = h->out_author;
	const int n = receive_next(h, room, &h->out.kept, &author);

	if (n > 0 && !peeks(h))
		h->consumed = flow_out_have(&h->out);
	if (n > 0) {
		authors_change(&h->out.authors, &h->out_author, at, author);
		return true;
	}
	h->was_reset |= n == -ECONNRESET;
	if (n == -ECONNRESET && !h->datagrams)
		return true;
	h->is_readable = false;
	if (n == -ENODATA || n == -ECONNRESET || (!n && h->datagrams && h->hung_up))
		note_end(h);
	else if (n < 0)
		endpoint_break(h); /* descriptors cannot be relayed to another node */
	return false;
}

/*
 * Datagrams and the messages of a pipe must not be consumed while the remote application migrates here. The last message
 * may exceed the window, and must still fit into the kernel module's buffer.
 */
static size_t room_of(const struct endpoint *h)
{
	if ((h->is_paused && !peeks(h)) || endpoint_is_shared(h) ||
	    (h->consumes && h->out.kept.len >= FLOW_WINDOW / 4))
		return 0;
	return flow_out_room(&h->out);
}

/* Return the end of the queued data that must be discarded now. */
static uint64_t take_unneeded(struct endpoint *h)
{
	const bool keeps = peeks(h) && !h->must_consume;

	h->must_consume = false;
	return keeps ? h->out.base : flow_out_have(&h->out);
}

void endpoint_pull(struct endpoint *h)
{
	int reads = 0;

	if (!endpoint_flows(h->state) || h->out.closed || endpoint_rests(h))
		return;
	authors_drop(&h->out.authors, h->out.base);
	if (h->pipe) {
		endpoint_pipe_read(h, take_unneeded(h), room_of(h));
		return;
	}
	endpoint_discard(h, take_unneeded(h));
	while (h->is_readable && room_of(h) && read_socket(h, room_of(h)))
		reads++;
	if (h->may_have_urgent ||
	    reads > 1) /* a read stops at an urgent byte, so a later one may have found it before epoll */
		locate_urgent(h);
}

int endpoint_collect(struct endpoint *h)
{
	bool more = true;

	if (h->pipe)
		return endpoint_pipe_collect(h) ? 0 : -EBUSY;
	if (endpoint_is_shared(h))
		return 0;
	if (!h->out.closed)
		endpoint_discard(h, take_unneeded(h));
	while (more && !h->out.end && !h->out.closed && h->out.kept.len < SAVED_STATE_PART_MAX)
		more = read_socket(h, CHUNK);
	locate_urgent(h);
	return 0;
}

/* ---- writing ---- */

/* Write one author's data from offset `from`, and return the bytes consumed or -errno. Only complete messages are written. */
static ssize_t put(int fd, struct authored a, size_t from)
{
	struct bytes part = {a.data->data + from, a.data->len - from};
	const struct user author = authors_find(a.authors, a.newest, a.base + from, &part.len);

	if (a.messages)
		return messages_send(fd, &part, 0, author);
	if (a.urgent == a.base + from + 1)
		return deliver_urgent(fd, *part.data, author);
	if (a.urgent > a.base + from)
		part.len = MIN(part.len, a.urgent - 1 - a.base - from);
	return deliver(fd, part.data, part.len, author);
}

bool socket_write_forced(int fd, struct authored a)
{
	size_t from = 0;
	ssize_t n = 1;
	int size;

	if (!a.data->len)
		return true;
	size = get_option(fd, SO_SNDBUF);
	set_option(fd, SO_SNDBUFFORCE, INT_MAX / 2);
	while (from < a.data->len && (n = put(fd, a, from)) > 0)
		from += (size_t)n;
	set_option(fd, SO_SNDBUFFORCE, size / 2); /* the kernel doubles the value */
	return from == a.data->len;
}

static struct authored input_of(const struct endpoint *h)
{
	return (struct authored){&h->in.waits, &h->in.authors, h->in.base,
				 h->in_author, h->in.messages, h->in.urgent};
}

bool endpoint_deliver_forced(struct endpoint *h)
{
	const bool is_complete = socket_write_forced(h->watch.fd, input_of(h));

	flow_in_delivered(&h->in, h->in.waits.len);
	return is_complete;
}

bool endpoint_has_deliverable(const struct endpoint *h)
{
	size_t first = h->in.messages ? messages_first(h->in.waits.data, h->in.waits.len) : 1;

	return first && first <= h->in.waits.len;
}

static void note_failed_write(struct endpoint *h, ssize_t err)
{
	h->was_reset |= err == -ECONNRESET;
	note_events(h, poll_socket(h));
	if (err == -EPIPE && endpoint_is_connection(h) && !h->in.closed)
		h->has_shut = true;
	else
		flow_in_close(&h->in);
	endpoint_due(h);
}

/* Data that has crossed the program's shutdown is dropped last, because the unread data must be the last that counts as delivered. */
static void drop_late_data(struct endpoint *h)
{
	reader_look(h);
	while (h->in.read == h->in.base && endpoint_has_deliverable(h)) {
		flow_in_delivered(&h->in, h->in.messages ? messages_first(h->in.waits.data, h->in.waits.len)
							 : h->in.waits.len);
		h->in.read = h->in.base;
	}
}

static void write_socket(struct endpoint *h)
{
	ssize_t n = endpoint_is_shared(h) ? -ENOTCONN : put(h->watch.fd, input_of(h), 0);

	if (n == -ENOTCONN && h->dgrams)
		n = dgrams_answer(h);
	if (n > 0) {
		flow_in_delivered(&h->in, (size_t)n);
		h->pushed_ms = loop_now();
	}
	if (n == -ECONNREFUSED && h->datagrams)
		unix_datagrams_note_close(h);
	else if (n < 0 && n != -EAGAIN)
		note_failed_write(h, n);
	else if (n > 0 && endpoint_has_deliverable(h)) /* only a failed write makes epoll report space */
		endpoint_due(h);
	else
		h->is_full = n < 0 && !endpoint_is_shared(h);
}

bool endpoint_rests(const struct endpoint *h)
{
	return h->dgrams && h->side && h->app && h->app->leaves;
}

/* The remote program has closed its socket, so nothing needs the endpoint once the data is in the local one. */
static void deliver_all(struct endpoint *h)
{
	endpoint_deliver_forced(h);
	h->in.read = h->in.base;
	if (!h->in.end_gone && !h->resets)
		endpoint_shut(h, SHUT_WR);
	h->in.end_gone = true;
}

/* Return false while a thread connects the endpoint to the application's datagram socket. */
static bool reach_server(struct endpoint *h)
{
	const bool is_needed = h->dgrams && h->side && !h->reaches && !h->in.closed &&
			       (!h->nameless || h->in.waits.len);
	const int err = is_needed ? dgrams_reach(h) : 0;

	if (err < 0 && err != -EAGAIN)
		endpoint_break(h); /* the application has closed its socket; do not retry */
	return err != -EAGAIN;
}

void endpoint_push(struct endpoint *h)
{
	if (!endpoint_flows(h->state) || endpoint_rests(h))
		return;
	if (h->orphan && h->in.end && !h->out.closed &&
	    !h->pipe) /* a peer that has finished may have read everything */
		endpoint_discard(h, flow_out_have(&h->out));
	if (h->orphan) /* as if the remote program had been killed */
		flow_in_end(&h->in);
	if ((h->orphan || h->must_close_out) && !h->out.closed)
		close_out(h);
	if (!reach_server(h))
		return;
	if (h->pipe)
		endpoint_pipe_write(h);
	else if (h->in.end && h->out.closed && !h->in.closed && endpoint_can_peek(h))
		deliver_all(h);
	else if (h->has_shut)
		drop_late_data(h);
	else if (!h->is_full && endpoint_has_deliverable(h))
		write_socket(h);
	if (h->in.end && !endpoint_has_deliverable(h)) /* the peer was killed within a message */
		flow_in_delivered(&h->in, h->in.waits.len);
	if (flow_in_ends(&h->in) && !h->job) {
		endpoint_shut(h, SHUT_WR);
		h->in.end_gone = true;
	}
	if (h->pipe && h->in.end_gone) /* nobody can arrive at a pipe whose writer has closed it */
		h->in.read = h->in.base;
	reader_follow(h);
	authors_drop(&h->in.authors, h->in.read);
}

/* ---- events ---- */

/* Peeked data keeps the socket readable, so epoll must report only changes. */
void endpoint_watch(struct endpoint *h)
{
	const bool awaits_reader = h->is_full || (h->reader == READER_WATCHED && !h->pipe) ||
				   (h->reader == READER_IDLE && looks_for_shutdown(h));

	h->has_probed &= awaits_reader;
	if (!endpoint_flows(h->state) || endpoint_is_shared(h) || (h->pipe && endpoint_pipe_is_shut(h))) {
		loop_unwatch(&h->watch);
	} else if (loop_watch(&h->watch, EPOLLET | EPOLLIN | EPOLLPRI | (awaits_reader ? EPOLLOUT : 0U)) <
			   0 &&
		   !h->hung_up) {
		h->hung_up = true;
		endpoint_break(h);
	}
}

/* A probe for messages frees a buffer, which causes EPOLLOUT. Answering that event with another probe would never end. */
static void look_for_shutdown(struct endpoint *h)
{
	int err;

	if (h->has_probed) {
		h->has_probed = false;
		return;
	}
	err = h->in.messages ? messages_probe(h->watch.fd) : is_shut_for_writing(h->watch.fd) ? -EPIPE : 0;
	h->has_probed = h->in.messages && !err;
	if (err == -EPIPE || err == -ECONNRESET)
		note_failed_write(h, err);
}

void endpoint_ready(void *endpoint, uint32_t events)
{
	struct endpoint *h = endpoint;

	if (!endpoint_flows(h->state))
		return;
	endpoint_due(h);
	h->is_readable |= !!(events & (EPOLLIN | EPOLLHUP | EPOLLERR));
	if (events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) {
		h->is_full = false;
		h->reader_moved = true;
	}
	if (events & (EPOLLHUP | EPOLLERR))
		note_events(h, events);
	else if (events & EPOLLOUT && looks_for_shutdown(h))
		look_for_shutdown(h);
	h->may_have_urgent = events & EPOLLPRI;
	h->consumes &= !h->may_have_urgent;
}

bool endpoint_drained(const struct endpoint *h)
{
	int unread = 0;

	if (h->pipe)
		return flow_in_over(&h->in) || (!h->in.waits.len && pipe_drained(h->watch.fd));
	return !h->in.waits.len && ioctl(h->watch.fd, SIOCOUTQ, &unread) == 0 && !unread;
}
