// SPDX-License-Identifier: GPL-2.0
/*
 * Two clients of a localhost server must not have the same source port, so the nodes lease their ports even without a VIP
 * while a localhost spans nodes.
 *
 * A migrated client keeps the source port of its localhost connection, but the reservation on its first node ends with a
 * reboot, and the block may pass to another node. A second client with that port could not reach the same server. After
 * each new lease, this node therefore asks the others which of its ports their loopback sockets have, before it uses them.
 */
#include "ephemeral_int.h"

#include <netinet/tcp.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/peers/peer.h"

#define REQUEST_NAME "loopback-ports"
#define ANSWER_MS    5000
#define RETRY_MS     10000
#define REFRESH_MS   600000 /* while any port is reserved */

constexpr uint64_t LINGER_MS = 60000; /* a series of migrations needs only one lease */

/* ---- the need for leases ---- */

void ephemeral_ports_note_localhost(struct datapath *dp, bool is_split)
{
	struct ephemeral_ports *s = dp ? dp->ephemeral_ports : nullptr;

	if (!s)
		return;
	if (is_split && s->split_until_ms != UINT64_MAX) {
		s->split_until_ms = UINT64_MAX;
		if (!s->routed)
			ephemeral_schedule_reservation_update(s);
	} else if (!is_split && s->split_until_ms == UINT64_MAX) {
		s->split_until_ms = uv_now(dp->netd->loop) + LINGER_MS;
	}
	s->knows_localhost = true;
}

bool ephemeral_leases_are_needed(const struct ephemeral_ports *s)
{
	const struct netd *n = s->dp->netd;

	return vips_any_exposed(s->dp) ||
	       (uv_now(n->loop) < s->split_until_ms && s->dp->synced && n->member &&
		!member_node_is_witness(n->member, ephemeral_own_node_number(s)));
}

/* ---- the ports of other nodes' sockets ---- */

/* An unconnected UDP client has the wildcard address. */
static void add_if_loopback(void *ports, const struct sockdiag_sock *sock)
{
	if (ipaddr_loopback(&sock->addr) || (sock->proto == IPPROTO_UDP && ipaddr_any(&sock->addr)))
		port_map_add(ports, sock->port);
}

/* Returns NULL if this node cannot know the ports, so that the lessee keeps its reservations and asks again. */
static json_t *list_ports_of(const struct datapath *dp, uint32_t lessee)
{
	struct port_map used = {0};
	json_t *list;

	if (!dp || !dp->diag || lessee == datapath_own_node_number(dp))
		return json_array();
	if (!dp->synced ||
	    sockdiag_dump(dp->diag, IPPROTO_TCP, SOCKDIAG_ALL & ~(1U << TCP_TIME_WAIT), add_if_loopback,
			  &used) < 0 ||
	    sockdiag_dump(dp->diag, IPPROTO_UDP, SOCKDIAG_ALL, add_if_loopback, &used) < 0)
		return nullptr;
	list = json_array();
	for (unsigned int port = 1; port <= UINT16_MAX; port++)
		if (port_map_has(&used, (uint16_t)port) && dp->lessee[port / BLOCK_PORTS] == lessee)
			json_array_append_new(list, json_integer(port));
	return list;
}

static void on_request(void *netd, uint32_t from, json_t *request, struct peer_call *call)
{
	json_auto_t *ports = list_ports_of(((struct netd *)netd)->datapath, from);

	peer_call_send_reply(call, ENCODE(loopback_ports_reply, .ports = ports));
}

int ephemeral_serve_loopback_ports(struct netd *n)
{
	return peer_register_call_handler(n->peers, REQUEST_NAME, on_request, n);
}

/* Returns false if a node has not answered. */
static bool collect_answers(json_t *answers, struct port_map *used)
{
	bool is_complete = true;
	json_t *answer, *port;
	const char *name;
	size_t i;

	json_object_foreach(answers, name, answer)
	{
		json_t *ports = DECODE(loopback_ports_reply, answer).ports;

		is_complete &= ports != nullptr;
		json_array_foreach(ports, i, port) port_map_add(used, (uint16_t)json_integer_value(port));
	}
	return is_complete;
}

/* A node that has not answered may still use the ports of its last answer. */
static void apply_answers(struct ephemeral_ports *s, json_t *answers)
{
	struct port_map used = {0};
	const bool is_complete = collect_answers(answers, &used);
	bool has_any = false;

	for (size_t i = 0; i < BLOCKS; i++) {
		used.word[i] |= is_complete ? 0 : s->migrated.word[i];
		has_any |= used.word[i] != 0;
	}
	s->migrated = used;
	if (has_any || !is_complete)
		s->ask_at_ms = uv_now(s->soon.loop) + (is_complete ? REFRESH_MS : RETRY_MS);
	ephemeral_use_applied_leases(s);
}

static void on_answers(void *arg, json_t *answers)
{
	struct ephemeral_ports *s = arg;

	s->waiting = false;
	if (!s->stopped)
		apply_answers(s, answers);
	ephemeral_ports_unref(s);
}

void ephemeral_ask_for_loopback_ports(struct ephemeral_ports *s)
{
	json_auto_t *request = nullptr;

	if (s->waiting || !s->ask_at_ms || uv_now(s->soon.loop) < s->ask_at_ms)
		return;
	s->ask_at_ms = 0;
	s->waiting = true;
	s->refs++;
	request = json_object();
	datapath_ask(s->dp, 0, REQUEST_NAME, request, ANSWER_MS, on_answers, s);
}
