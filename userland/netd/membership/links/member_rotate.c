// SPDX-License-Identifier: GPL-2.0
/*
 * Rotation of the cluster key. The `cluster_key` entry in the `conf` table names the current key and
 * contains it, encrypted with the previous key: "GENERATION NAME OLD-NAME OLD-UNTIL-MS WRAPPED". Each node
 * switches to the new key when it applies the entry. Incoming connections may use the old key until
 * OLD-UNTIL-MS, so nodes need not switch at the same time.
 *
 * A node that was offline misses the entry, because the others now use a key it does not know (over TIPC it
 * receives nothing at all). It fetches the new key over TCP from a known member, authenticating with the
 * old key. After OLD-UNTIL-MS (immediately if 0) or a second rotation, the old key is rejected and an
 * administrator must intervene.
 *
 * When a removed node is out of the Raft configuration, and thus receives no further entry, the key is rotated without
 * overlap. The tables show whether that is still due, so a crash cannot skip it. Such an entry ends with the generation
 * of the last manual rotation, and a member that has had that key fetches the new one with its own credential.
 */
#include <errno.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/tables/engine/kddm_note.h"
#include "userland/lib/proto/messages/cluster.h"

#define ENTRY		"cluster_key"
#define NO_LEASE_MS	1500 /* after this long without a lease, check whether the key is outdated */
#define ASK_MS		1000
#define UNKNOWN_MS	3000 /* also check for this long after a peer used an unknown key */
#define SAME_KEY_MS	10000
#define LOG_INTERVAL_MS 30000
#define SPREAD_MS	5000 /* time for all live nodes to get the new key */
#define SPREAD_ASK_MS	200
#define NEW_LINKS_MS	3000
#define REVOKE_MS	300 /* lets every node apply a key before the next, which is encrypted with it */
#define ERROR_REFUSED                                                                              \
	"the other nodes reject this node's key: the cluster key was rotated while this node was " \
	"offline, and the old key has expired"
#define REMEDY_REFUSED                                                                     \
	"copy /etc/netssi/key from a member (mode 0600) and restart netd, or rejoin with " \
	"`netctl leave --force` and `netctl join`"
#define ERROR_REMOVED  "this node was removed from the cluster"
#define REMEDY_REMOVED "run `netctl leave`, and `netctl join` with a new token to add it again"

struct entry {
	unsigned int generation;
	char name[KEYS_NAME_SIZE], old_name[KEYS_NAME_SIZE];
	unsigned long long old_until_ms;
	char wrapped[KEYS_WRAP_SIZE];
	unsigned int last_manual;
};

struct member_rotating {
	struct member_rotation *rotation; /* rotation requested on this node */
	unsigned int has[NODES_MAX + 1];  /* key generation that each node last reported */
	uint64_t unknown_ms;		  /* when a peer last used an unknown key; 0: never */
	uint64_t alone_ms;		  /* when this node last held a lease, or started */
	struct secure_conn *asking;	  /* pending request for the current key */
	struct retry ask, tell, revoke;
	uint64_t followed; /* version of the entry that was last examined */
	bool has_seen_removal, is_removed;
	bool with_credential; /* `asking` uses it */
	/* when a member last confirmed that the key is current */
	uint64_t same_ms;
	size_t next;			    /* index of the next member to ask */
	bool refused;			    /* the other nodes reject this node's key */
	uint8_t (*ended)[SECURE_KEY_BYTES]; /* expired keys with connections to close */
	size_t n_ended;
	uint64_t ended_ms; /* when the last of those keys expired */
};

/* ---- the cluster_key entry ---- */

static bool entry_parse(const struct kddm_object *obj, struct entry *e)
{
	char text[256];
	int fields;

	if (!obj || obj->value_len >= sizeof(text))
		return false;
	memcpy(text, obj->value, obj->value_len);
	text[obj->value_len] = 0;
	fields = sscanf(text, "%u %16s %16s %llu %120s %u", &e->generation, e->name, e->old_name,
			&e->old_until_ms, e->wrapped, &e->last_manual);
	if (fields == 5)
		e->last_manual = e->generation;
	return fields >= 5;
}

static const struct kddm_object *entry_find(struct member *m)
{
	return kddm_find_object(m->conf, ENTRY, strlen(ENTRY));
}

unsigned int member_key_rotation_last_manual(struct member *m)
{
	struct entry e;

	return entry_parse(entry_find(m), &e) ? e.last_manual : 1;
}

bool member_key_matches_tables(struct member *m)
{
	struct entry e;

	return entry_parse(entry_find(m), &e) && !strcmp(e.name, m->keys.name);
}

/* Returns true if the tables name a later key than this node uses. */
static bool is_behind(struct member *m)
{
	struct entry e;

	return entry_parse(entry_find(m), &e) && strcmp(e.name, m->keys.name) &&
	       (m->keys.generation ? m->keys.generation < e.generation : !strcmp(e.old_name, m->keys.name));
}

static void forget_ended_keys(struct member_rotating *s)
{
	OPENSSL_clear_free(s->ended, s->n_ended * SECURE_KEY_BYTES);
	s->ended = nullptr;
	s->n_ended = 0;
}

static void end_connections(struct member *m)
{
	struct member_rotating *s = m->rotating;

	for (size_t i = 0; i < s->n_ended; i++)
		secure_close_conns_using_key(m->secure, s->ended[i]);
	forget_ended_keys(s);
}

/*
 * Retire an expired key. First open new peer links alongside the old ones, so that no call is lost. The
 * remaining connections with that key are closed later. A further rotation postpones that, because without an overlap only
 * the open Raft streams can tell the other nodes that the new key is committed.
 */
static void retire_key(struct member *m, const uint8_t key[SECURE_KEY_BYTES])
{
	struct member_rotating *s = m->rotating;
	const size_t size = s->n_ended * SECURE_KEY_BYTES;

	log_notice("the previous cluster key has expired");
	s->ended = must(OPENSSL_clear_realloc(s->ended, size, size + SECURE_KEY_BYTES));
	memcpy(s->ended[s->n_ended++], key, SECURE_KEY_BYTES);
	s->ended_ms = member_now_ms();
	peers_reauthenticate_links(m->peers);
}

/* Switch to a new key. On success (0), the key is on disk and in use. */
static int switch_key(struct member *m, const uint8_t key[SECURE_KEY_BYTES], unsigned int generation,
		      uint64_t old_until_ms)
{
	struct keyring before = m->keys;
	int r = keyring_rotate(&m->keys, key, generation, old_until_ms);

	if (r < 0) {
		OPENSSL_cleanse(&before, sizeof(before));
		log_err("cannot write the new cluster key to %s: %s; retrying", m->keys.path, strerror(-r));
		return r;
	}
	bearer_rekey(m->bearer, m->keys.key);
	m->rotating->refused = false;
	m->rotating->unknown_ms = 0;
	log_notice("the cluster key is now number %u, %s", generation, m->keys.name);
	if (before.old_until_ms) /* not expired yet, but only one old key is kept */
		retire_key(m, before.old);
	if (!old_until_ms)
		retire_key(m, before.key);
	OPENSSL_cleanse(&before, sizeof(before));
	return 0;
}

static void apply_key_entry(struct member *m)
{
	uint8_t key[SECURE_KEY_BYTES];
	struct entry e;

	if (!member_has_caught_up(m) || !m->keys.has_key || !entry_parse(entry_find(m), &e))
		return;
	if (!strcmp(e.name, m->keys.name)) { /* already in use, possibly installed manually */
		if (m->keys.generation != e.generation)
			keyring_store(&m->keys, m->keys.key, e.generation);
		return;
	}
	if (m->keys.generation >= e.generation || keys_unwrap(m->keys.key, e.wrapped, key) < 0)
		return;
	switch_key(m, key, e.generation, e.old_until_ms);
	OPENSSL_cleanse(key, sizeof(key));
}

/* Nodes with different keys cannot connect, so all should switch at the same moment and not at their next tick. */
void member_key_rotation_follow(struct member *m)
{
	const struct kddm_object *obj = entry_find(m);

	if (!obj || obj->version == m->rotating->followed || m->insecure)
		return;
	m->rotating->followed = obj->version;
	apply_key_entry(m);
}

/* ---- rotation, on the node that received the command ---- */

struct member_rotation {
	struct member *m;
	member_done_fn *done;
	void *arg;
	unsigned int generation; /* 0: not committed yet */
	struct retry spread;	 /* polls until all live nodes have the new key */
};

static void rotation_end(struct member *m)
{
	struct member_rotation *rot = m->rotating->rotation;

	m->rotating->rotation = nullptr;
	rot->done(rot->arg, nullptr);
	free(rot);
}

struct asked {
	struct member *m;
	uint32_t node;
};

static void on_generation(void *arg, int status, json_t *answer)
{
	struct asked *a = arg;

	if (!status)
		a->m->rotating->has[a->node] = DECODE(key_generation_reply, answer).generation;
	free(a);
}

static void handle_generation(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct member *m = arg;

	apply_key_entry(m);
	peer_call_send_reply(call, ENCODE(key_generation_reply, .generation = m->keys.generation));
}

static bool lacks_key(const struct member *m, const struct node_info *info)
{
	return info->state != NODE_LEFT && info->number != m->self &&
	       m->rotating->has[info->number] < m->keys.generation;
}

static void ask_generation(struct member *m, uint32_t node)
{
	struct asked *a = must(calloc(1, sizeof(*a)));
	json_t *request = json_object();

	*a = (struct asked){m, node};
	peer_call(m->peers, node, member_key_call.name, request, ASK_MS, on_generation, a);
	json_decref(request);
}

/* Wait until every live node has the new key, which normally takes only a moment. */
static void rotation_tick(struct member *m)
{
	struct member_rotation *rot = m->rotating->rotation;
	uint64_t now = member_now_ms();
	enum retry_step step;
	bool missing = false;
	const struct kddm_object *obj;

	if (!rot->generation)
		return;
	step = retry_step(&rot->spread, SPREAD_ASK_MS, now);
	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state != NODE_UP || !lacks_key(m, info))
			continue;
		missing = true;
		if (step == RETRY_TRY)
			ask_generation(m, info->number);
	}
	if (!missing || step == RETRY_GIVE_UP)
		rotation_end(m);
}

static void on_rotated(void *arg, const struct kddm_batch_result *result)
{
	struct member_rotation *rot = arg;
	struct member *m = rot->m;
	int r = kddm_result_error(result);

	if (!r) {
		apply_key_entry(m);
		rot->generation = m->keys.generation;
		rot->spread.until_ms = member_now_ms() + SPREAD_MS;
		rotation_tick(m);
		return;
	}
	m->rotating->rotation = nullptr;
	if (r == -ESTALE || r == -EEXIST)
		member_call_done_with_error(rot->done, rot->arg, 1, "check `netctl status`, then try again",
					    "the key was rotated by another node at the same time");
	else
		member_call_done_with_error(rot->done, rot->arg, r == -EAGAIN || r == -ETIMEDOUT ? 3 : 1,
					    "see `netctl status`", "the key %s: %s",
					    r == -ETIMEDOUT ? "may have been rotated" : "was not rotated",
					    strerror(-r));
	free(rot);
}

static int make_entry(struct member *m, unsigned int overlap_s, char *text, size_t size)
{
	unsigned long long until = overlap_s ? member_unix_time_ms() + overlap_s * 1000ull : 0;
	char wrapped[KEYS_WRAP_SIZE], name[KEYS_NAME_SIZE];
	uint8_t key[SECURE_KEY_BYTES];
	int r = keys_random(key);

	if (!r && !m->keys.generation) /* the key was installed manually and never rotated */
		r = keyring_store(&m->keys, m->keys.key, 1);
	if (!r)
		r = keys_wrap(m->keys.key, key, wrapped);
	keys_name(key, name);
	OPENSSL_cleanse(key, sizeof(key));
	if (!r && (size_t)snprintf(text, size, "%u %s %s %llu %s", m->keys.generation + 1, name, m->keys.name,
				   until, wrapped) >= size)
		r = -ENOSPC;
	return r;
}

static void put_entry(struct member *m, struct kddm_batch *b, const char *text)
{
	const struct kddm_object *obj = entry_find(m);

	kddm_require(b, kddm_put(b, m->conf, ENTRY, strlen(ENTRY), text, strlen(text),
				 obj ? obj->version : KDDM_ABSENT));
}

void member_rotate_cluster_key(struct member *m, unsigned int overlap_s, json_t *note, member_done_fn *done,
			       void *arg)
{
	struct member_rotation *rot;
	struct kddm_batch *b;
	char text[256];

	if (m->insecure || !m->keys.has_key) {
		member_call_done_with_error(done, arg, 1,
					    "start netd without --insecure and create a new cluster",
					    "an unencrypted cluster has no key");
		return;
	}
	apply_key_entry(m);
	if (!member_has_caught_up(m) || m->rotating->rotation || is_behind(m)) {
		member_call_done_with_error(
			done, arg, KIND_BUSY, "try again in a moment",
			"this node is still catching up or applying the previous rotation");
		return;
	}
	if (make_entry(m, overlap_s, text, sizeof(text)) < 0) {
		member_call_done_with_error(done, arg, 1, "see netd's log", "cannot generate a new key");
		return;
	}
	rot = must(calloc(1, sizeof(*rot)));
	*rot = (struct member_rotation){.m = m, .done = done, .arg = arg};
	m->rotating->rotation = rot;
	b = kddm_batch_new(m->kddm, true);
	kddm_batch_set_note(b, note);
	put_entry(m, b, text);
	kddm_batch_submit(b, on_rotated, rot);
}

/* ---- rotation after a removal ---- */

void member_key_rotation_on_removal(struct member *m)
{
	m->rotating->has_seen_removal = true;
}

static bool is_revocation_due(struct member *m)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		if (!member_credential_awaits_revocation(m, obj->value))
			continue;
		/* COMPAT(0.6): a rotation for an earlier removal would shut out a node that is down for its upgrade. */
		return m->rotating->has_seen_removal || member_all_have_feature_level(m, LEVEL_0_7);
	}
	m->rotating->has_seen_removal = false;
	return false;
}

bool member_key_is_known_to_removed_node(struct member *m)
{
	return !m->insecure && member_has_caught_up(m) && (is_revocation_due(m) || is_behind(m));
}

enum member_revocation member_get_revocation(struct member *m)
{
	return member_key_is_known_to_removed_node(m) ? REVOCATION_PENDING
	       : m->rotating->n_ended		      ? REVOCATION_CLOSING
						      : REVOCATION_DONE;
}

bool member_node_can_fetch_key(struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, node);

	return info && member_credential_is_valid(m, info);
}

/* A node that leaves may have to vote until it is out of the configuration. */
static bool is_any_removed_node_in_raft(struct member *m)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_LEFT && kddm_raft_role(m->raft, info->raft_id) >= 0)
			return true;
	}
	return false;
}

static void rotate_after_removal(struct member *m)
{
	struct member_rotating *s = m->rotating;
	const uint64_t now = member_now_ms();
	const struct kddm_object *obj;
	struct kddm_batch *b;
	char text[256];

	/* COMPAT(0.6): such a leader does not rotate, so the other nodes compete. */
	if (member_get_own_status(m) != MEMBER_LIVE || !is_revocation_due(m) ||
	    (!member_is_leader(m) && member_all_have_feature_level(m, LEVEL_0_7)))
		return;
	if (is_any_removed_node_in_raft(m) || is_behind(m) || now - s->ended_ms < REVOKE_MS ||
	    retry_step(&s->revoke, REVOKE_MS, now) != RETRY_TRY || make_entry(m, 0, text, sizeof(text)) < 0)
		return;
	snprintf(text + strlen(text), sizeof(text) - strlen(text), " %u", member_key_rotation_last_manual(m));
	b = kddm_batch_new(m->kddm, true);
	put_entry(m, b, text);
	kddm_for_each(m->nodes, obj)
	{
		if (member_credential_awaits_revocation(m, obj->value))
			member_credential_revoke(m, b, obj->value);
	}
	kddm_batch_submit(b, nullptr, nullptr);
}

void member_get_cluster_key_info(struct member *m, struct member_cluster_key_info *out)
{
	const struct kddm_object *obj;

	memset(out, 0, sizeof(*out));
	if (m->insecure || !m->keys.has_key)
		return;
	strcpy(out->name, m->keys.name);
	out->generation = m->keys.generation;
	out->old_until_ms = m->keys.old_until_ms;
	out->failure = m->rotating->is_removed ? ERROR_REMOVED
		       : m->rotating->refused  ? ERROR_REFUSED
					       : nullptr;
	out->remedy = m->rotating->is_removed ? REMEDY_REMOVED : REMEDY_REFUSED;
	kddm_for_each(m->nodes, obj) if (lacks_key(m, obj->value))
		out->without[out->n_without++] = ((const struct node_info *)obj->value)->number;
}

/* ---- expiry of the old key ---- */

static void expire_old_key(struct member *m)
{
	struct member_rotating *s = m->rotating;
	uint64_t now = member_now_ms();
	uint8_t old[SECURE_KEY_BYTES];

	if (s->n_ended && now - s->ended_ms > NEW_LINKS_MS)
		end_connections(m);
	memcpy(old, m->keys.old, sizeof(old));
	if (keyring_expire(&m->keys, member_unix_time_ms()))
		retire_key(m, old);
	OPENSSL_cleanse(old, sizeof(old));
}

/* ---- nodes that missed a rotation ---- */

/* Handle a member's reply that contains the current key, and switch to that key if it differs. */
static void handle_key_reply(struct member *m, json_t *reply)
{
	const char *text = field_string(reply, "key");
	const unsigned int generation = (unsigned int)field_int(reply, "generation");
	const uint64_t old_until_ms = (uint64_t)field_int(reply, "old_until_ms");
	uint8_t key[SECURE_KEY_BYTES];

	if (!text || strlen(text) != 2 * sizeof(key) || member_decode_hex(text, key, sizeof(key)) < 0)
		return;
	m->rotating->refused = false;
	if (!memcmp(key, m->keys.key, sizeof(key)))
		m->rotating->same_ms = member_now_ms();
	else if (generation > m->keys.generation ||
		 !m->rotating->with_credential) /* the other node may be behind */
		switch_key(m, key, generation, m->rotating->with_credential ? 0 : old_until_ms);
	OPENSSL_cleanse(key, sizeof(key));
}

static void ask_for_key(struct member *m, bool with_credential);

static void on_key(void *arg, int status, json_t *reply, int fd)
{
	struct member *m = arg;
	struct member_rotating *s = m->rotating;

	s->asking = nullptr;
	if (fd >= 0)
		close(fd);
	if (!status)
		handle_key_reply(m, reply);
	if (status == -EREMOTEIO && field_int(reply, "code") == 4) {
		s->is_removed = s->with_credential;
		member_leave_on_own_removal_confirmed(m);
		return;
	}
	if (status == -EACCES && !s->with_credential)
		ask_for_key(m, true);
	if (s->asking || (status != -EACCES && !(status == -EREMOTEIO && s->with_credential)))
		return;
	if (!s->refused)
		retry_now(&s->tell);
	if (retry_step(&s->tell, LOG_INTERVAL_MS, member_now_ms()) == RETRY_TRY)
		log_err(ERROR_REFUSED "; " REMEDY_REFUSED);
	s->refused = true;
}

/* The credential follows the refusal of the key, and goes to the same member. */
static void ask_for_key(struct member *m, bool with_credential)
{
	struct member_rotating *s = m->rotating;
	struct secure_connect_params c = {
		.address = member_known_addresses_get_nth(m, with_credential ? s->next - 1 : s->next++),
		.hello = member_make_hello(m, "key"),
		.done = on_key,
		.arg = m};

	s->with_credential = with_credential;
	if (c.address)
		s->asking = with_credential ? member_credential_connect(m, c) : secure_connect(m->secure, &c);
	json_decref(c.hello);
}

static void check_key_outdated(struct member *m)
{
	struct member_rotating *s = m->rotating;
	uint64_t now = member_now_ms();
	const bool missed = member_has_caught_up(m) && is_behind(m);
	bool old;

	if (member_holds_lease(m) && !missed) { /* a connected node learns of rotations from the log */
		s->alone_ms = now;
		s->refused = s->is_removed = false;
		return;
	}
	old = missed || member_leave_is_pending(m) || (s->unknown_ms && now - s->unknown_ms < UNKNOWN_MS) ||
	      (now - s->alone_ms > NO_LEASE_MS && !(s->same_ms && now - s->same_ms < SAME_KEY_MS));
	if (old && !s->asking && member_known_addresses_get_nth(m, 0) &&
	    retry_step(&s->ask, ASK_MS, now) == RETRY_TRY)
		ask_for_key(m, false);
}

void member_key_rotation_on_unknown_key(struct member *m)
{
	m->rotating->unknown_ms = member_now_ms();
}

/* Send the current key to a node that has authenticated with a valid key or with its credential. */
void member_handle_key_fetch_hello(struct member *m, struct secure_conn *c)
{
	char key[2 * SECURE_KEY_BYTES + 1];

	if (m->insecure) {
		secure_conn_refuse_hello(c, 1, "no action is needed",
					 "this cluster is unencrypted and has no key");
		return;
	}
	member_encode_hex(m->keys.key, sizeof(m->keys.key), key);
	secure_conn_reply_and_close(c,
				    json_pack("{ss si sI}", "key", key, "generation", (int)m->keys.generation,
					      "old_until_ms", (json_int_t)m->keys.old_until_ms));
	OPENSSL_cleanse(key, sizeof(key));
}

/* ---- lifecycle ---- */

void member_key_rotation_init(struct member *m)
{
	m->rotating = must(calloc(1, sizeof(*m->rotating)));
	peer_register_call_handler(m->peers, member_key_call.name, handle_generation, m);
}

void member_key_rotation_reset_state(struct member *m)
{
	memset(m->rotating, 0, sizeof(*m->rotating));
	m->rotating->alone_ms = member_now_ms();
	member_credential_load(m);
}

void member_key_rotation_tick(struct member *m)
{
	if (!member_consensus_is_running(m))
		return;
	if (member_has_caught_up(m))
		bearer_tolerance(m->bearer, member_get_setting_uint(m, "tolerance_ms"));
	if (m->insecure)
		return;
	apply_key_entry(m);
	if (m->rotating->rotation)
		rotation_tick(m);
	rotate_after_removal(m);
	member_credential_tick(m);
	expire_old_key(m);
	check_key_outdated(m);
}

void member_key_rotation_stop(struct member *m)
{
	struct member_rotating *s = m->rotating;

	if (s->asking)
		secure_connect_cancel(s->asking);
	s->asking = nullptr;
	forget_ended_keys(s);
	if (s->rotation && s->rotation->generation)
		rotation_end(m);
}
