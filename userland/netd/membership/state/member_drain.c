// SPDX-License-Identifier: GPL-2.0
/* Sets, clears and queries the replicated drain flag of a node. */
#include "member_drain.h"

#include <stdio.h>
#include <string.h>

#include "member_shutdown.h"
#include "userland/lib/util/log.h"
#include "userland/netd/tables/records/objects.h"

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
	return kddm_find_set_by_id(member_get_replicated_tables(m), NODES_TYPE_ID);
}

static bool mark_is(struct member *m, uint32_t node, const char *wanted)
{
	char key[32], value[32];

	return member_get_setting(m, mark_key(key, node), value, sizeof(value)) && !strcmp(value, wanted);
}

bool member_node_is_drained(struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_find_by_number(nodes_of(m), node);
	char life[24];

	if (!info)
		return false;
	format_incarnation(life, info);
	return mark_is(m, node, ALWAYS) || mark_is(m, node, life);
}

bool member_node_refuses_apps(struct member *m, uint32_t node)
{
	return member_node_is_drained(m, node) || member_cluster_is_shut_down(m);
}

bool member_drain_set_flag(struct member *m, uint32_t node, bool until_boot, struct json_t *note,
			   member_done_fn *done, void *arg)
{
	const struct node_info *info = nodes_find_by_number(nodes_of(m), node);
	char key[32], life[24];

	if (!info || mark_is(m, node, ALWAYS) || (until_boot && member_node_is_drained(m, node)))
		return false;
	format_incarnation(life, info);
	member_set_with_note(m, mark_key(key, node), until_boot ? life : ALWAYS, note, done, arg);
	return true;
}

void member_drain_clear_flag(struct member *m, uint32_t node, struct json_t *note, member_done_fn *done,
			     void *arg)
{
	char key[32];

	member_set_with_note(m, mark_key(key, node), NEVER, note, done, arg);
}

/* ---- drains that outlast a rolling operation ---- */

static const char *keep_key(char key[32], uint32_t node)
{
	snprintf(key, 32, "drain-keep/%u", node);
	return key;
}

static uint64_t version_of(struct member *m, const char *key)
{
	const struct kddm_object *obj = kddm_find_object(
		kddm_find_set_by_id(member_get_replicated_tables(m), OBJECT_CONF), key, strlen(key));

	return obj ? obj->version : 0;
}

/*
 * Returns the flag value that an administrator has asked for since the flag was last written, or NEVER. Any
 * resume thus cancels the request.
 */
static const char *kept_mark(struct member *m, uint32_t node, char value[64])
{
	char keep[32], mark[32];

	if (!member_get_setting(m, keep_key(keep, node), value, 64) ||
	    version_of(m, keep) < version_of(m, mark_key(mark, node)))
		return NEVER;
	value[strcspn(value, " ")] = '\0';
	return value;
}

/* The value includes the flag's version, because writing an unchanged value has no effect. */
void member_drain_mark_admin_requested(struct member *m, uint32_t node, bool until_boot, member_done_fn *done,
				       void *arg)
{
	const struct node_info *info = nodes_find_by_number(nodes_of(m), node);
	char key[32], life[24] = ALWAYS, value[64];

	if (info && until_boot && strcmp(kept_mark(m, node, value), ALWAYS))
		format_incarnation(life, info);
	snprintf(value, sizeof(value), "%s %llu", life,
		 (unsigned long long)version_of(m, mark_key(key, node)));
	member_set_setting(m, keep_key(key, node), value, done, arg);
}

void member_drain_clear_unless_admin_requested(struct member *m, uint32_t node, struct json_t *note,
					       member_done_fn *done, void *arg)
{
	char key[32], value[64];

	member_set_with_note(m, mark_key(key, node), kept_mark(m, node, value), note, done, arg);
}

/* ---- nodes that leave ---- */

static void cleared_at_leave(void *arg, const struct member_error *error)
{
	/* The write fails if the leader itself has left. The next join then clears the flag. */
}

static void cleared_at_join(void *arg, const struct member_error *error)
{
	if (error)
		log_warn("cannot clear the drain flag of a node that has rejoined: %s; run `netctl resume` "
			 "on that node",
			 error->text);
}

/* Clear the flag when a node leaves, because another machine may join under the same name. */
static void node_changed(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct node_info *was = old->value, *is = obj->value;
	struct member *m = arg;
	char key[32], value[32];

	if (was->state == is->state || (was->state != NODE_LEFT && is->state != NODE_LEFT) ||
	    !member_is_leader(m) || !member_get_setting(m, mark_key(key, is->number), value, sizeof(value)) ||
	    !strcmp(value, NEVER))
		return;
	member_drain_clear_flag(m, is->number, nullptr,
				is->state == NODE_LEFT ? cleared_at_leave : cleared_at_join, m);
}

static const struct kddm_observer_ops node_linker = {
	.update = node_changed,
};

void member_drain_init(struct member *m)
{
	kddm_add_observer(nodes_of(m), &node_linker, m);
}
