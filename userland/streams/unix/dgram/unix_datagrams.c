// SPDX-License-Identifier: GPL-2.0
/* Polls connected UNIX datagram sockets for a closed peer. */
#include "userland/streams/unix/dgram/unix_datagrams.h"

#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/streams/unix/endpoint.h"

#define POLL_MS 1000

bool unix_datagrams_over(int fd)
{
	struct stat st;
	ino_t peer;

	return fstat(fd, &st) == 0 && unix_peer(st.st_ino, &peer) == 0 && !peer;
}

static bool has_name(int fd, const struct streams_name *name)
{
	const size_t begins = offsetof(struct sockaddr_un, sun_path);
	struct sockaddr_un at = {0};
	socklen_t len = sizeof(at);

	if (getsockname(fd, (struct sockaddr *)&at, &len) < 0 || len <= begins || len > sizeof(at))
		return false;
	len -= begins;
	if (*at.sun_path)
		len = (socklen_t)strnlen(at.sun_path, len);
	return len == name->len && memcmp(at.sun_path, name->text, len) == 0;
}

bool unix_datagrams_hold(const char *app, const struct streams_name *name)
{
	const struct app *a = app_find(app);
	const struct endpoint *h = a ? LIST_FIRST(&a->facing) : nullptr;

	while (h && !(h->datagrams && (h->state == ENDPOINT_FLOWS || h->state == ENDPOINT_LENT) &&
		      has_name(h->watch.fd, name)))
		h = LIST_NEXT(h, of_peer);
	return h;
}

/* Simulate a hangup for closed peers. Queued datagrams are relayed first. */
static void poll_closed_peers(void)
{
	struct endpoint *h;

	LIST_FOREACH(h, &endpoints, of_all)
		if (h->datagrams && endpoint_flows(h->state) && !h->out.end && (!h->dgrams || h->reaches) &&
		    (h->hung_up || unix_datagrams_over(h->watch.fd)))
			endpoint_ready(h, EPOLLHUP);
}

int64_t unix_datagrams_turn(int64_t now_ms)
{
	static int64_t look_ms;

	if (!endpoints_datagrams)
		return INT64_MAX;
	if (now_ms < look_ms)
		return look_ms;
	poll_closed_peers();
	look_ms = now_ms + POLL_MS;
	return look_ms;
}
