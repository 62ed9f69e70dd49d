// SPDX-License-Identifier: GPL-2.0
/* Sends localhost port queries to netd and dispatches the answers. */
#include "userland/streams/loopback/link/port_ask.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/relay/away_ports.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/ask.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/loopback/link/tunnel.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/loopback/tcp/tcp_call.h"
#include "userland/streams/requests.h"

#define TIMEOUT_MS 1000

/* ---- answers that netd permits to reuse; see userland/netd/streams/route_lease.h ---- */

static struct lease {
	char home[STREAMS_NODE_MAX], node[STREAMS_NODE_MAX];
	struct loopback_end at;
	int64_t until_ms; /* 0 if the entry is unused */
	struct watch revocation;
	struct loopback_socket key;
	uint32_t interface; /* the tunnel with which the tc program has the lease under `key`, or 0 */
} leases[LOOPBACK_LEASES];

static struct lease *find_lease(const char *home, const struct loopback_end *at)
{
	for (struct lease *l = leases; l < leases + ARRAY_SIZE(leases); l++)
		if (l->until_ms && !memcmp(&l->at, at, sizeof(*at)) && !strcmp(l->home, home))
			return l;
	return nullptr;
}

static struct lease *oldest_lease(void)
{
	struct lease *oldest = leases;

	for (struct lease *l = leases; l < leases + ARRAY_SIZE(leases); l++)
		oldest = l->until_ms < oldest->until_ms ? l : oldest;
	return oldest;
}

static void end_lease(struct lease *l)
{
	if (!l->until_ms)
		return;
	if (l->interface)
		loopback_lease(&l->key, nullptr);
	loop_unwatch(&l->revocation);
	close(l->revocation.fd);
	l->until_ms = 0;
}

/* A netd that was killed has not stored a new generation. */
static void on_revoked(void *lease, uint32_t events)
{
	end_lease(lease);
}

static bool is_valid(const struct lease *l)
{
	return loop_now() < l->until_ms && poll(&(struct pollfd){l->revocation.fd, POLLIN}, 1, 0) == 0;
}

/* netd stores the next generation after it has revoked the lease, so the generation is read first. */
static void share_with_kernel(struct lease *l, uint32_t interface)
{
	const struct loopback_lease lease = {(uint64_t)l->until_ms * 1000000, loopback_generation(),
					     interface};

	if (!is_valid(l) || loop_watch(&l->revocation, EPOLLIN) < 0)
		return;
	l->key = (struct loopback_socket){l->at, (uint16_t)away_app_number(l->home)};
	l->interface = interface;
	loopback_lease(&l->key, &lease);
}

static void keep_lease(struct ask *a, const struct port_answer *answer)
{
	const int fd = a->lease_ms > 0 ? jsonline_take_fd(&a->line) : -1;
	struct lease *l;

	if (fd < 0)
		return;
	l = find_lease(answer->home, &answer->at) ?: oldest_lease();
	end_lease(l);
	*l = (struct lease){.at = answer->at,
			    .until_ms = loop_now() + a->lease_ms,
			    .revocation = {.fd = fd, .ready = on_revoked, .of = l}};
	memcpy(l->home, a->is.node, sizeof(l->home));
	memcpy(l->node, a->node, sizeof(l->node));
}

/* The event loop could report a revocation after the SYN of a client that has already seen the change. */
const char *port_known_node(const char *home, const struct loopback_end *at)
{
	struct lease *l = find_lease(home, at);
	uint32_t interface;

	if (!l)
		return nullptr;
	if (!is_valid(l)) {
		end_lease(l);
		return nullptr;
	}
	interface = tunnel_to(l->node).interface;
	if (interface && interface != l->interface)
		share_with_kernel(l, interface);
	return l->node;
}

/* ---- queries ---- */

/* The query is freed first, because the released packets may need the same query again. */
static void finish_query(struct ask *a, bool found)
{
	const struct ask done = *a;
	struct port_answer answer = {
		done.is.node, {.port = htons(done.is.port)}, found ? done.node : nullptr};

	memcpy(answer.at.addr, done.is.address, sizeof(answer.at.addr));
	if (found)
		keep_lease(a, &answer);
	ask_free(a);
	if (done.is.datagrams)
		datagrams_found(&answer);
	else
		tcp_call_found(&answer);
}

static void on_netd_reply(void *of, uint32_t events)
{
	struct ask *a = of;
	enum ask_answer is;
	int fd;

	is = ask_ready(a, loop_now(), &fd);
	if (is != ASK_WAITS)
		finish_query(a, is == ASK_GOT);
}

void port_ask(const char *home, const char *app, const struct loopback_end *at, bool datagrams)
{
	struct ask_for is = {.kind = ASK_PORT, .port = ntohs(at->port), .datagrams = datagrams};
	struct ask *a;

	snprintf(is.node, sizeof(is.node), "%s", home);
	snprintf(is.app, sizeof(is.app), "%s", app);
	memcpy(is.address, at->addr, sizeof(is.address));
	a = ask_begin(&is, on_netd_reply);
	if (a && !datagrams)
		a->file = loopback_generation_map();
}

/* Could another node serve this port? Only this node's own localhost is known without netd. */
static bool may_be_remote(const struct ask_for *is)
{
	size_t at = is->datagrams ? offsetof(struct away_ports, udp) : offsetof(struct away_ports, tcp);
	_close_ int file = open(AWAY_PORTS_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	uint8_t bits;

	if (strcmp(is->node, requests_node))
		return true;
	return file >= 0 && pread(file, &bits, 1, (off_t)(at + is->port / 8)) == 1 &&
	       bits & 1 << is->port % 8;
}

int64_t port_ask_turn(int64_t now_ms)
{
	int64_t until = INT64_MAX;

	for (struct ask *a = asks, *next; a; a = next) {
		next = a->next;
		if (a->is.kind != ASK_PORT)
			continue;
		if (a->silent_ms + TIMEOUT_MS <= now_ms && may_be_remote(&a->is))
			a->silent_ms = now_ms;
		if (a->silent_ms + TIMEOUT_MS <= now_ms)
			finish_query(a, false);
		else if (a->silent_ms + TIMEOUT_MS < until)
			until = a->silent_ms + TIMEOUT_MS;
	}
	return until;
}
