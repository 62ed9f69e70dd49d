// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/dgram/shared_names.h"

#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "ckpt/sockets/unix/bind_aside.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/io/unix_io.h"

constexpr int ROUND = 64; /* datagrams per event, for fairness */

struct shared_name {
	LIST_ENTRY(shared_name) entry;
	struct streams_name name;
	struct watch watch; /* owns the socket */
};

static LIST_HEAD(, shared_name) shared_names = LIST_HEAD_INITIALIZER(shared_names);

static struct shared_name *find(const struct streams_name *name)
{
	struct shared_name *s = LIST_FIRST(&shared_names);

	while (s && memcmp(&s->name, name, sizeof(*name)))
		s = LIST_NEXT(s, entry);
	return s;
}

static bool uses(const struct endpoint *h, const struct shared_name *s)
{
	return h->reaches && !memcmp(&h->dgrams->from.name, &s->name, sizeof(s->name));
}

/* Return the endpoint whose server has this address, or NULL. */
static struct endpoint *find_endpoint(const struct shared_name *s, const struct sockaddr_un *source,
				      socklen_t len)
{
	struct endpoint *h;

	LIST_FOREACH(h, &endpoints, of_all) {
		struct sockaddr_un peer;
		socklen_t peer_len = sizeof(peer);

		if (uses(h, s) && !h->out.end && !h->out.closed &&
		    getpeername(h->watch.fd, (struct sockaddr *)&peer, &peer_len) == 0 && peer_len == len &&
		    !memcmp(&peer, source, MIN(len, sizeof(peer))))
			return h;
	}
	return nullptr;
}

enum progress { PASSED, EMPTY, FULL };

static enum progress pass_reply(const struct shared_name *s, bool is_forced)
{
	struct sockaddr_un source;
	socklen_t len = sizeof(source);
	struct endpoint *h;

	if (recvfrom(s->watch.fd, nullptr, 0, MSG_PEEK, (struct sockaddr *)&source, &len) < 0)
		return EMPTY;
	h = find_endpoint(s, &source, len);
	if (h && !is_forced && (!endpoint_flows(h->state) || h->is_paused || !flow_out_room(&h->out)))
		return FULL;
	if (h) {
		message_take(s->watch.fd, &h->out.kept, 0, &(struct user){});
		endpoint_due(h);
	} else {
		recv(s->watch.fd, nullptr, 0, 0);
	}
	return PASSED;
}

static void ready(void *of, uint32_t events)
{
	struct shared_name *s = of;
	enum progress is = PASSED;

	for (int i = 0; i < ROUND && is == PASSED; i++)
		is = pass_reply(s, false);
	if (is == FULL)
		loop_unwatch(&s->watch);
}

static void collect(const struct shared_name *s)
{
	for (int i = 0; i < ENDPOINTS_MAX && pass_reply(s, true) == PASSED; i++)
		;
}

bool shared_name_exists(const struct streams_name *name)
{
	return find(name);
}

bool shared_name_open(const struct streams_name *name)
{
	_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct shared_name *s;

	accept_descriptors(fd, false);
	if (unix_bind_name(fd, name) < 0)
		return false;
	s = must(malloc(sizeof(*s)));
	*s = (struct shared_name){.name = *name, .watch = {.fd = take_fd(fd), .ready = ready, .of = s}};
	LIST_INSERT_HEAD(&shared_names, s, entry);
	loop_watch(&s->watch, EPOLLIN);
	return true;
}

void shared_name_close(const struct streams_name *name)
{
	_free_ struct shared_name *s = find(name);

	if (!s)
		return;
	collect(s);
	LIST_REMOVE(s, entry);
	loop_unwatch(&s->watch);
	close(s->watch.fd);
}

void shared_name_leave(const struct endpoint *h)
{
	const struct shared_name *s = find(&h->dgrams->from.name);
	const struct endpoint *other = s ? LIST_FIRST(&endpoints) : nullptr;

	while (other && (other == h || !uses(other, s)))
		other = LIST_NEXT(other, of_all);
	if (!other)
		shared_name_close(&h->dgrams->from.name);
}

void shared_names_collect(void)
{
	const struct shared_name *s;

	LIST_FOREACH(s, &shared_names, entry)
		collect(s);
}

bool shared_names_resume(void)
{
	struct shared_name *s;
	bool any = false;

	LIST_FOREACH(s, &shared_names, entry) {
		any |= !s->watch.on;
		loop_watch(&s->watch, EPOLLIN);
	}
	return any;
}
