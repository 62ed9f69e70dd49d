// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/requeue.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/holders.h"
#include "userland/streams/unix/io/unix_io.h"

constexpr int ATTEMPTS = 3;

/* Replace the buffered data before `have` with the application's copy, which begins earlier. */
static void prepend_unread(struct endpoint *h, const struct saved_state *p, uint64_t have)
{
	const uint64_t end = flow_out_have(&h->out);
	struct bytes data = {}, authors = {};
	struct user newest = p->in_author;

	bytes_add(&data, p->unread.data, p->unread.len);
	bytes_add(&data, p->in.waits.data, p->in.waits.len);
	bytes_add(&authors, p->in.authors.data, p->in.authors.len);
	for (size_t len; have < end; have += len) {
		len = (size_t)(end - have);
		authors_change(&authors, &newest, have,
			       authors_find(&h->out.authors, h->out_author, have, &len));
		bytes_add(&data, h->out.kept.data + (have - h->out.base), len);
	}
	bytes_free(&h->out.kept);
	bytes_free(&h->out.authors);
	h->out = (struct flow_out){
		.base = p->in.read, .kept = data, .authors = authors, .messages = h->out.messages};
	h->out_author = newest;
}

static size_t queued_length(const struct endpoint *h)
{
	struct bytes all = {};
	size_t len;
	int n = 0;

	if (!h->out.messages)
		return ioctl(h->watch.fd, FIONREAD, &n) < 0 ? SIZE_MAX : (size_t)n;
	len = messages_unread(h->watch.fd, &all) < 0 ? SIZE_MAX : all.len;
	bytes_free(&all);
	return len;
}

/*
 * Take the requeued data out again, and buffer what the program has written between it. The program may write as fast as this
 * reads, so later data stays queued. End of file has no sender.
 */
static void take_back(struct endpoint *h)
{
	_free_ char *buf = must(malloc(MESSAGE_MAX));

	for (size_t taken = 0, queued = queued_length(h); taken < queued;) {
		struct ucred who = {};
		const ssize_t n =
			receive_from(h->watch.fd, buf, MESSAGE_MAX, 0, nullptr, &(socklen_t){}, &who);

		if (n < 0 || !who.pid)
			break;
		taken += (size_t)n + (h->out.messages ? MESSAGE_HEAD : 0);
		if (who.pid == getpid())
			continue;
		authors_change(&h->out.authors, &h->out_author, flow_out_have(&h->out),
			       (struct user){who.uid, who.gid});
		(h->out.messages ? messages_add : bytes_add)(&h->out.kept, buf, (size_t)n);
	}
	h->consumed = flow_out_have(&h->out);
}

bool requeue_unread(struct endpoint *h, const char *app, const struct saved_state *p)
{
	const uint64_t have = p->in.base + p->in.waits.len;
	_close_ int own = holders_copy_peer(app, h->watch.fd);

	if (own < 0 || endpoint_collect(h) < 0 || h->out.end || have < h->out.base ||
	    have > flow_out_have(&h->out))
		return false;
	carrier_unbind(h);
	endpoint_discard(h, flow_out_have(&h->out));
	prepend_unread(h, p, have);
	for (int i = 0; i < ATTEMPTS; i++) {
		const struct authored all = {&h->out.kept, &h->out.authors, h->out.base, h->out_author,
					     h->out.messages};

		if (socket_write_forced(own, all) && queued_length(h) == h->out.kept.len) {
			h->consumed = h->out.base;
			h->must_consume = true;
			return true;
		}
		take_back(h);
	}
	return false;
}
