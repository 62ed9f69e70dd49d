// SPDX-License-Identifier: GPL-2.0
/* Forwards a control command to another node and relays the reply. */
#include "ask.h"

#include <stdio.h>
#include <stdlib.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

struct ask {
	struct ctl_request *request;
	char node[NODE_NAME_MAX]; /* copied because netd may shut down before the reply arrives */
};

static void on_node_reply(void *arg, int status, json_t *answer)
{
	const struct error_reply error = DECODE(error_reply, answer);
	struct ask *a = arg;

	if (status < 0)
		ctl_reply_table_write_error(a->request, status, a->node);
	else if (error.text)
		ctl_fail(a->request, error_cause(answer),
			 error.remedy && *error.remedy ? error.remedy
						       : "see `journalctl -u netd` on that node",
			 "%s", error.text);
	else
		ctl_reply_ok(a->request, json_pack("[O]", answer));
	free(a);
}

void ask_node(struct netd *n, struct ctl_request *r, uint32_t node, const char *op, json_t *request,
	      unsigned int ms)
{
	struct ask *a = must(malloc(sizeof(*a)));

	a->request = r;
	snprintf(a->node, sizeof(a->node), "%s", member_node_name(n->member, node));
	peer_call(n->peers, node, op, request, ms, on_node_reply, a);
	json_decref(request);
}
