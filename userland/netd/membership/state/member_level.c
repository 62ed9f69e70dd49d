// SPDX-License-Identifier: GPL-2.0
/*
 * Records the feature level of each node, and refuses nodes that are too old; see member_level.h.
 *
 * The level is the entry "level/RAFT_ID" of `conf`; a node without an entry has LEVEL_UNRECORDED. A
 * node publishes its own level. A node that receives a hello corrects the entry, which covers a downgrade and
 * records a joining node before that node has a number.
 *
 * The hellos of this node state the lowest level that the cluster's state permits. An older node therefore refuses this
 * node's connections too, and cannot renew its lease over them while its votes are refused.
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

/* Releases up to 0.2 have this level, and have stored no entry. */
constexpr unsigned int LEVEL_UNRECORDED = 1;

struct member_levels {
	struct retry publish;
	uint64_t refused; /* the Raft ID of the last node whose protocol did not match, until it returns */
	char failure[TRANSPORT_ADDRESS_MAX + 384];
	const char *remedy;
	bool is_adjacent;    /* only the cluster's state excludes that node */
	unsigned int needed; /* see member_need_feature_level() */
	char needed_by[160];
	bool is_cut[NODES_MAX + 1]; /* the connections from before the node's refusal were closed */
};

static const char *level_key(char key[KEY_SIZE], uint64_t raft_id)
{
	snprintf(key, KEY_SIZE, KEY_PREFIX "%016llx", (unsigned long long)raft_id);
	return key;
}

static unsigned int recorded_level(struct member *m, uint64_t raft_id)
{
	char key[KEY_SIZE];

	return member_get_setting_uint_or_default(m, level_key(key, raft_id), LEVEL_UNRECORDED);
}

unsigned int member_node_feature_level(struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, node);

	return node == m->self ? member_protocol : info ? recorded_level(m, info->raft_id) : LEVEL_UNRECORDED;
}

/* Returns a table that has objects and needs more than `level`, or NULL. */
static const struct kddm_set_descriptor *table_above(struct member *m, unsigned int level)
{
	struct kddm_set *set;
	uint16_t id = 0;

	while ((set = kddm_next_set(m->kddm, &id)))
		if (kddm_get_set_descriptor(set)->level > level && kddm_count_objects(set))
			return kddm_get_set_descriptor(set);
	return nullptr;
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

/* ---- the lowest level ---- */

void member_need_feature_level(struct member *m, unsigned int level, const char *cause)
{
	m->levels->needed = level;
	snprintf(m->levels->needed_by, sizeof(m->levels->needed_by), "%s", cause);
}

/* Returns what the cluster uses although `level` lacks it, or NULL. The text is valid until the next call. */
static const char *state_above(struct member *m, unsigned int level)
{
	const struct kddm_set_descriptor *table = level < member_protocol ? table_above(m, level) : nullptr;
	static char text[80];

	if (!table)
		return level < m->levels->needed ? m->levels->needed_by : nullptr;
	snprintf(text, sizeof(text), "the cluster uses the table `%s`", table->name);
	return text;
}

unsigned int member_lowest_feature_level(struct member *m)
{
	unsigned int level = member_protocol_min;

	while (level < member_protocol && state_above(m, level))
		level++;
	return level;
}

const char *member_why_node_is_refused(struct member *m, const struct node_info *info)
{
	const unsigned int level = member_node_feature_level(m, info->number);

	if (level == LEVEL_UNRECORDED &&
	    info->state != NODE_DEAD) /* its entry may not have been written yet */
		return nullptr;
	return level < member_protocol_min ? "this node is more than one release ahead"
					   : state_above(m, level);
}

/* A node can return to an earlier release just before the cluster begins to use the current one. */
static void cut_refused_nodes(struct member *m)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;
		const bool is_refused = member_node_has_feature_level(m, info->number, member_protocol_min) &&
					member_why_node_is_refused(m, info);

		if (is_refused && !m->levels->is_cut[info->number]) {
			member_disconnect_peer_deferred(m, info->number);
			member_raft_close_links_to_node(m, info->raft_id);
		}
		m->levels->is_cut[info->number] = is_refused;
	}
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

		if (info->state == NODE_LEFT && recorded_level(m, info->raft_id) != LEVEL_UNRECORDED)
			kddm_require(b, kddm_remove(b, m->conf, level_key(key, info->raft_id), KEY_SIZE - 1,
						    KDDM_ANY));
	}
	snprintf(value, sizeof(value), "%u", level);
	kddm_require(b, kddm_put(b, m->conf, level_key(key, raft_id), KEY_SIZE - 1, value, strlen(value),
				 KDDM_ANY));
	kddm_batch_submit(b, nullptr, nullptr);
}

static void correct_level(struct member *m, uint64_t raft_id, unsigned int level)
{
	if (raft_id && member_has_caught_up(m) && recorded_level(m, raft_id) != level)
		record_level(m, raft_id, level);
}

/* After its upgrade, a refused node may connect only to the leader, so its hello cannot be awaited. */
static bool has_returned(struct member *m, uint64_t raft_id)
{
	const struct node_info *info = nodes_find_by_raft_id(m->nodes, raft_id);

	return info && info->state == NODE_UP && member_holds_lease(m) &&
	       !member_why_node_is_refused(m, info);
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
	cut_refused_nodes(m);
}

/* ---- nodes of other releases ---- */

/* The node is named by its address, because a netd that all others refuse never reads its table of nodes. */
static void note_refusal(struct member *m, uint64_t raft_id, const char *address, unsigned int level)
{
	struct member_levels *l = m->levels;
	const char *cause = level >= member_protocol_min ? state_above(m, level) : nullptr;

	if (!m->raft || kddm_raft_role(m->raft, raft_id) < 0)
		return;
	l->refused = raft_id;
	l->is_adjacent = cause;
	l->remedy = cause ? "upgrade netssi on that node" : MEMBER_VERSION_REMEDY;
	snprintf(l->failure, sizeof(l->failure),
		 "the node at %s runs a release that is too %s to share a cluster with this node%s%s",
		 address, level < member_protocol ? "old" : "new", cause ? ": " : "", cause ?: "");
	if (level > LEVEL_UNRECORDED && level < member_protocol)
		correct_level(m, raft_id, level);
}

void member_record_version_mismatch(struct member *m, json_t *hello)
{
	note_refusal(m, member_get_json_hex_field(hello, "raft_id"), field_text(hello, "address"),
		     (unsigned int)field_int(hello, "v"));
}

/* Every release refuses with the text of member_describe_protocol_mismatch(). */
void member_record_version_refusal(struct member *m, uint64_t raft_id, const char *address, json_t *reply)
{
	unsigned int level;

	if (sscanf(field_text(reply, "error"), "the contacted node supports protocol %*u to %u", &level) ==
		    1 &&
	    level < member_protocol)
		note_refusal(m, raft_id, address, level);
}

bool member_refuse_if_version_too_old(struct member *m, struct secure_conn *c, json_t *hello,
				      const char *purpose)
{
	const unsigned int level = (unsigned int)field_int(hello, "v");
	const uint64_t raft_id = member_get_json_hex_field(hello, "raft_id");
	const char *cause = state_above(m, level);
	char text[256];

	if (cause) {
		snprintf(text, sizeof(text), "%s, which the connecting node's release does not know", cause);
		member_record_version_mismatch(m, hello);
		member_refuse_hello(m, c, "upgrade the node", text);
		return true;
	}
	if (nodes_find_by_raft_id(m->nodes, raft_id) || !strcmp(purpose, "join"))
		correct_level(m, raft_id, level);
	return false;
}

const char *member_version_describe_failure(const struct member *m, const char **remedy)
{
	const struct member_levels *l = m->levels;

	/* With a quorum, the level is recorded, and every node reports it. */
	if (!l->refused || !m->raft || kddm_raft_role(m->raft, l->refused) < 0 ||
	    (l->is_adjacent && member_holds_lease(m)))
		return nullptr;
	*remedy = l->remedy;
	return l->failure;
}

void member_feature_level_init(struct member *m)
{
	m->levels = must(calloc(1, sizeof(*m->levels)));
}
