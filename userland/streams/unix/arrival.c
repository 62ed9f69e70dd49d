// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/arrival.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/handover.h"
#include "userland/streams/unix/io/socket_pair.h"
#include "userland/streams/unix/io/unix_io.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/pipe/named_move.h"
#include "userland/streams/unix/requeue.h"

#define SAVED_STATE_MAX (4 * SAVED_STATE_PART_MAX)

/* ---- a new socket pair ---- */

/*
 * The peer program gets the endpoint's socket if it arrives here, so both ends are complete. Each has the data that its reader has not read.
 */
static int make_pair(const struct saved_state *p, int ends[2])
{
	const struct authored input = {&p->unread, &p->in.authors, p->in.read, p->in_author, p->in.messages},
			      output = {&p->out.kept, &p->out.authors, p->out.base, p->out_author,
					p->in.messages};
	const int type = p->datagrams ? SOCK_DGRAM : p->in.messages ? SOCK_SEQPACKET : SOCK_STREAM;
	const int err = socket_pair_make(type, (const struct party *[]){&p->own_party, &p->peer_party}, ends);

	if (err < 0)
		return err;
	if (p->resets && !p->datagrams)
		send(ends[0], "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (socket_write_forced(ends[1], input) && (p->datagrams || socket_write_forced(ends[0], output)))
		return 0;
	close(ends[0]);
	close(ends[1]);
	return -ENOBUFS;
}

/* ---- a new endpoint ---- */

static struct caller *caller_of(const struct saved_state *p)
{
	struct caller *c = p->caller.len ? must(calloc(1, sizeof(*c))) : nullptr;

	if (c && caller_read(p->caller.data, p->caller.len, c) < 0)
		free(take_ptr(c));
	return c;
}

struct endpoint *arrival_restore_endpoint(const char *app, int fd, struct saved_state *p)
{
	struct endpoint *h = endpoint_new(ENDPOINT_MADE, fd, p->id, p->side);

	endpoint_set_app(h, app);
	endpoint_set_peer(h, p->peer);
	memcpy(h->node, p->node, sizeof(h->node));
	h->epoch = p->epoch;
	h->peer_epoch = p->peer_epoch;
	h->is_called = p->is_called;
	h->resets = p->resets;
	h->address = must(strdup(p->address));
	h->pipe = p->pipe;
	h->in_author = p->in_author;
	h->out_author = p->out_author;
	h->pushed_ms = loop_now();
	h->in = p->in;
	h->out = p->out;
	p->in = (struct flow_in){0};
	p->out = (struct flow_out){0};
	return h;
}

/* The application's socket does not exist yet; dgrams_reach() connects later. */
static int make_sender(const char *app, struct saved_state *p)
{
	_free_ struct caller *sender = caller_of(p);
	const int fd = sender ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
	struct endpoint *h;

	if (fd < 0)
		return sender ? -ENOBUFS : -EPROTO;
	h = arrival_restore_endpoint(app, fd, p);
	endpoint_dgrams(h, take_ptr(sender));
	if (endpoint_is_shared(h))
		dgrams_arrive(h);
	return 0;
}

/* Only a peek marks an empty message as seen, so the endpoint buffers the queued output again. */
static void find_queued_output(struct endpoint *h)
{
	const bool has_ended = h->out.end;

	h->consumed = endpoint_can_peek(h) ? h->out.base : flow_out_have(&h->out);
	if (h->pipe || !endpoint_can_peek(h) || !h->out.kept.len) {
		endpoint_claim(h);
		return;
	}
	bytes_free(&h->out.kept);
	bytes_free(&h->out.authors);
	h->out.end = false;
	endpoint_claim(h);
	endpoint_collect(h);
	h->out.end = has_ended;
}

int arrival_make(const char *app, struct saved_state *p)
{
	struct endpoint *h;
	int ends[2], err;

	if (p->dgrams)
		return make_sender(app, p);
	err = p->pipe ? pipe_make(p, ends) : make_pair(p, ends);
	if (err < 0)
		return err;
	h = arrival_restore_endpoint(app, ends[1], p);
	h->caller = caller_of(p);
	find_queued_output(h);
	/* CRIU restores the shutdown state too, but misses changes made after it dumped the socket. */
	if (h->in.end_gone || (h->in.closed && !h->pipe))
		endpoint_shut(h, SHUT_WR);
	if (h->out.closed || (h->out.end && !h->pipe))
		endpoint_shut(h, SHUT_RD);
	endpoint_pipe_settle(h);
	return ends[0];
}

/* ---- rejoining the peer ---- */

/* All that the application has not read must be queued in the endpoint's socket or pipe. */
static bool has_unread_input(struct endpoint *h, const char *app, const struct saved_state *p)
{
	if (p->in.closed || h->out.closed)
		return !p->unread.len && !p->in.waits.len;
	if (!endpoint_can_peek(h))
		return !p->unread.len && !p->in.waits.len && flow_in_have(&p->in) >= flow_out_have(&h->out);
	if (h->out.urgent > p->in.read) /* only the relay still knows which byte is urgent */
		return false;
	if (p->in.read >= h->consumed && p->in.read >= h->out.base && !handover_is_placeholder(h, p->in.read))
		return p->in.read <= flow_out_have(&h->out) && endpoint_discard(h, p->in.read);
	return !h->pipe && requeue_unread(h, app, p);
}

/* Deliver what the application wrote on its last node. The endpoint remains valid in case the restore fails. */
static bool deliver_output(struct endpoint *h, const struct saved_state *p)
{
	const uint64_t came = h->in.base + h->in.waits.len, sent = flow_out_have(&p->out);

	if (h->in.closed || p->out.closed)
		return true;
	if (came < p->out.base || came > sent)
		return false;
	carrier_unbind(h); /* the same data may be on its way */
	bytes_add(&h->in.waits, p->out.kept.data + (came - p->out.base), (size_t)(sent - came));
	if (h->pipe)
		return endpoint_pipe_flush(h);
	bytes_free(&h->in.authors);
	bytes_add(&h->in.authors, p->out.authors.data, p->out.authors.len);
	h->in_author = p->out_author;
	h->in.urgent = p->out.urgent;
	/* A slow server accepts only a few datagrams (net.unix.max_dgram_qlen), whatever the buffer size. */
	if (h->datagrams)
		endpoint_push(h);
	else if (!endpoint_deliver_forced(h))
		flow_in_close(&h->in); /* space was sufficient, so the program must have closed its end */
	return !h->in.waits.len;
}

/* Prepare the endpoint of the application's peer to become the application's own end. */
static bool lend(struct endpoint *h, const char *app, const struct saved_state *p)
{
	offload_take_back(h);
	if (!endpoint_flows(h->state) || h->orphan || h->dgrams || h->was_reset || p->epoch < h->peer_epoch ||
	    !h->pipe != !p->pipe)
		return false;
	/* The restore would sleep in open() for as long as the pipe is locked. */
	if (h->pipe && (!endpoint_pipe_settle(h) || endpoint_pipe_is_shut(h) || pipe_is_locked(h->watch.fd)))
		return false;
	if (!has_unread_input(h, app, p) || !deliver_output(h, p))
		return false;
	if (endpoint_can_peek(h) && !p->in.closed)
		flow_out_acked(&h->out, p->in.read);
	carrier_unbind(h);
	endpoint_become(h, ENDPOINT_LENT);
	endpoint_set_peer(h, app);
	endpoint_release(h);
	if (!h->pipe)
		accept_descriptors(h->watch.fd, true); /* the restore repeats the application's own setting */
	if (p->out.end && !h->pipe && !h->in.end_gone) {
		endpoint_shut(h, SHUT_WR);
		h->in.end = h->in.end_gone = true;
	}
	return true;
}

static int socket_for(const char *app, struct saved_state *p)
{
	struct endpoint *peer = endpoint_find(p->id, !p->side);

	if (!peer || !lend(peer, app, p))
		return arrival_make(app, p);
	return fcntl(peer->watch.fd, F_DUPFD_CLOEXEC, 0);
}

/* Return the pipe from which all of the application's files for it are reopened. The first request decides which that is. */
static int pipe_for(const char *app, struct saved_state *p, pid_t pid)
{
	struct endpoint *made = endpoint_find(p->id, p->side), *peer = endpoint_find(p->id, !p->side);
	_close_ int own = -1;

	if (made && made->state == ENDPOINT_MADE)
		return endpoint_pipe_at(made, pid);
	own = peer ? endpoint_pipe_at(peer, pid) : -ENOENT;
	if (peer && (peer->state == ENDPOINT_LENT || (own >= 0 && lend(peer, app, p))))
		return take_fd(own);
	return arrival_make(app, p);
}

/* ---- the request ---- */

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

/* Every process of the application submits the senders. An old checkpoint has closed connections among them. */
static int give_sender(const char *app, struct saved_state *p)
{
	const struct endpoint *made = endpoint_find(p->id, p->side);

	return !p->dgrams || (made && made->state == ENDPOINT_MADE) ? 0 : make_sender(app, p);
}

int arrival_give(const struct streams_request *rq, int from, int file, int *sock)
{
	struct ucred who = {};
	struct saved_state p;
	int err;

	getsockopt(from, SOL_SOCKET, SO_PEERCRED, &who, &(socklen_t){sizeof(who)});
	if (*rq->app && named_move_has_saved(file))
		return (*sock = named_move_give(rq->app, who.pid, file)) < 0 ? *sock : 0;
	err = read_saved_state(file, &p);
	if (!err && (!*rq->app || (rq->inode && p.dgrams)))
		err = -EPROTO;
	if (!err && !rq->inode) {
		err = give_sender(rq->app, &p);
	} else if (!err) {
		*sock = p.pipe ? pipe_for(rq->app, &p, who.pid) : socket_for(rq->app, &p);
		err = *sock < 0 ? *sock : 0;
	}
	saved_state_free(&p);
	return err;
}
