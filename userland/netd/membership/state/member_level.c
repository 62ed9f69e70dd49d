// SPDX-License-Identifier: GPL-2.0
/*
 * Records the feature level of each node, and refuses nodes that are too old; see member_level.h.
 *
 * The level is the entry "level/RAFT_ID" of `conf`; a node without an entry last ran release 0.2 or older. A
 * node publishes its own level. A node that receives a hello corrects the entry, which covers a downgrade and
 * records a joining node before that node has a number.
 */
#include <stdio.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/tables/records/objects.h"

#define KEY_PREFIX "level/"
#define KEY_SIZE   (sizeof(KEY_PREFIX) + 16)
#define PUBLISH_MS 1000

struct member_levels {
	struct retry publish;
	uint64_t refused; /* the Raft ID of the last node whose protocol did not match, until it returns */
	char failure[TRANSPORT_ADDRESS_MAX + 128];
};

static const char *level_key(char key[KEY_SIZE], uint64_t raft_id)
{
	snprintf(key, KEY_SIZE, KEY_PREFIX "%016llx", (unsigned long long)raft_id);
	return key;
}

static unsigned int recorded_level(struct member *m, uint64_t raft_id)
{
	char key[KEY_SIZE];

	return member_get_setting_uint_or_default(m, level_key(key, raft_id), LEVEL_0_2);
}

unsigned int member_node_feature_level(struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, node);

	return node == m->self ? member_protocol : info ? recorded_level(m, info->raft_id) : LEVEL_0_2;
}

/* Returns a table that has objects and needs more than `level`, or NULL. */
static const struct kddm_set_descriptor *table_above(struct member *m, unsigned int level)
{
	struct kddm_set *set;
	uint16_t id = 0;

	while ((set = kddm_next_set(m->kddm, &id)))
		if (kddm_get_set_descriptor(set)->level > level && kddm_count_objects(set))
			return kddm_get_set_descriptor(set);
	return NULL;
}

bool member_all_have_feature_level(struct member *m, enum feature_level level)
{
	const struct kddm_object *obj;

	if (table_above(m, level - 1))
		return true;
	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state != NODE_LEFT && !member_node_has_feature_level(m, info->number, level))
			return false;
	}
	return true;
}

/* ---- recording ---- */

/* Every join adds an entry, so each write also removes the entries of the nodes that have left. */
static void record_level(struct member *m, uint64_t raft_id, unsigned int level)
{
	struct kddm_batch *b = kddm_batch_new(m->kddm, false);
	const struct kddm_object *obj;
	char key[KEY_SIZE], value[16];

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_LEFT && recorded_level(m, info->raft_id) != LEVEL_0_2)
			kddm_remove(b, m->conf, level_key(key, info->raft_id), KEY_SIZE - 1, KDDM_ANY);
	}
	snprintf(value, sizeof(value), "%u", level);
	kddm_put(b, m->conf, level_key(key, raft_id), KEY_SIZE - 1, value, strlen(value), KDDM_ANY);
	kddm_batch_submit(b, NULL, NULL);
}

/* After its upgrade, a refused node may connect only to the leader, so its hello cannot be awaited. */
static bool has_returned(struct member *m, uint64_t raft_id)
{
	const struct node_info *info = nodes_find_by_raft_id(m->nodes, raft_id);

	return info && info->state == NODE_UP && member_holds_lease(m) &&
	       recorded_level(m, raft_id) >= member_protocol_min;
}

void member_feature_level_tick(struct member *m)
{
	if (!member_has_caught_up(m))
		return;
	if (recorded_level(m, m->id.raft_id) != member_protocol &&
	    retry_step(&m->levels->publish, PUBLISH_MS, member_now_ms()) == RETRY_TRY)
		record_level(m, m->id.raft_id, member_protocol);
	if (m->levels->refused && has_returned(m, m->levels->refused))
		m->levels->refused = 0;
}

/* ---- nodes of other releases ---- */

/* The node is named by its address, because a netd that all others refuse never reads its table of nodes. */
void member_record_version_mismatch(struct member *m, json_t *hello)
{
	uint64_t raft_id = member_get_json_hex_field(hello, "raft_id");

	if (!m->raft || kddm_raft_role(m->raft, raft_id) < 0)
		return;
	m->levels->refused = raft_id;
	snprintf(m->levels->failure, sizeof(m->levels->failure),
		 "the node at %s runs a release that is too %s to share a cluster with this node",
		 field_text(hello, "address"), field_int(hello, "v") < member_protocol ? "old" : "new");
}

bool member_refuse_if_version_too_old(struct member *m, struct secure_conn *c, json_t *hello,
				      const char *purpose)
{
	unsigned int level = (unsigned int)field_int(hello, "v");
	uint64_t raft_id = member_get_json_hex_field(hello, "raft_id");
	const struct kddm_set_descriptor *table = table_above(m, level);
	char text[128];

	if (table) {
		snprintf(text, sizeof(text),
			 "the cluster uses the table `%s`, which the connecting node's release does not know",
			 table->name);
		member_refuse_hello(m, c, "upgrade the node", text);
		return true;
	}
	if (raft_id && member_has_caught_up(m) && recorded_level(m, raft_id) != level &&
	    (nodes_find_by_raft_id(m->nodes, raft_id) || !strcmp(purpose, "join")))
		record_level(m, raft_id, level);
	return false;
}

const char *member_version_describe_failure(const struct member *m, const char **remedy)
{
	if (!m->levels->refused || !m->raft || kddm_raft_role(m->raft, m->levels->refused) < 0)
		return NULL;
	*remedy = MEMBER_VERSION_REMEDY;
	return m->levels->failure;
}

void member_feature_level_init(struct member *m)
{
	m->levels = must(calloc(1, sizeof(*m->levels)));
}
