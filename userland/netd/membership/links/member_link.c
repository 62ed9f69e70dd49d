// SPDX-License-Identifier: GPL-2.0
/*
 * Dispatches input from other nodes: connections by the purpose in their hello (query, join, raft, peer,
 * stream), and messages on a peer link by their type.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"

#define N_LOGGED 8

struct member_links {
	uint64_t logged[N_LOGGED]; /* hashes of refusals that were already logged */
	unsigned int next;
};

/* ---- hellos ---- */

uint64_t member_get_json_hex_field(json_t *obj, const char *name)
{
	const char *text = field_string(obj, name);

	return text ? strtoull(text, nullptr, 16) : 0;
}

json_t *member_make_hello(void *arg, const char *purpose)
{
	struct member *m = arg;
	const unsigned int lowest = strcmp(purpose, "join") ? member_lowest_feature_level(m)
							    : member_protocol_min;
	json_t *hello;
	char raft_id[17];

	snprintf(raft_id, sizeof(raft_id), "%016llx", (unsigned long long)m->id.raft_id);
	hello = json_pack("{si si ss ss ss ss si ss}", "v", (int)member_protocol, "vmin", (int)lowest,
			  "cluster", m->id.cluster, "purpose", purpose, "raft_id", raft_id, "address",
			  m->id.address, "node", (int)m->self, "tcp", m->id.tcp);
	cluster_generation_to_json(hello, &m->id.generation);
	member_clone_add_instance_id_to_json(m, hello);
	return hello;
}

static uint64_t hash_of(const char *text)
{
	uint64_t h = 14695981039346656037ull;

	for (; *text; text++)
		h = (h ^ (unsigned char)*text) * 1099511628211ull;
	return h;
}

/* Returns true if `text` was not logged recently. Refusals repeat with every connection attempt. */
bool member_log_once_is_first_occurrence(struct member *m, const char *text)
{
	uint64_t h = hash_of(text);

	for (size_t i = 0; i < N_LOGGED; i++)
		if (m->links->logged[i] == h)
			return false;
	m->links->logged[m->links->next++ % N_LOGGED] = h;
	return true;
}

void member_refuse_hello(struct member *m, struct secure_conn *c, const char *remedy, const char *text)
{
	if (member_log_once_is_first_occurrence(m, text))
		log_warn("refused a connection from %s: %s; %s", secure_conn_peer_address(c), text, remedy);
	secure_conn_reply_and_close(c, error_new(KIND_FAILED, remedy, text));
}

void member_on_hello_refused(struct member *m, json_t *reply)
{
	const char *error = field_string(reply, "error");
	const char *remedy = field_string(reply, "remedy");

	if (!error)
		return;
	member_cluster_generation_on_hello_refused(m, reply);
	member_clone_on_hello_refused(m, reply);
	if (member_log_once_is_first_occurrence(m, error))
		log_warn("another node refused this node's connection: %s; %s", error,
			 remedy ? remedy : "see netd's log on that node");
}

const char *member_describe_protocol_mismatch(json_t *hello)
{
	static char text[128];
	json_int_t v = field_int(hello, "v");

	if (member_common_protocol_version(hello))
		return "";
	snprintf(text, sizeof(text),
		 "the contacted node supports protocol %u to %u, the connecting node %lld to %lld",
		 member_protocol_min, member_protocol, (long long)(field_int(hello, "vmin") ?: v),
		 (long long)v);
	return text;
}

/*
 * Returns true if the node has left or was replaced under the same name. Until this node has caught up it
 * does not know the members, and accepts any node that has the key.
 */
static bool is_former_member(struct member *m, uint64_t raft_id)
{
	const struct node_info *info = nodes_find_by_raft_id(m->nodes, raft_id);

	if (kddm_raft_role(m->raft, raft_id) >= 0 || !member_has_caught_up(m))
		return false;
	return !info || info->state == NODE_LEFT;
}

void member_refuse_former_member(struct secure_conn *c)
{
	secure_conn_refuse_hello(c, 4, "join the cluster again",
				 "this node is no longer a member of the cluster");
}

static void hello_member(struct member *m, struct secure_conn *c, const char *purpose, json_t *hello)
{
	uint32_t from = (uint32_t)field_int(hello, "node");

	/*
	 * A stream to the bulk address ("to") comes from another address of its node, which the clone check would
	 * suspect. The request that it belongs to has already arrived over a checked link.
	 */
	if (!json_object_get(hello, "to") && member_refuse_if_clone(m, c, hello))
		return;
	/* Raft filters messages by its own configuration. */
	if (!strcmp(purpose, "raft")) {
		member_raft_handle_hello(m, c, member_get_json_hex_field(hello, "raft_id"),
					 field_string(hello, "address"));
		return;
	}
	if (is_former_member(m, member_get_json_hex_field(hello, "raft_id"))) {
		member_refuse_former_member(c);
		return;
	}
	if (!strcmp(purpose, "key"))
		member_handle_key_fetch_hello(m, c);
	else if (!strcmp(purpose, "generation")) /* a probe, and the generations match */
		member_clone_reply_with_instance_id(m, c);
	else if (!strcmp(purpose, "peer"))
		peers_accept_link_hello(m->peers, c, from);
	else if (!strcmp(purpose, "stream"))
		peers_accept_stream_hello(m->peers, c, from, hello);
	else
		secure_conn_refuse_hello(c, 1, "run the same version on all nodes",
					 "unknown connection purpose in the hello message");
}

/*
 * A joining node normally has this node's generation. A node that lost its log may have an older one; admit
 * it, and it rejoins when the cluster next connects to it.
 */
static void hello_join(struct member *m, struct secure_conn *c, json_t *hello)
{
	struct cluster_generation theirs;

	cluster_generation_from_json(hello, &theirs);
	if (cluster_generation_compare(&theirs, &m->id.generation) != GENERATION_OTHER ||
	    !member_refuse_if_other_generation(m, c, hello))
		member_handle_join_hello(m, c, hello);
}

/* The extended lease may have to come from a new leader, whose election may need this node's vote. */
static bool stop_excludes(const struct member *m, const char *purpose)
{
	const bool starts_work = !strcmp(purpose, "join") || !strcmp(purpose, "stream");

	return member_is_stopping(m) && (starts_work || !member_awaits_extended_lease(m));
}

void member_handle_hello(void *arg, struct secure_conn *c, const char *identity, json_t *hello)
{
	const char *purpose = field_string(hello, "purpose");
	const char *cluster = field_string(hello, "cluster");
	struct member *m = arg;

	if (!purpose || *member_describe_protocol_mismatch(hello)) {
		if (purpose)
			member_record_version_mismatch(m, hello);
		member_refuse_hello(m, c, MEMBER_VERSION_REMEDY,
				    purpose ? member_describe_protocol_mismatch(hello)
					    : "the hello message has no purpose field");
		return;
	}
	if (stop_excludes(m, purpose) || !member_consensus_is_running(m)) {
		secure_conn_refuse_hello(c, KIND_BUSY, "try again later",
					 "the contacted node is shutting down");
		return;
	}
	if (strcmp(purpose, "query") && (!cluster || strcmp(cluster, m->id.cluster))) {
		secure_conn_refuse_hello(c, 1, "check the address", "that node belongs to another cluster");
		return;
	}
	if (!m->insecure && member_psk_identity_is_credential(identity)) {
		member_handle_credential_hello(m, c, identity, hello);
		return;
	}
	if ((!strcmp(purpose, "query") || !strcmp(purpose, "join")) &&
	    member_key_is_known_to_removed_node(m)) {
		secure_conn_refuse_hello(c, KIND_BUSY, "create a new token with `netctl token`",
					 "the cluster key is being replaced, because a node was removed");
		return;
	}
	if (member_refuse_if_version_too_old(m, c, hello, purpose))
		return;
	/* A token only authorizes joining, not any other member traffic. */
	if (!strcmp(purpose, "query"))
		member_handle_cluster_info_hello(m, c, identity, hello);
	else if (!strcmp(purpose, "join"))
		hello_join(m, c, hello);
	else if (member_psk_identity_is_join_token(identity) && !m->insecure)
		secure_conn_refuse_hello(c, 1, "use the cluster key", "a token can only be used to join");
	else if (!member_refuse_if_other_generation(m, c, hello))
		hello_member(m, c, purpose, hello);
}

/* ---- messages on a peer link ---- */

static const char *peer_address(void *arg, uint32_t node)
{
	struct member *m = arg;
	const struct node_info *info = nodes_find_by_number(m->nodes, node);

	return info && info->state != NODE_LEFT ? info->address : nullptr;
}

static void answer_poll(struct member *m, uint32_t from, uint64_t poll)
{
	uint64_t term = kddm_raft_term(m->raft);

	member_record_lease_poll_confirmed(m);
	peers_send(m->peers, from, PEER_POLL_ACK, poll, &term, sizeof(term));
}

static void handle_leader_stored(struct member *m, uint32_t from, uint64_t term, uint64_t index)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, from);

	if (info)
		kddm_raft_leader_stored(m->raft, info->raft_id, term, index);
}

static void on_message(void *arg, uint32_t from, uint8_t type, uint64_t id, const void *data, size_t len)
{
	struct member *m = arg;
	const uint64_t *word = len == sizeof(uint64_t) ? data : nullptr;

	if (!m->raft)
		return;
	if (type == PEER_KDDM_REQUESTS) {
		member_raft_prioritize_messages_to_node(m, from);
		member_leader_add_log_persist_waiter(m, from);
		if (member_is_leader(m) && kddm_on_forwarded_requests(m->kddm, from, data, len) < 0)
			peers_log_protocol_violation(
				m->peers, from,
				"sent malformed requests; check that it runs a compatible version");
	} else if (type == PEER_ASK_APPLIED && word) {
		kddm_on_applied_index_query(m->kddm, from, *word, id);
	} else if (type == PEER_STORED && word) {
		handle_leader_stored(m, from, *word, id);
	} else if (type == PEER_TELL_APPLIED) {
		kddm_on_applied_index_report(m->kddm, from, id);
	} else if (type == PEER_LEASE_RENEW && len == sizeof(struct lease_renew_request)) {
		member_leader_on_lease_renew_request(m, from, data);
		member_lease_mark_due_unless_just_renewed(m);
	} else if (type == PEER_LEASE_GRANT && len == sizeof(struct lease_grant)) {
		member_on_lease_granted(m, data);
	} else if (type == PEER_POLL && word) {
		answer_poll(m, from, id);
		member_lease_mark_due_unless_just_renewed(m);
	} else if (type == PEER_POLL_ACK && word) {
		member_leader_on_lease_poll_ack(m, from, id, *word);
	}
}

static void on_link(void *arg, uint32_t node, bool up)
{
	struct member *m = arg;

	if (up && node == member_get_leader(m))
		kddm_resend_pending_requests(m->kddm);
}

static void on_refused(void *arg, uint32_t node, json_t *reply)
{
	if (field_int(reply, "code") == 4)
		member_leave_on_own_removal_confirmed(arg);
	member_on_hello_refused(arg, reply);
}

int member_peer_links_init(struct member *m)
{
	const struct peers_params p = {.loop = m->params.loop,
				       .address = peer_address,
				       .hello = member_make_hello,
				       .message = on_message,
				       .link = on_link,
				       .refused = on_refused,
				       .arg = m};

	m->links = must(calloc(1, sizeof(*m->links)));
	return peers_new(&p, &m->peers);
}
