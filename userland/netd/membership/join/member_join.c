// SPDX-License-Identifier: GPL-2.0
/*
 * Creating and joining a cluster.
 *
 * To join, the node queries any member for the cluster's parameters ("query"; a valid token also obtains
 * the key) and starts the engine with an empty log. It then asks to be registered ("join", which any member
 * forwards to the leader) and waits until the cluster has connected to it and it holds a lease.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "member_job.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/messages/cluster.h"

#define INIT_MS 15000
#define JOIN_MS 30000

/* ---- init ---- */

static int prepare_key(struct member *m)
{
	int r = member_cluster_key_load(m);

	if (!r && !m->insecure)
		r = member_cluster_key_create(m);
	if (r < 0)
		member_join_leave_op_fail(m, 1, "repair or remove the file", "cannot use the key file %s: %s",
					  m->keys.path, strerror(-r));
	return r;
}

static bool same_machine(struct member *m, const struct member_local_node_config *machine)
{
	char address[TRANSPORT_ADDRESS_MAX];

	if (machine->name && machine->name[0] && strcmp(machine->name, m->id.name))
		return false;
	if (!machine->address || !machine->address[0])
		return true;
	return !transport_tcp_normalize_address(machine->address, machine->port ? machine->port : MEMBER_PORT,
						address) &&
	       !strcmp(address, m->id.tcp);
}

static void start_init(struct member *m, const struct member_local_node_config *machine)
{
	uint8_t cluster[16];

	memset(&m->id, 0, sizeof(m->id));
	if (member_choose_own_node_name(m, machine->name) < 0 ||
	    member_detect_own_address(m, machine, nullptr) < 0 ||
	    member_choose_cluster_transport(m, machine) < 0 || prepare_key(m) < 0 ||
	    member_init_raft_dir_and_address(m) < 0)
		return;
	if (getrandom(cluster, sizeof(cluster), 0) != sizeof(cluster)) {
		member_join_leave_op_fail(m, KIND_BUSY, "try again",
					  "cannot get random numbers from the kernel");
		return;
	}
	member_encode_hex(cluster, sizeof(cluster), m->id.cluster);
	if (!member_start_consensus_and_save_identity(m, true))
		log_notice("created a new cluster: node %s at %s over %s%s", m->id.name, m->id.tcp,
			   m->id.transport, m->insecure ? ", IN CLEAR TEXT" : "");
}

void member_create_cluster(struct member *m, const struct member_local_node_config *machine,
			   unsigned int nodes_min, member_done_fn *done, void *arg)
{
	struct member_join_leave_op *j;

	if (member_belongs_to_cluster(m) && !m->job && same_machine(m, machine)) {
		done(arg, nullptr);
		return;
	}
	if (member_belongs_to_cluster(m) && !m->job) {
		member_call_done_with_error(done, arg, 1, "run `netctl leave` first",
					    "this machine is already in a cluster, as %s at %s", m->id.name,
					    m->id.tcp);
		return;
	}
	j = member_join_leave_op_new(m, JOB_INIT, INIT_MS, done, arg);
	if (!j)
		return;
	m->insecure = m->params.insecure;
	j->node = nodes_min;
	start_init(m, machine);
}

/* ---- join: the joining node ---- */

static void on_join_reply(void *arg, int status, json_t *reply, int fd)
{
	struct member *m = arg;
	struct member_join_leave_op *j = member_join_leave_op_get_running(m, JOB_JOIN);

	if (fd >= 0)
		close(fd);
	if (!j)
		return;
	if (status) {
		member_join_leave_op_fail_with_reply(m, status, reply);
		return;
	}
	j->step = JOB_ACCEPTED;
}

static void send_join_request(struct member *m)
{
	struct member_join_leave_op *j = m->job;
	struct secure_connect_params c = {.address = j->peer,
					  .identity = j->identity,
					  .key = j->secret,
					  .timeout_ms = 10000,
					  .done = on_join_reply,
					  .arg = m};
	struct node_info info;
	char text[2 * sizeof(info) + 1];

	member_fill_own_node_info(m, &info);
	member_encode_hex(&info, sizeof(info), text);
	c.hello = member_make_hello(m, "join");
	json_object_set_new(c.hello, "info", json_string(text));
	if (!secure_connect(m->secure, &c))
		member_join_leave_op_fail(m, KIND_BUSY, "try again", "netd cannot open a socket");
	json_decref(c.hello);
}

static int store_received_key(struct member *m, json_t *reply)
{
	const char *text = field_string(reply, "key");
	/* absent if the key was never rotated */
	json_t *generation = json_object_get(reply, "key_generation");
	uint8_t key[SECURE_KEY_BYTES];
	int r;

	if (m->insecure)
		return 0;
	if (!text || strlen(text) != 2 * sizeof(key) || member_decode_hex(text, key, sizeof(key)) < 0)
		return -EPROTO;
	r = member_cluster_key_store(m, key, generation ? (unsigned int)json_integer_value(generation) : 1);
	explicit_bzero(key, sizeof(key));
	return r;
}

static void join_cluster(struct member *m, json_t *reply)
{
	struct member_local_node_config none = {0};
	char transport[8];

	field_copy(reply, "cluster", m->id.cluster, sizeof(m->id.cluster));
	field_copy(reply, "transport", transport, sizeof(transport));
	cluster_generation_from_json(reply, &m->id.generation);
	none.transport = transport;
	if (strlen(m->id.cluster) != 32) {
		member_join_leave_op_fail(m, 1, "run the same version on all nodes",
					  "%s sent no valid cluster ID", m->job->peer);
		return;
	}
	if (member_choose_cluster_transport(m, &none) < 0 || member_init_raft_dir_and_address(m) < 0)
		return;
	if (store_received_key(m, reply) < 0) {
		member_join_leave_op_fail(m, 1, "make its directory writable",
					  "the key cannot be stored in %s", m->keys.path);
		return;
	}
	if (member_start_consensus_and_save_identity(m, false))
		return;
	member_known_addresses_add(
		m, m->job->peer); /* to ask for the key, should it be rotated during the join */
	send_join_request(m);
}

struct enter_later {
	struct member *m;
	json_t *reply;
	int status;
};

static void on_query_closed(void *arg)
{
	struct enter_later *e = arg;

	e->m->secure = nullptr;
	if (member_join_leave_op_get_running(e->m, JOB_JOIN)) {
		if (e->status)
			member_join_leave_op_fail_with_reply(e->m, e->status, e->reply);
		else
			join_cluster(e->m, e->reply);
	}
	json_decref(e->reply);
	free(e);
}

/* The query uses a temporary TLS context. Close it before the engine is started. */
static void on_query(void *arg, int status, json_t *reply, int fd)
{
	struct member *m = arg;
	struct enter_later *e = must(calloc(1, sizeof(*e)));

	if (fd >= 0)
		close(fd);
	e->m = m;
	e->status = status;
	e->reply = json_incref(reply);
	secure_context_close(m->secure, on_query_closed, e);
}

static void unexpected_hello(void *arg, struct secure_conn *c, const char *identity, json_t *hello)
{
	secure_conn_refuse_hello(c, KIND_BUSY, "try again later", "the contacted node is not in a cluster");
}

static void start_join(struct member *m, const struct member_local_node_config *machine)
{
	struct secure_context_params sp = {.loop = m->params.loop,
					   .insecure = m->insecure,
					   .identity = member_get_own_psk_identity,
					   .find_key = member_find_psk_by_identity,
					   .hello = unexpected_hello,
					   .arg = m};
	struct member_join_leave_op *j = m->job;
	struct secure_connect_params c = {
		.address = j->peer, .identity = j->identity, .key = j->secret, .done = on_query, .arg = m};

	memset(&m->id, 0, sizeof(m->id));
	m->id.witness = machine->witness;
	m->id.no_vote = machine->no_vote;
	if (member_choose_own_node_name(m, machine->name) < 0 ||
	    member_detect_own_address(m, machine, j->peer) < 0)
		return;
	if (secure_context_new(&sp, &m->secure) < 0) {
		member_join_leave_op_fail(m, KIND_FAILED, "check the configuration of OpenSSL",
					  "cannot set up TLS");
		return;
	}
	c.hello = json_pack("{si si ss ss}", "v", (int)member_protocol, "vmin", (int)member_protocol_min,
			    "purpose", "query", "name", m->id.name);
	if (!secure_connect(m->secure, &c))
		member_join_leave_op_fail(m, KIND_BUSY, "try again", "netd cannot open a socket");
	json_decref(c.hello);
}

void member_join_cluster(struct member *m, const struct member_local_node_config *machine, const char *peer,
			 const char *secret, member_done_fn *done, void *arg)
{
	char hint[TRANSPORT_ADDRESS_MAX], address[TRANSPORT_ADDRESS_MAX];
	struct member_join_leave_op *j;

	if (member_belongs_to_cluster(m) && !m->job) {
		member_call_done_with_error(done, arg, 1, "run `netctl leave` first",
					    "this machine is already in a cluster, as %s", m->id.name);
		return;
	}
	if (transport_tcp_normalize_address(peer, MEMBER_PORT, address) < 0) {
		member_call_done_with_error(done, arg, 2, "specify IP or IP:PORT of any member",
					    "\"%s\" is not a valid address", peer);
		return;
	}
	j = member_join_leave_op_new(m, JOB_JOIN, JOIN_MS, done, arg);
	if (!j)
		return;
	strcpy(j->peer, address);
	m->insecure = m->params.insecure;
	strcpy(j->identity, "insecure");
	if (!m->insecure &&
	    (!secret || member_parse_key_or_token(secret, j->identity, j->secret, hint) < 0)) {
		member_join_leave_op_fail(m, 2, "create a token with `netctl token` on a member",
					  "the file contains neither a token nor a key");
		return;
	}
	start_join(m, machine);
}

/* ---- join: the existing members ---- */

void member_handle_cluster_info_hello(struct member *m, struct secure_conn *c, const char *identity,
				      json_t *hello)
{
	char key[2 * SECURE_KEY_BYTES + 1] = "";
	json_t *reply;

	if (!m->insecure)
		member_encode_hex(m->keys.key, sizeof(m->keys.key), key);
	reply = json_pack("{ss ss ss si}", "cluster", m->id.cluster, "transport", m->id.transport, "key", key,
			  "key_generation", (int)m->keys.generation);
	cluster_generation_to_json(reply, &m->id.generation);
	secure_conn_reply_and_close(c, reply);
	explicit_bzero(key, sizeof(key));
}

struct naming {
	struct member *m;
	struct node_info info;
	void (*answer)(void *arg, json_t *reply);
	void *arg;
};

static void on_join_committed(void *arg, const struct kddm_batch_result *result)
{
	struct naming *n = arg;
	int r = kddm_result_error(result);

	if (!r)
		n->answer(n->arg, json_object());
	else if (r == -EEXIST)
		n->answer(n->arg, member_build_refusal_reply(
					  1, "choose another name with --name, or remove that node first",
					  "a node named %s is up in this cluster", n->info.name));
	else if (result->status)
		n->answer(n->arg, member_build_refusal_reply(3, "see `netctl status` on a member",
							     "the cluster has no quorum"));
	else
		n->answer(n->arg, member_build_refusal_reply(1, "see netd's log",
							     "the cluster rejected the join request: %s",
							     strerror(-r)));
	free(n);
}

/* Runs on the leader. */
static void register_node(struct member *m, const char *text, void (*answer)(void *, json_t *), void *arg)
{
	struct naming *n;

	/* The recovery would remove the node, and the rotation of the key would then shut it out. */
	if (member_recovery_is_settling(m)) {
		answer(arg,
		       member_build_refusal_reply(KIND_BUSY, "try again", "the cluster is being rebuilt"));
		return;
	}
	n = must(calloc(1, sizeof(*n)));
	n->m = m;
	n->answer = answer;
	n->arg = arg;
	if (!text || strlen(text) != 2 * sizeof(n->info) ||
	    member_decode_hex(text, &n->info, sizeof(n->info)) < 0) {
		answer(arg, member_build_refusal_reply(1, "run the same version on all nodes",
						       "malformed join request"));
		free(n);
		return;
	}
	n->info.name[sizeof(n->info.name) - 1] = 0;
	n->info.joined_ms = n->info.changed_ms = member_unix_time_ms();
	kddm_submit_membership_op(m->kddm, KDDM_OP_NODE_JOIN, &n->info, on_join_committed, n);
}

static void answer_conn(void *arg, json_t *reply)
{
	secure_conn_reply_and_close(arg, reply);
}

static void on_leader_join_reply(void *arg, int status, json_t *answer)
{
	if (status)
		secure_conn_reply_and_close(arg, member_build_refusal_reply(KIND_BUSY, "try again",
									    "the leader does not answer: %s",
									    strerror(-status)));
	else
		secure_conn_reply_and_close(arg, json_incref(answer));
}

void member_handle_join_hello(struct member *m, struct secure_conn *c, json_t *hello)
{
	const char *text = field_string(hello, "info");
	json_t *request;

	if (member_is_leader(m)) {
		register_node(m, text, answer_conn, c);
		return;
	}
	if (!member_get_leader(m) || !text) {
		secure_conn_reply_and_close(c,
					    member_build_refusal_reply(3, "see `netctl status` on a member",
								       "the cluster has no leader"));
		return;
	}
	request = ENCODE(node_announcement, .info = text);
	peer_call(m->peers, member_get_leader(m), member_join_call.name, request, 8000, on_leader_join_reply,
		  c);
	json_decref(request);
}

static void answer_call(void *arg, json_t *reply)
{
	peer_call_send_reply(arg, reply);
}

static void handle_join(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct member *m = arg;

	if (member_is_leader(m))
		register_node(m, DECODE(node_announcement, request).info, answer_call, call);
	else
		peer_call_send_reply(call, member_build_refusal_reply(KIND_BUSY, "try again",
								      "the leader has just changed"));
}

void member_register_join_request_handler(struct member *m)
{
	peer_register_call_handler(m->peers, member_join_call.name, handle_join, m);
}
