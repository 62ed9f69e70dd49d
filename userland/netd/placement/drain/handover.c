// SPDX-License-Identifier: GPL-2.0
#include "handover.h"

#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

static void hand_over(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), name);
	struct app_record v;

	if (supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED && apps_lookup_if_started_here(n, name, &v))
		supervisor_send_request(k, REQUEST(handover, .node = member_node_name(n->member, v.node)), -1,
					SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
}

static void peer_handover(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;

	supervisors_for_each_app_name(apps_get_supervisor_connections(n->apps), n, hand_over);
	peer_call_send_reply(call, json_object());
}

/* Tell one supervisor to exit, with a message for its user. */
static void peer_handover_one(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct origin_notice args = DECODE(origin_notice, request);
	struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), args.app);

	if (args.text && supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED)
		supervisor_send_request(k, REQUEST(handover, .text = args.text), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
	peer_call_send_reply(call, json_object());
}

int handover_start(struct netd *n)
{
	return peer_register_call_handler(n->peers, "handover", peer_handover_one, n)
		       ?: peer_register_call_handler(n->peers, "drain-handover", peer_handover, n);
}
