// SPDX-License-Identifier: GPL-2.0
/* Polls connected UNIX datagram sockets for a closed peer. */
#include "userland/streams/unix/dgram/unix_datagrams.h"

#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/lib/util/cpu_budget.h"
#include "userland/streams/unix/dgram/sender_name.h"
#include "userland/streams/unix/endpoint.h"

constexpr int64_t POLL_MS = 100;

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

const struct endpoint *unix_datagrams_held(const char *app, const struct streams_name *name)
{
	const struct app *a = app_find(app);
	const struct endpoint *h = a ? LIST_FIRST(&a->facing) : nullptr;

	while (h && !(h->datagrams && (h->state == ENDPOINT_FLOWS || h->state == ENDPOINT_LENT) &&
		      has_name(h->watch.fd, name)))
		h = LIST_NEXT(h, of_peer);
	return h;
}

/* Queued datagrams are relayed first. A sender that uses the server's name must reach the next socket with that name. */
void unix_datagrams_note_close(struct endpoint *h)
{
	if (h->dgrams)
		sender_name_release(h);
	else
		endpoint_ready(h, EPOLLHUP);
}

static void poll_closed_peers(void)
{
	struct endpoint *h;

	LIST_FOREACH(h, &endpoints, of_all)
		if (h->datagrams && endpoint_flows(h->state) && !h->out.end && (!h->dgrams || h->reaches) &&
		    (h->hung_up || unix_datagrams_over(h->watch.fd)))
			unix_datagrams_note_close(h);
}

int64_t unix_datagrams_turn(int64_t now_ms)
{
	static int64_t look_ms, earliest_ms;
	int64_t began;

	if (!endpoints_datagrams)
		return INT64_MAX;
	if (now_ms < look_ms)
		return look_ms;
	began = cpu_budget_begin();
	poll_closed_peers();
	earliest_ms = cpu_budget_charge(earliest_ms, now_ms, began);
	look_ms = MAX(now_ms + POLL_MS, earliest_ms);
	return look_ms;
}
