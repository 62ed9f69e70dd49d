// SPDX-License-Identifier: GPL-2.0
/*
 * Detects cloned nodes: a disk or virtual machine was copied and both copies run. Two voters with the same
 * Raft ID could give two leaders a majority each.
 *
 * At each start, netd generates a random *instance* ID and sends it in its hellos. When a new instance
 * appears for a Raft ID, either netd has restarted or there is a clone. The instance that answers at the
 * node's registered address is accepted. The other is refused, told why, and stops participating.
 *
 * If both machines have that address, the switch decides which one is reached. The clone is then detected
 * when a superseded instance reappears, which a restart never causes.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/error_kind.h"

#define DIAL_MS	  1000
#define RETURN_MS 2000	 /* maximum time that a hello may be in flight */
#define SHOWN_MS  600000 /* report a clone for this long after last contact */

#define COPY_REMEDY                                                                                 \
	"run `netctl leave` on the clone, which removes only the clone; then `netctl join` with a " \
	"unique name and address"
#define SECOND_REMEDY                                                                                   \
	"if this machine is the clone, run `netctl leave` here (the original is not affected), then "   \
	"`netctl join` with a unique name and address; if the other machine is the clone, stop it and " \
	"restart netd here"

/* Tracks which netd instance is accepted for a node. */
struct twin {
	struct twin *next;
	struct member *m;
	uint64_t raft_id;
	uint64_t instance; /* the accepted instance */
	uint64_t former;   /* the previous instance, replaced at changed_ms */
	uint64_t changed_ms;
	uint64_t second;    /* instance identified as a clone */
	uint64_t candidate; /* new instance, while the node's address is probed */
	struct secure_conn *dialing;
	char from[TRANSPORT_ADDRESS_MAX]; /* the candidate's source address */
};

/* Whether this machine itself was identified as a clone. */
enum second { SECOND_NOT, SECOND_TOLD, SECOND_ENDED };

struct member_clones {
	uint64_t instance;  /* random ID of this netd run */
	struct twin *first; /* list of the other nodes */
	char text[200];	    /* report about a cloned node, last seen at seen_ms */
	uint64_t seen_ms;
	enum second second;
	char failure[240]; /* valid from SECOND_TOLD on */
};

int member_clone_detection_init(struct member *m)
{
	struct member_clones *t = m->twins = must(calloc(1, sizeof(*t)));

	return getrandom(&t->instance, sizeof(t->instance), 0) == sizeof(t->instance) ? 0 : -EIO;
}

void member_clone_on_cluster_left(struct member *m)
{
	m->twins->second = SECOND_NOT;
	m->twins->seen_ms = 0;
}

void member_clone_add_instance_id_to_json(const struct member *m, json_t *obj)
{
	char text[17];

	snprintf(text, sizeof(text), "%016llx", (unsigned long long)m->twins->instance);
	json_object_set_new(obj, "instance", json_string(text));
}

void member_clone_reply_with_instance_id(const struct member *m, struct secure_conn *c)
{
	json_t *reply = json_object();

	member_clone_add_instance_id_to_json(m, reply);
	secure_conn_reply_and_close(c, reply);
}

/* ---- per-node state ---- */

static struct twin *twin_of(struct member *m, uint64_t raft_id)
{
	struct twin **at = &m->twins->first, *t;

	while ((t = *at)) {
		if (t->raft_id == raft_id)
			return t;
		if (t->dialing || nodes_find_by_raft_id(m->nodes, t->raft_id)) {
			at = &t->next;
			continue;
		}
		*at = t->next; /* the Raft ID is no longer in use */
		free(t);
	}
	t = must(calloc(1, sizeof(*t)));
	t->m = m;
	t->raft_id = raft_id;
	*at = t;
	return t;
}

void member_clone_forget_instance_ids(struct member *m)
{
	struct twin *t;

	while ((t = m->twins->first)) {
		m->twins->first = t->next;
		if (t->dialing)
			secure_connect_cancel(t->dialing);
		free(t);
	}
}

static void end_connections(struct member *m, const struct node_info *info)
{
	peers_close_links_to_node(m->peers, info->number);
	member_raft_close_links_to_node(m, info->raft_id);
}

static void accept_instance(struct twin *t, uint64_t instance)
{
	t->former = t->instance;
	t->instance = instance;
	t->changed_ms = member_now_ms();
	if (t->second == instance)
		t->second = 0;
}

static void report_clone(struct member *m, const char *name, const char *here, const char *there)
{
	snprintf(m->twins->text, sizeof(m->twins->text),
		 "two machines run as node %s: one answers at %s, another connected from %s", name, here,
		 there);
	if (!m->twins->seen_ms || member_now_ms() - m->twins->seen_ms > SHOWN_MS)
		log_err("%s; " COPY_REMEDY, m->twins->text);
	m->twins->seen_ms = member_now_ms();
}

/* ---- probing the registered address ---- */

static void on_probe_reply(void *arg, int status, json_t *reply, int fd)
{
	struct twin *t = arg;
	const struct node_info *info = nodes_find_by_raft_id(t->m->nodes, t->raft_id);
	uint64_t there = status ? 0 : member_get_json_hex_field(reply, "instance");

	t->dialing = nullptr;
	if (!info)
		return;
	if (there && there != t->candidate) {
		if (t->instance == t->candidate || t->instance != there)
			end_connections(t->m, info);
		t->instance = there;
		t->second = t->candidate;
		report_clone(t->m, info->name, info->address, t->from);
	} else if (t->instance != t->candidate) {
		end_connections(t->m, info); /* connections of the old instance */
		accept_instance(t, t->candidate);
	}
}

static void probe_address(struct twin *t, const struct node_info *info, struct secure_conn *c,
			  uint64_t instance)
{
	struct secure_connect_params how = {
		.address = info->address, .timeout_ms = DIAL_MS, .done = on_probe_reply, .arg = t};

	if (t->dialing)
		return;
	t->candidate = instance;
	snprintf(t->from, sizeof(t->from), "%s", secure_conn_peer_address(c));
	how.hello = member_make_hello(t->m, "generation");
	t->dialing = secure_connect(t->m->secure, &how);
	json_decref(how.hello);
}

/* ---- hellos ---- */

/* Returns true if the connection comes from the node's registered IP address. Works for TCP only. */
static bool is_from_node_address(const struct node_info *info, struct secure_conn *c)
{
	const char *end = strrchr(info->address, ':'), *peer = secure_conn_peer_address(c);
	size_t len = end ? (size_t)(end - info->address) : 0;

	return len && !strncmp(info->address, peer, len) && (peer[len] == ':' || !peer[len]);
}

static void refuse(struct member *m, struct secure_conn *c, const char *name, const char *address)
{
	json_t *error = error_new(KIND_FAILED, COPY_REMEDY, "another machine runs as this node");

	report_clone(m, name, address, secure_conn_peer_address(c));
	json_object_set_new(error, "twin", json_string(address));
	json_object_set_new(error, "from", json_string(secure_conn_peer_address(c)));
	secure_conn_reply_and_close(c, error);
}

static bool has_reappeared(const struct twin *t, uint64_t instance)
{
	return instance == t->former && member_now_ms() - t->changed_ms > RETURN_MS;
}

/*
 * A joining node accepts its first links before it knows their nodes, and so does not record their instances.
 * A link is opened again after a refusal, but a stream is not.
 */
static bool is_first_stream(const struct twin *t, json_t *hello)
{
	const char *purpose = field_string(hello, "purpose");

	return !t->instance && purpose && strcmp(purpose, "stream") == 0;
}

bool member_refuse_if_clone(struct member *m, struct secure_conn *c, json_t *hello)
{
	uint64_t raft_id = member_get_json_hex_field(hello, "raft_id"),
		 instance = member_get_json_hex_field(hello, "instance");
	const struct node_info *info = nodes_find_by_raft_id(m->nodes, raft_id);
	struct twin *t;
	bool connected;

	if (!info || !instance || (raft_id == m->id.raft_id && instance == m->twins->instance))
		return false; /* a joining node, a hello without an instance ID, or this netd */
	if (raft_id == m->id.raft_id) {
		refuse(m, c, info->name, m->id.address);
		return true;
	}
	t = twin_of(m, raft_id);
	if (instance == t->instance)
		return false;
	if (instance == t->second || has_reappeared(t, instance)) {
		refuse(m, c, info->name, info->address);
		if (!t->dialing)
			probe_address(t, info, c,
				      instance); /* check whether the accepted instance still runs */
		return true;
	}
	connected = peers_has_link_to_node(m->peers, info->number) ||
		    member_raft_has_inbound_link(m, raft_id);
	if (!connected || is_from_node_address(info, c) || is_first_stream(t, hello)) {
		accept_instance(t, instance);
		if (!is_from_node_address(info, c))
			probe_address(t, info, c, instance);
		return false;
	}
	probe_address(t, info, c, instance);
	secure_conn_refuse_hello(c, 1, "netd retries automatically",
				 "another netd instance used this node's identity a moment ago");
	return true;
}

/* ---- this machine is the clone ---- */

void member_clone_on_hello_refused(struct member *m, json_t *reply)
{
	const char *other = field_string(reply, "twin");
	const char *from = field_string(reply, "from");

	if (!other || !member_consensus_is_running(m) || member_is_stopping(m) ||
	    m->twins->second == SECOND_TOLD || member_holds_lease(m))
		return; /* a machine that holds a lease is the accepted instance */
	snprintf(m->twins->failure, sizeof(m->twins->failure),
		 "another machine runs as %s: it answers at %s, and this machine connected from %s",
		 m->id.name, other, from ?: "here");
	m->twins->second = SECOND_TOLD; /* member_clone_detection_tick() stops the engine */
}

void member_clone_detection_tick(struct member *m)
{
	if (m->twins->second != SECOND_TOLD || !member_consensus_is_running(m) || member_is_stopping(m))
		return;
	m->twins->second = SECOND_ENDED;
	log_err("%s; " SECOND_REMEDY, m->twins->failure);
	member_own_node_fence(m);
	member_consensus_stop(m, nullptr);
}

const char *member_clone_describe_conflict(const struct member *m, const char **remedy)
{
	if (m->twins->second == SECOND_ENDED) {
		*remedy = SECOND_REMEDY;
		return m->twins->failure;
	}
	if (!m->twins->seen_ms || member_now_ms() - m->twins->seen_ms > SHOWN_MS)
		return nullptr;
	*remedy = COPY_REMEDY;
	return m->twins->text;
}
