// SPDX-License-Identifier: GPL-2.0
/*
 * Records the feature level of each node, and refuses nodes that are too old; see member_level.h.
 *
 * The level is the entry "level/RAFT_ID" of `conf`, which release 0.2 replicates too. A node publishes its own
 * level. A node that receives a hello corrects the entry, which covers a downgrade and records a joining node
 * before that node has a number.
 */
#include <stdio.h>
#include <string.h>

#include "member_int.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/sets/objects.h"

#define KEY_PREFIX "level/"
#define KEY_SIZE   (sizeof(KEY_PREFIX) + 16)
#define PUBLISH_MS 1000
#define PROBE_MS   3000

/* Release 0.1 has the same hello as 0.2, but does not know this request. */
#define PROBE "member.no_vote"

struct probe {
	struct member *m;
	uint32_t node;
	uint64_t instance; /* the run of netd that sent the last hello, or 0 */
	bool due;	   /* that run has not answered, and no request is pending */
	bool too_old;
};

struct member_levels {
	struct retry publish;
	struct probe probe[NODES_MAX + 1];
	char failure[NODES_NAME_SIZE + 80];
};

static const char too_old_remedy[] = "upgrade to release 0.2 first, or upgrade all nodes at the same time";

static const char *level_key(char key[KEY_SIZE], uint64_t raft_id)
{
	snprintf(key, KEY_SIZE, KEY_PREFIX "%016llx", (unsigned long long)raft_id);
	return key;
}

static unsigned int recorded_level(struct member *m, uint64_t raft_id)
{
	char key[KEY_SIZE];

	return member_conf_uint(m, level_key(key, raft_id), LEVEL_0_2);
}

unsigned int member_level(struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_get(m->nodes, node);

	return node == m->self ? member_protocol : info ? recorded_level(m, info->raft_id) : LEVEL_0_2;
}

/* Returns a table that has objects and needs more than `level`, or NULL. */
static const struct kddm_type *table_above(struct member *m, unsigned int level)
{
	struct kddm_set *set;
	uint16_t id = 0;

	while ((set = kddm_set_at(m->kddm, &id)))
		if (kddm_set_type(set)->level > level && kddm_count(set))
			return kddm_set_type(set);
	return NULL;
}

bool member_all_have_level(struct member *m, enum feature_level level)
{
	const struct kddm_object *obj;

	if (table_above(m, level - 1))
		return true;
	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state != NODE_LEFT && !member_has_level(m, info->number, level))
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
	kddm_submit(b, NULL, NULL);
}

/* ---- nodes that are too old ---- */

static void probe_answered(void *arg, int status, json_t *answer)
{
	struct probe *p = arg;
	const struct node_info *info = nodes_get(p->m->nodes, p->node);

	p->due = status && info && info->state == NODE_UP;
	if (status && !p->due)
		p->instance = 0; /* the next hello repeats the request */
	p->too_old = !status && json_object_get(answer, "error");
	if (!p->too_old || !info)
		return;
	member_drop(p->m, p->node);
	member_raft_drop(p->m, info->raft_id);
}

static bool predates_0_2(struct member *m, json_t *hello, const char *purpose)
{
	const struct node_info *info = nodes_by_raft_id(m->nodes, member_hex_field(hello, "raft_id"));
	uint64_t instance = member_hex_field(hello, "instance");
	struct probe *p = &m->levels->probe[info ? info->number : 0];
	/* The leader's hello arrives before a starting netd has read its table of nodes. */
	json_int_t node = info ? info->number : field_int(hello, "node");

	if (field_int(hello, "v") > LEVEL_0_2)
		return p->too_old = false;
	if (!strcmp(purpose, "query"))
		return !json_object_get(hello, "no_vote");
	if (!field_true(hello, "shares"))
		return p->too_old = true;
	if (node < 1 || node > NODES_MAX)
		return false;
	p = &m->levels->probe[node];
	if (p->instance == instance)
		return p->too_old;
	*p = (struct probe){.m = m, .node = (uint32_t)node, .instance = instance, .due = true};
	return false;
}

/* A netd that has just started receives hellos before it can send requests. */
static void send_probes(struct member *m)
{
	for (struct probe *p = m->levels->probe; p <= m->levels->probe + NODES_MAX; p++) {
		json_t *request = p->due ? json_object() : NULL;

		if (!request)
			continue;
		p->due = false;
		peer_call(m->peers, p->node, PROBE, request, PROBE_MS, probe_answered, p);
		json_decref(request);
	}
}

void member_level_tick(struct member *m)
{
	if (!member_ready(m))
		return;
	if (recorded_level(m, m->id.raft_id) != member_protocol &&
	    retry_step(&m->levels->publish, PUBLISH_MS, member_now_ms()) == RETRY_TRY)
		record_level(m, m->id.raft_id, member_protocol);
	send_probes(m);
}

static void answer_probe(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	peer_call_answer(call, json_object());
}

bool member_level_refuses(struct member *m, struct secure_conn *c, json_t *hello, const char *purpose)
{
	unsigned int level = (unsigned int)field_int(hello, "v");
	uint64_t raft_id = member_hex_field(hello, "raft_id");
	const struct kddm_type *table = table_above(m, level);
	char text[128];

	if (predates_0_2(m, hello, purpose)) {
		member_refuse(m, c, too_old_remedy, "the connecting node runs a release before 0.2");
		return true;
	}
	if (table) {
		snprintf(text, sizeof(text),
			 "the cluster uses the table `%s`, which the connecting node's release does not know",
			 table->name);
		member_refuse(m, c, "upgrade the node", text);
		return true;
	}
	if (raft_id && member_ready(m) && recorded_level(m, raft_id) != level &&
	    (nodes_by_raft_id(m->nodes, raft_id) || !strcmp(purpose, "join")))
		record_level(m, raft_id, level);
	return false;
}

const char *member_level_failure(const struct member *m, const char **remedy)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_LEFT || !m->levels->probe[info->number].too_old)
			continue;
		snprintf(m->levels->failure, sizeof(m->levels->failure),
			 "%s runs a release before 0.2, which cannot share a cluster with this node",
			 info->name);
		*remedy = too_old_remedy;
		return m->levels->failure;
	}
	return NULL;
}

void member_level_new(struct member *m)
{
	m->levels = must(calloc(1, sizeof(*m->levels)));
	peer_handle(m->peers, PROBE, answer_probe, m);
}
