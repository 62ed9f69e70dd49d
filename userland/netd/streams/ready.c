// SPDX-License-Identifier: GPL-2.0
/* Waits until ssi-streams answers; see ready.h. */
#include "ready.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/streams/streams.h"

/* The interval grows, because netd has a real-time priority and would slow down the start on a single CPU. */
#define POLLS_PER_STEP 16

struct wait {
	struct netd *netd;
	struct peer_call *call;
	uint64_t until_ms;
	unsigned int polls;
	bool saw_loading;
	int fd; /* the connection with the pending request, or negative */
	struct streams_reply reply;
};

static bool has_answered(struct wait *w)
{
	ssize_t n;

	if (w->fd < 0)
		w->fd = streams_notify(w->netd);
	if (w->fd < 0)
		return false;
	n = recv(w->fd, &w->reply, sizeof(w->reply), MSG_DONTWAIT);
	if (n > 0 || (n < 0 && errno == EAGAIN))
		return n > 0;
	close_fd(&w->fd);
	w->fd = -1;
	return false;
}

/* The source keeps asking while the answer has "loading". */
static json_t *refuse(const struct wait *w)
{
	json_t *answer = answer_error("see `journalctl -u netd`", "ssi-streams does not answer");

	json_object_set_new(answer, "loading", json_boolean(w->saw_loading));
	return answer;
}

static void poll_streams(void *arg)
{
	struct wait *w = arg;
	bool ready = w->netd->member && has_answered(w);

	if (!ready && uv_now(w->netd->loop) < w->until_ms) {
		w->saw_loading = w->saw_loading || streams_is_loading();
		deferred_call_schedule(w->netd->loop, 1 + w->polls++ / POLLS_PER_STEP, poll_streams, w);
		return;
	}
	peer_call_send_reply(w->call, ready ? ENCODE(streams_ready, .pending = w->reply.recreates_pending,
						     .fast_relayed = true)
					    : refuse(w));
	close_fd(&w->fd);
	free(w);
}

static void peer_ready(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	struct wait *w = n->member ? must(malloc(sizeof(*w))) : nullptr;

	if (!w) {
		peer_call_send_reply(call,
				     answer_error("check the installation with `netctl check` on that node",
						  "cannot start ssi-streams"));
		return;
	}
	*w = (struct wait){.netd = n, .call = call, .until_ms = uv_now(n->loop) + READY_MS / 2, .fd = -1};
	streams_wake(n);
	deferred_call_schedule(n->loop, 0, poll_streams, w);
}

int relay_register_daemon_start_handler(struct netd *n)
{
	return peer_register_call_handler(n->peers, READY_REQUEST, peer_ready, n);
}
