// SPDX-License-Identifier: GPL-2.0
#include "connections.h"

#include <stdio.h>

#include "native.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/system/loop/behind.h"

static constexpr unsigned int ASK_MS = 10000;

/* ---- answering ---- */

struct waiter {
	struct waiter *next;
	struct peer_call *call;
};

/* One scan serves all requests that arrive while it runs, because the same thread pool writes the Raft log. */
static struct {
	uv_work_t work;
	struct waiter *waiters;
	char node[NODE_NAME_MAX];
	json_t *list;
} scan;

static void scan_in_thread(uv_work_t *work)
{
	_low_priority_ struct low_priority behind = low_priority_begin();

	scan.list = native_connections_scan(scan.node);
}

static void on_scanned(uv_work_t *work, int status)
{
	json_auto_t *list = take_ptr(scan.list);

	while (scan.waiters) {
		_free_ struct waiter *w = scan.waiters;

		scan.waiters = w->next;
		peer_call_send_reply(w->call, ENCODE(native_list, .connections = list));
	}
}

static void peer_native(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct waiter *w = must(malloc(sizeof(*w)));
	struct netd *n = arg;

	*w = (struct waiter){scan.waiters, call};
	scan.waiters = w;
	if (w->next)
		return;
	snprintf(scan.node, sizeof(scan.node), "%s", member_own_node_name(n->member));
	uv_queue_work(n->loop, &scan.work, scan_in_thread, on_scanned);
}

int connections_start(struct netd *n)
{
	return peer_register_call_handler(n->peers, "native-connections", peer_native, n);
}

/* ---- asking ---- */

struct question {
	held_list_fn *done;
	void *arg;
	json_t *list;
	unsigned int pending;
};

static void question_unref(struct question *q)
{
	if (--q->pending)
		return;
	q->done(q->arg, q->list);
	free(q);
}

static void on_native(void *question, json_t *answers)
{
	struct question *q = question;
	const char *node;
	json_t *answer;

	json_object_foreach(answers, node, answer)
		json_array_extend(q->list, DECODE(native_list, answer).connections);
	question_unref(q);
}

static void on_relayed(void *question, json_t *list)
{
	struct question *q = question;

	json_array_extend(q->list, list);
	json_decref(list);
	question_unref(q);
}

void connections_list(struct netd *n, uint32_t node, held_list_fn *done, void *arg)
{
	json_auto_t *request = json_object();
	struct question *q;

	if (!n->datapath) {
		done(arg, nullptr);
		return;
	}
	q = must(malloc(sizeof(*q)));
	*q = (struct question){done, arg, json_array(), 2};
	datapath_ask(n->datapath, node, "native-connections", request, ASK_MS, on_native, q);
	relay_list_connections(n, node, on_relayed, q);
}
