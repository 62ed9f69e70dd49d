// SPDX-License-Identifier: GPL-2.0
/* Sends localhost port queries to netd and dispatches the answers. */
#include "userland/streams/loopback/link/port_ask.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/relay/away_ports.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/ask.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/loopback/tcp/tcp_call.h"
#include "userland/streams/requests.h"

#define TIMEOUT_MS 1000

/* The query is freed first, because the released packets may need the same query again. */
static void finish_query(struct ask *a, bool found)
{
	const struct ask done = *a;
	struct port_answer answer = {
		done.is.node, {.port = htons(done.is.port)}, found ? done.node : nullptr};

	memcpy(answer.at.addr, done.is.address, sizeof(answer.at.addr));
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

	snprintf(is.node, sizeof(is.node), "%s", home);
	snprintf(is.app, sizeof(is.app), "%s", app);
	memcpy(is.address, at->addr, sizeof(is.address));
	ask_begin(&is, on_netd_reply);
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
