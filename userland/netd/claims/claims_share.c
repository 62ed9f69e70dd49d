// SPDX-License-Identifier: GPL-2.0
/* Asks all nodes whether their tables of load-balanced ports are current. */
#include "claims_int.h"

#include <stdlib.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/ports/datapath_groups.h"

#define ASK_MS 2000

struct share_ask {
	claims_share_fn *done;
	void *arg;
};

static void on_replies(void *arg, json_t *answers)
{
	struct share_ask *ask = arg;
	const char *node, *without = nullptr;
	json_t *answer;

	json_object_foreach(answers, node, answer) if (!DECODE(port_shares_reply, answer).synced)
		without = node;
	ask->done(ask->arg, without);
	free(ask);
}

void claims_query_nodes_bpf_in_sync(struct port_claims_subsystem *c, claims_share_fn *done, void *arg)
{
	struct share_ask *ask = must(malloc(sizeof(*ask)));
	json_t *request = json_object();

	*ask = (struct share_ask){done, arg};
	datapath_ask(c->netd->datapath, 0, "port-shares", request, ASK_MS, on_replies, ask);
	json_decref(request);
}

static void on_ask(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct port_claims_subsystem *c = arg;

	peer_call_send_reply(call, ENCODE(port_shares_reply,
					  .synced = datapath_lb_groups_are_synced_to_bpf(c->netd->datapath)));
}

int claims_register_bpf_in_sync_query_handler(struct port_claims_subsystem *c)
{
	return peer_register_call_handler(c->netd->peers, "port-shares", on_ask, c);
}
