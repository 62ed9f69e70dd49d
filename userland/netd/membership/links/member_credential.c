// SPDX-License-Identifier: GPL-2.0
/*
 * The credentials of single nodes. All members share the cluster key, so it cannot tell a member that was down during
 * a removal from the removed node. Each node therefore keeps a secret in STATE_DIR/credential, with which it can fetch
 * the current key, and nothing else.
 *
 * The `conf` entry "credential.NUMBER" is "RAFT-ID GENERATION NAME VERIFIER". The verifier is derived from the secret.
 * It is the TLS key of the identity "node-NAME", and the hello then carries the secret, which other members, present
 * or former, do not know. GENERATION is that of the cluster key at the time of writing.
 *
 * The rotation that follows a removal sets GENERATION to 0. A node that has left without such an entry still has the key.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/error_kind.h"

#define IDENTITY_PREFIX "node-"
static constexpr unsigned int PUBLISH_MS = 1000;
static constexpr size_t HEX_SIZE = 2 * KEYS_BYTES + 1;

struct credential {
	uint64_t raft_id;
	unsigned int generation;
	char name[KEYS_NAME_SIZE], verifier[HEX_SIZE];
};

struct member_credential {
	char secret[HEX_SIZE]; /* "" if there is none */
	uint8_t verifier[KEYS_BYTES];
	char name[KEYS_NAME_SIZE];
	bool is_spent; /* another node has seen the secret */
	struct retry publish;
};

/* ---- the entries ---- */

static const char *entry_key(char key[32], uint32_t node)
{
	snprintf(key, 32, "credential.%u", node);
	return key;
}

/* Returns false if the node has no entry. One that an earlier node with its number has left does not count. */
static bool find_entry(struct member *m, const struct node_info *info, struct credential *c)
{
	char key[32], text[160];

	return member_get_setting(m, entry_key(key, info->number), text, sizeof(text)) &&
	       sscanf(text, "%" SCNx64 " %u %16s %64s", &c->raft_id, &c->generation, c->name, c->verifier) ==
		       4 &&
	       c->raft_id == info->raft_id;
}

static void put_entry(struct member *m, struct kddm_batch *b, uint32_t node, const struct credential *c)
{
	char key[32], text[160];

	entry_key(key, node);
	snprintf(text, sizeof(text), "%" PRIx64 " %u %s %s", c->raft_id, c->generation, c->name, c->verifier);
	kddm_require(b, kddm_put(b, m->conf, key, strlen(key), text, strlen(text), KDDM_ANY));
}

bool member_credential_awaits_revocation(struct member *m, const struct node_info *info)
{
	struct credential c;

	return info->state == NODE_LEFT && (!find_entry(m, info, &c) || c.generation);
}

/* The verifier stays, so that the node can learn of its removal. */
void member_credential_revoke(struct member *m, struct kddm_batch *b, const struct node_info *info)
{
	struct credential c;

	if (!find_entry(m, info, &c))
		c = (struct credential){info->raft_id, .name = "-", .verifier = "-"};
	c.generation = 0;
	put_entry(m, b, info->number, &c);
}

bool member_credential_is_valid(struct member *m, const struct node_info *info)
{
	struct credential c;

	return info->state != NODE_LEFT && find_entry(m, info, &c) &&
	       c.generation >= member_key_rotation_last_manual(m);
}

/* ---- this node's credential ---- */

static const char *secret_path(const struct member *m, char path[256])
{
	snprintf(path, 256, "%s/credential", m->state_dir);
	return path;
}

static int derive_verifier(const char *secret, uint8_t verifier[KEYS_BYTES])
{
	uint8_t raw[KEYS_BYTES];

	if (strlen(secret) != 2 * sizeof(raw) || member_decode_hex(secret, raw, sizeof(raw)) < 0)
		return -EINVAL;
	keys_derive(raw, "netssi credential 1", verifier, KEYS_BYTES);
	OPENSSL_cleanse(raw, sizeof(raw));
	return 0;
}

void member_credential_load(struct member *m)
{
	char path[256];
	_close_ int fd = open(secret_path(m, path), O_RDONLY | O_CLOEXEC);
	struct member_credential *own = m->credential;

	*own = (struct member_credential){};
	if (read(fd, own->secret, HEX_SIZE - 1) < 0 || derive_verifier(own->secret, own->verifier) < 0)
		*own->secret = '\0';
	else
		keys_name(own->verifier, own->name);
}

void member_credential_init(struct member *m)
{
	m->credential = must(calloc(1, sizeof(*m->credential)));
}

void member_credential_delete(struct member *m)
{
	char path[256];

	unlink(secret_path(m, path));
	member_credential_load(m);
}

static void create_secret(struct member *m)
{
	char path[256], secret[HEX_SIZE];
	uint8_t raw[KEYS_BYTES];

	if (keys_random(raw) < 0)
		return;
	member_encode_hex(raw, sizeof(raw), secret);
	if (keys_file_write(secret_path(m, path), secret) == 0) /* a full disk is reported elsewhere */
		member_credential_load(m);
	OPENSSL_cleanse(raw, sizeof(raw));
	OPENSSL_cleanse(secret, sizeof(secret));
}

static bool is_published(struct member *m, const struct node_info *self)
{
	struct credential c;

	return member_credential_is_valid(m, self) && find_entry(m, self, &c) &&
	       !strcmp(c.name, m->credential->name) && !m->credential->is_spent;
}

void member_credential_tick(struct member *m)
{
	const struct node_info *self = member_own_node_info(m);
	struct member_credential *own = m->credential;
	struct credential c = {m->id.raft_id, m->keys.generation ?: 1};
	struct kddm_batch *b;

	if (member_get_own_status(m) != MEMBER_LIVE || !self || self->state != NODE_UP ||
	    is_published(m, self) || c.generation < member_key_rotation_last_manual(m) ||
	    retry_step(&own->publish, PUBLISH_MS, member_now_ms()) != RETRY_TRY)
		return;
	if (!*own->secret || own->is_spent)
		create_secret(m);
	if (!*own->secret || own->is_spent)
		return;
	strcpy(c.name, own->name);
	member_encode_hex(own->verifier, sizeof(own->verifier), c.verifier);
	b = kddm_batch_new(m->kddm, true);
	put_entry(m, b, self->number, &c);
	kddm_batch_submit(b, nullptr, nullptr);
}

struct secure_conn *member_credential_connect(struct member *m, struct secure_connect_params params)
{
	struct member_credential *own = m->credential;
	char identity[SECURE_IDENTITY_MAX];

	if (!*own->secret)
		return nullptr;
	snprintf(identity, sizeof(identity), IDENTITY_PREFIX "%s", own->name);
	params.identity = identity;
	params.key = own->verifier;
	json_object_set_new(params.hello, "secret", json_string(own->secret));
	own->is_spent = true;
	return secure_connect(m->secure, &params);
}

/* ---- the credentials of other nodes ---- */

bool member_psk_identity_is_credential(const char *identity)
{
	return !strncmp(identity, IDENTITY_PREFIX, strlen(IDENTITY_PREFIX));
}

const struct node_info *member_credential_find(struct member *m, const char *identity,
					       uint8_t verifier[SECURE_KEY_BYTES])
{
	const struct kddm_object *obj;
	struct credential c;

	kddm_for_each(m->nodes, obj)
	{
		if (find_entry(m, obj->value, &c) && !strcmp(c.name, identity + strlen(IDENTITY_PREFIX)) &&
		    strlen(c.verifier) == HEX_SIZE - 1 &&
		    member_decode_hex(c.verifier, verifier, SECURE_KEY_BYTES) == 0)
			return obj->value;
	}
	return nullptr;
}

void member_handle_credential_hello(struct member *m, struct secure_conn *c, const char *identity,
				    json_t *hello)
{
	uint8_t expected[KEYS_BYTES], given[KEYS_BYTES];
	const struct node_info *info = member_credential_find(m, identity, expected);

	if (!info || derive_verifier(field_text(hello, "secret"), given) < 0 ||
	    CRYPTO_memcmp(given, expected, sizeof(given)))
		secure_conn_refuse_hello(c, KIND_FAILED, "use the cluster key",
					 "the node's credential is wrong");
	else if (info->state == NODE_LEFT)
		member_refuse_former_member(c);
	else if (!member_key_matches_tables(m)) /* they may lack the removal that the key follows */
		secure_conn_refuse_hello(c, KIND_BUSY, "try again later", "the contacted node is not ready");
	else if (!member_credential_is_valid(m, info))
		secure_conn_refuse_hello(c, KIND_FAILED, "use the cluster key",
					 "the node has missed a `netctl key rotate`");
	else
		member_handle_key_fetch_hello(m, c);
}
