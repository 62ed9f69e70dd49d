// SPDX-License-Identifier: GPL-2.0
/* Sets, clears and queries the replicated drain flag of a node. */
#include "member_drain.h"

#include <stdio.h>
#include <string.h>

#include "userland/lib/util/log.h"

#define ALWAYS "1"
#define NEVER  "0"

static const char *mark_key(char key[32], uint32_t node)
{
	snprintf(key, 32, "drain/%u", node);
	return key;
}

/* Format the flag value for a drain that ends when the node reboots. */
static void format_incarnation(char text[24], const struct node_info *info)
{
	snprintf(text, 24, "%016llx", (unsigned long long)info->incarnation);
}

static struct kddm_set *nodes_of(struct member *m)
{
	return kddm_set_by_id(member_kddm(m), NODES_TYPE_ID);
}

static bool mark_is(struct member *m, uint32_t node, const char *wanted)
{
	char key[32], value[32];

	return member_conf(m, mark_key(key, node), value, sizeof(value)) && !strcmp(value, wanted);
}

bool member_drained(struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_get(nodes_of(m), node);
	char life[24];

	if (!info)
		return false;
	format_incarnation(life, info);
	return mark_is(m, node, ALWAYS) || mark_is(m, node, life);
}

bool member_drain(struct member *m, uint32_t node, bool until_boot, member_done_fn *done, void *arg)
{
	const struct node_info *info = nodes_get(nodes_of(m), node);
	char key[32], life[24];

	if (!info || mark_is(m, node, ALWAYS) || (until_boot && member_drained(m, node)))
		return false;
	format_incarnation(life, info);
	member_conf_set(m, mark_key(key, node), until_boot ? life : ALWAYS, done, arg);
	return true;
}

void member_drain_end(struct member *m, uint32_t node, member_done_fn *done, void *arg)
{
	char key[32];

	member_conf_set(m, mark_key(key, node), NEVER, done, arg);
}

static void mark_cleared(void *arg, const struct member_error *error)
{
	(void)arg;
	if (error)
		log_warn(
			"cannot clear the drain flag of a node that left, so it may still be drained when it "
			"rejoins: %s",
			error->text);
}

/* Clear the flag when a node leaves, because another machine may join under the same name. */
static void node_changed(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct node_info *was = old->value, *is = obj->value;
	struct member *m = arg;
	char key[32], value[32];

	if (was->state == is->state || (was->state != NODE_LEFT && is->state != NODE_LEFT) ||
	    !member_is_leader(m) || !member_conf(m, mark_key(key, is->number), value, sizeof(value)) ||
	    !strcmp(value, NEVER))
		return;
	member_drain_end(m, is->number, mark_cleared, m);
}

static const struct kddm_linker node_linker = {
	.update = node_changed,
};

void member_drain_new(struct member *m)
{
	kddm_link(nodes_of(m), &node_linker, m);
}
