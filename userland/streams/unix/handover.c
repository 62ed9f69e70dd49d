// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/handover.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/dgram/shared_names.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/holders.h"
#include "userland/streams/unix/io/socket_pair.h"
#include "userland/streams/unix/io/unix_io.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/pipe/named_move.h"
#include "userland/streams/unix/listen/proxy_listener.h"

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

/* ---- the application's end ---- */

static struct user owner_of(int fd)
{
	struct stat st = {};

	fstat(fd, &st);
	return (struct user){st.st_uid, st.st_gid};
}

/* The kernel tells only the peer what it has recorded for this end, so the socket's owner must serve. */
static void guess_own_party(int sock, struct saved_state *p)
{
	struct party *own = &p->own_party;

	own->user = owner_of(sock);
	own->name = socket_name(sock, getsockname);
	if (memcmp(&own->user, &p->peer_party.user, sizeof(own->user)) == 0)
		bytes_add(&own->groups, p->peer_party.groups.data, p->peer_party.groups.len);
}

/*
 * Copy the unread data without consuming it. `author` is as for receive(). Return 0, or -errno if that fails or the data includes descriptors.
 */
static int copy_unread(int sock, struct bytes *out, struct user *author)
{
	_free_ char *buf = nullptr;
	int waits = 0;
	ssize_t n;

	if (socket_has_messages(sock))
		return messages_unread(sock, out);
	if (ioctl(sock, FIONREAD, &waits) < 0)
		return -errno;
	if (waits <= 0)
		return 0;
	buf = must(malloc((size_t)waits));
	n = receive(sock, buf, (size_t)waits, MSG_PEEK, nullptr, author);
	if (n < 0)
		return (int)n;
	bytes_add(out, buf, (size_t)n);
	return n == waits ? 0 : -EIO;
}

static int read_end(int end, struct saved_state *p)
{
	if (p->pipe) {
		pipe_describe(end, p);
		return p->pipe == PIPE_READ ? pipe_unread(end, &p->unread) : 0;
	}
	p->peer_party = socket_peer_party(end);
	p->in.messages = p->out.messages = socket_has_messages(end);
	p->datagrams = socket_has_datagrams(end);
	return copy_unread(end, &p->unread, nullptr);
}

/* ---- splitting a native connection ---- */

bool handover_is_placeholder(const struct endpoint *h, uint64_t at)
{
	return h->out.messages && h->side && at < SPLIT_SEQUENCE && flow_out_have(&h->out) >= SPLIT_SEQUENCE;
}

/*
 * `first` is NULL unless the peer is frozen too and has split the connection already. The application then saves that
 * endpoint, so that the two find each other wherever they go.
 */
static struct saved_state state_after_split(enum pipe_way way, const struct endpoint *first)
{
	struct saved_state p = {.id = first ? first->id : endpoint_new_id(),
				.epoch = first ? first->epoch + 1 : 1,
				.peer_epoch = first ? first->peer_epoch - 1 : 0,
				.side = !first || first->side,
				.pipe = way,
				.in.base = first ? first->in.base : SPLIT_SEQUENCE,
				.out.base = first ? first->out.base : SPLIT_SEQUENCE};

	memcpy(p.node, requests_node, sizeof(p.node));
	if (first)
		memcpy(p.peer, first->peer->name, sizeof(p.peer));
	return p;
}

/* The application's own socket or pipe becomes the endpoint of its peer, in case that program stays. */
static struct endpoint *keep_original(const char *app, int fd, const struct saved_state *p,
				      struct endpoint *first)
{
	struct endpoint *h = endpoint_new(ENDPOINT_TAKEN, fd, p->id, !p->side);

	endpoint_set_app(h, p->peer);
	endpoint_set_peer(h, app);
	h->epoch = p->peer_epoch;
	h->peer_epoch = p->epoch;
	h->is_original = true;
	h->address = must(strdup(p->address));
	h->in.read = p->out.base;
	h->in.base = flow_out_have(&p->out);
	h->out.base = h->consumed = p->in.base - p->unread.len;
	bytes_add(&h->out.kept, p->unread.data, p->unread.len);
	h->in_author = p->out_author;
	h->out_author = p->in_author;
	if (first) {
		endpoint_set_app(first, app);
		first->is_saved = h->is_saved = true;
	}
	return h;
}

static bool has_peek_offset(int sock)
{
	int offset = -1;

	return getsockopt(sock, SOL_SOCKET, SO_PEEK_OFF, &offset, &(socklen_t){sizeof(offset)}) == 0 &&
	       offset >= 0;
}

/*
 * What the program that stays has not read must be queued on the application's node, in case that program follows or closes
 * its socket. A peek at a message socket would disturb its running owner, so a placeholder represents that data.
 */
static void copy_unread_output(const char *app, int sock, struct saved_state *p)
{
	_close_ int other = -1;
	int queued = 0;

	if (p->datagrams || ioctl(sock, SIOCOUTQ, &queued) < 0 || !queued)
		return;
	if (p->in.messages)
		messages_add(&p->out.kept, "", 1);
	else if ((other = holders_copy_peer(app, sock)) < 0 || has_peek_offset(other) ||
		 copy_unread(other, &p->out.kept, &p->out_author) < 0)
		bytes_free(&p->out.kept);
	p->out.base -= p->out.kept.len;
}

/* A peek returns an empty message only once, so the endpoint could not find its position among them. */
static bool has_empty_message(const struct bytes *b)
{
	size_t at = 0, len;

	while (at < b->len && (len = messages_first(b->data + at, b->len - at)) > MESSAGE_HEAD)
		at += len;
	return at < b->len;
}

/* Both programs are frozen, so all output can be copied. The first endpoint must know what that has peeked at. */
static int copy_output_again(struct endpoint *first, struct saved_state *p)
{
	const int err = copy_unread(first->watch.fd, &p->out.kept, &p->out_author);

	if (err < 0 || p->out.kept.len < first->out.kept.len)
		return err ?: -EIO;
	bytes_free(&first->out.kept);
	bytes_add(&first->out.kept, p->out.kept.data, p->out.kept.len);
	first->must_consume |= p->in.messages && has_empty_message(&p->out.kept);
	return 0;
}

/* Otherwise the hangup after two earlier half-closes would count as a close. */
static void note_half_closes(int sock, struct saved_state *p)
{
	struct pollfd events = {sock, POLLRDHUP};

	if (p->datagrams || poll(&events, 1, 0) < 0)
		return;
	p->in.end = p->in.end_gone = events.revents & POLLRDHUP;
	p->out.end = events.revents & POLLHUP || (!p->in.messages && is_shut_for_writing(sock));
}

static int split_socket(const char *app, int sock, int file, struct endpoint *first)
{
	struct saved_state p = state_after_split(PIPE_NOT, first);
	_free_ char *address = nullptr;
	struct endpoint *h;
	int err, own;

	p.in.messages = socket_has_messages(sock);
	p.datagrams = socket_has_datagrams(sock);
	note_half_closes(sock, &p); /* first, so that all data before the end of file is copied */
	err = read_end(sock, &p);
	guess_own_party(sock, &p);
	address = name_as_text(p.peer_party.name.len ? &p.peer_party.name : &p.own_party.name);
	snprintf(p.address, sizeof(p.address), "%s", address);
	p.in_author = p.peer_party.user;
	p.out_author = p.own_party.user;
	if (first) {
		err = err ?: copy_output_again(first, &p);
	} else {
		p.in.base += p.unread.len;
		copy_unread_output(app, sock, &p);
	}
	err = err ?: write_saved_state(file, &p);
	own = err ? -1 : fcntl(sock, F_DUPFD_CLOEXEC, 0);
	if (own >= 0) {
		h = keep_original(app, own, &p, first);
		h->out.end = p.in.end;
		h->in.end = h->in.end_gone = p.out.end;
		h->must_consume = p.datagrams || (p.in.messages && has_empty_message(&p.unread));
	}
	saved_state_free(&p);
	return err ?: own < 0 ? -EMFILE : 0;
}

static size_t count_endpoints(uint32_t inode)
{
	size_t n = 0;

	for (const struct endpoint *h = nullptr; (h = endpoint_next_with_inode(inode, h));)
		n += !!h->pipe;
	return n;
}

/* Unread data stays in the pipe and is relayed as if it had been written later. */
static int split_pipe(const struct streams_request *rq, pid_t worker, int end, int file,
		      struct endpoint *first)
{
	const bool both = rq->op != STREAMS_TAKE;
	const enum pipe_way way = !both				? pipe_way(end)
				  : rq->op == STREAMS_TAKE_READ ? PIPE_READ
								: PIPE_WRITTEN;
	_free_ char *name = pipe_name(end);
	struct saved_state p = state_after_split(way, first);
	int own = pipe_reopen(end, way, both), err = own < 0 ? own : 0;
	struct endpoint *h;

	p.in.messages = p.out.messages = way == PIPE_WRITTEN && !first &&
					 (name || count_endpoints(rq->inode) ||
					  holders_of_pipe(rq->app, worker, rq->inode) & HOLDERS_WRITE);
	p.in.closed = way == PIPE_WRITTEN;
	p.out.closed = way == PIPE_READ;
	pipe_describe(end, &p);
	snprintf(p.address, sizeof(p.address), "%s", name ?: "");
	if (way == PIPE_WRITTEN && !p.out.messages)
		err = err ?: pipe_unread(end, &p.out.kept);
	else if (first)
		err = err ?: pipe_unread(end, &p.unread);
	p.out.base -= first ? 0 : p.out.kept.len;
	err = err ?: write_saved_state(file, &p);
	if (!err) {
		h = keep_original(rq->app, own, &p, first);
		h->pipe = way == PIPE_READ ? PIPE_WRITTEN : PIPE_READ;
		h->name = take_ptr(name);
		h->in.messages = h->out.messages = p.in.messages;
		h->in.closed = p.out.closed;
		h->out.closed = p.in.closed;
	} else if (own >= 0) {
		pipe_job_close(own, nullptr, nullptr);
	}
	saved_state_free(&p);
	return err;
}

/* ---- saving an endpoint that migrates with its program ---- */

/* The saved state borrows the endpoint's buffers. */
static void describe(const struct endpoint *h, struct saved_state *p)
{
	const struct caller *caller = h->dgrams ?: h->caller;
	char text[CALLER_MAX];

	p->id = h->id;
	p->side = h->side;
	p->epoch = h->epoch + 1;
	p->peer_epoch = h->peer_epoch;
	p->is_called = h->is_called;
	memcpy(p->node, h->node, sizeof(p->node));
	snprintf(p->peer, sizeof(p->peer), "%s", h->peer ? h->peer->name : "");
	snprintf(p->address, sizeof(p->address), "%s", h->address ?: "");
	if (!h->pipe)
		p->own_party = socket_peer_party(h->watch.fd);
	p->in_author = h->in_author;
	p->out_author = h->out_author;
	p->in = h->in;
	p->out = h->out;
	p->dgrams = h->dgrams;
	p->resets = h->resets && h->out.closed;
	if (caller)
		bytes_add(&p->caller, text, caller_write(text, caller));
}

int handover_save(struct endpoint *h, const char *app, int end, int file)
{
	struct saved_state p = {.pipe = h->pipe};
	int err;

	endpoint_become(h, ENDPOINT_STILL);
	endpoint_set_app(h, app);
	err = !endpoint_pipe_settle(h) ? -EBUSY : end < 0 ? 0 : read_end(end, &p);
	err = err ?: endpoint_collect(h);
	describe(h, &p);
	err = err ?: write_saved_state(file, &p);
	p.in = (struct flow_in){};
	p.out = (struct flow_out){};
	saved_state_free(&p);
	return err;
}

/* Save the peer of an endpoint of dgrams_expect(), so that the sender's name exists before the application resumes. */
static int save_sender(struct endpoint *h, int file)
{
	struct saved_state p = {.id = h->id,
				.side = true,
				.epoch = 1,
				.dgrams = true,
				.in = h->in,
				.out = h->out,
				.in_author = {h->dgrams->from.uid, h->dgrams->from.gid}};
	char text[CALLER_MAX];
	int err;

	memcpy(p.node, requests_node, sizeof(p.node));
	snprintf(p.address, sizeof(p.address), "%s", h->address);
	bytes_add(&p.caller, text, caller_write(text, h->dgrams));
	err = write_saved_state(file, &p);
	bytes_free(&p.caller);
	free(take_ptr(h->caller));
	return err;
}

/* CRIU has no descriptor for the senders of unconnected datagrams. */
static int save_next_sender(const char *name, int file)
{
	struct endpoint *h;
	struct app *app;

	listeners_expect_senders(name);
	proxy_listeners_accept(name);
	shared_names_collect();
	app = app_get(name);
	LIST_FOREACH(h, &app->facing, of_peer)
		if (h->state == ENDPOINT_TAKEN && h->caller)
			return save_sender(h, file);
	LIST_FOREACH(h, &app->owned, of_app)
		if (h->dgrams && h->side && endpoint_flows(h->state))
			return handover_save(h, name, -1, file);
	h = dgrams_next_to_migrate(name);
	return h ? handover_save(h, name, -1, file) : -ENOENT;
}

/* ---- choosing between the two ---- */

static bool can_be_saved(const struct endpoint *h)
{
	return endpoint_flows(h->state) || h->state == ENDPOINT_STILL ||
	       (h->state == ENDPOINT_TAKEN && !h->is_saved && !h->dgrams);
}

/* A datagram socket with a name must stay where its senders find it. */
static struct endpoint *endpoint_of_socket(int sock)
{
	struct endpoint *h = nullptr;
	struct stat st;
	ino_t peer;

	if (fstat(sock, &st) < 0 || unix_peer(st.st_ino, &peer) < 0 || !peer)
		return nullptr;
	while ((h = endpoint_next_with_inode((uint32_t)peer, h)) && (h->pipe || !can_be_saved(h)))
		;
	return h && h->datagrams && h->is_original && !h->dgrams &&
			       (socket_name(sock, getsockname).len || socket_name(sock, getpeername).len)
		       ? nullptr
		       : h;
}

bool handover_is_paired(int sock)
{
	const struct endpoint *h = endpoint_of_socket(sock);

	return h && h->datagrams && !h->dgrams;
}

/* A pipe stays where it is while it has further holders. */
static struct endpoint *endpoint_of_pipe(const struct streams_request *rq, pid_t worker, int end)
{
	struct endpoint *h = nullptr;
	struct stat own, st;
	unsigned int others;

	while ((h = endpoint_next_with_inode(rq->inode, h)) &&
	       !(h->pipe && !h->named && can_be_saved(h) && fstat(h->watch.fd, &own) == 0 &&
		 fstat(end, &st) == 0 && own.st_dev == st.st_dev))
		;
	if (!h || (h->app && strcmp(h->app->name, rq->app) == 0 && h->state != ENDPOINT_TAKEN))
		return h;
	if (rq->op != STREAMS_TAKE || (h->app && strcmp(h->app->name, rq->app)) || h->pipe != pipe_way(end) ||
	    h->in.messages || count_endpoints(rq->inode) != 1)
		return nullptr;
	others = holders_of_pipe(rq->app, worker, rq->inode);
	if (h->state == ENDPOINT_TAKEN) /* the frozen peer still has its end */
		others &= h->pipe == PIPE_READ ? HOLDERS_READ : HOLDERS_WRITE;
	return others ? nullptr : h;
}

int handover_take(const struct streams_request *rq, int from, const int fds[2])
{
	struct ucred worker = {};
	struct endpoint *h;
	bool is_pipe;
	int err;

	if (fds[0] < 0 || (fds[1] < 0 && rq->inode) || !*rq->app || endpoints_n >= ENDPOINTS_MAX)
		return -EINVAL;
	if (!rq->inode)
		return save_next_sender(rq->app, fds[0]);
	proxy_listeners_accept(rq->app);
	getsockopt(from, SOL_SOCKET, SO_PEERCRED, &worker, &(socklen_t){sizeof(worker)});
	is_pipe = pipe_is(fds[0]);
	if (is_pipe && (err = named_move_take(rq, fds[0], fds[1])) != -ENOTSUP)
		return err;
	h = is_pipe ? endpoint_of_pipe(rq, worker.pid, fds[0]) : endpoint_of_socket(fds[0]);
	if (h && h->dgrams &&
	    h->side) /* the application has connected its socket to a sender's proxy socket */
		return -EOPNOTSUPP;
	if (h && h->dgrams)
		h = nullptr;
	if (h && h->state != ENDPOINT_TAKEN)
		return handover_save(h, rq->app, fds[0], fds[1]);
	return is_pipe ? split_pipe(rq, worker.pid, fds[0], fds[1], h)
		       : split_socket(rq->app, fds[0], fds[1], h);
}

int handover_pipes(const struct streams_request *rq, int file)
{
	const struct app *app = app_find(rq->app);

	if (file < 0)
		return -EINVAL;
	for (const struct endpoint *h = app ? LIST_FIRST(&app->owned) : nullptr; h; h = LIST_NEXT(h, of_app))
		if (h->pipe && write(file, &h->inode, sizeof(h->inode)) < 0)
			return -errno;
	return 0;
}
