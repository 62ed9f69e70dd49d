// SPDX-License-Identifier: GPL-2.0
/* The changes of a volume's state. */
#include <string.h>

#include "events.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/tables/records/volume_table.h"

static void add(const struct table_change *c, uint32_t node, struct event e)
{
	char name[APP_NAME_MAX];

	tables_key_to_app_name(c->obj, name);
	e.group = e.important ? EVENTS_RARE : EVENTS_ROUTINE;
	e.type = "volume";
	e.object = name;
	e.node = node ? member_node_name(c->netd->member, node) : nullptr;
	history_add(c->batch, &e);
}

/* Returns NULL for a copy that works. */
static const char *fault_of(struct member *m, const struct volume_copy *copy, char text[SENTENCE_SIZE])
{
	const char *node = member_node_name(m, copy->node);

	if (copy->node && !member_node_is_alive(m, copy->node))
		return events_format(text, "node %s is down", node);
	return copy->report.failed
		       ? events_format(text, "the copy on %s has failed: %s", node, copy->report.error)
		       : nullptr;
}

static void add_roles(const struct table_change *c, const struct volume_table_record *was,
		      const struct volume_table_record *is)
{
	const bool changes_owner = was->owner.node != is->owner.node;
	const bool is_planned = member_node_refuses_apps(c->netd->member, was->mirror.node);
	char text[SENTENCE_SIZE];
	const char *fault = fault_of(c->netd->member, changes_owner ? &was->owner : &was->mirror, text);

	if (changes_owner)
		add(c, is->owner.node,
		    (struct event){.event = fault ? "failover" : "handed-over",
				   .important = fault,
				   .cause = fault ?: "a migration, a start or a command",
				   .detail = was->phase < VOLUME_MIRRORED
						     ? "the new owner's copy may lack the latest writes"
					     : fault ? "the mirror became the owner; no synced write was lost"
						     : nullptr});
	else if (was->phase == VOLUME_MIRRORED && is->phase == VOLUME_ALONE)
		add(c, is->owner.node,
		    (struct event){.event = "degraded",
				   .important = (fault || was->mirror.node == is->mirror.node) && !is_planned,
				   .cause = fault ?: "the copies were disconnected",
				   .detail = "only one copy is current"});
	else if (was->phase != is->phase && is->phase == VOLUME_SYNCING)
		add(c, is->mirror.node,
		    (struct event){.event = "syncing", .cause = "the mirror is available"});
	else if (was->phase != is->phase && is->phase == VOLUME_MIRRORED)
		add(c, is->mirror.node,
		    (struct event){.event = "mirrored", .cause = "the mirror has caught up"});
}

static void add_fault(const struct table_change *c, const struct volume_copy *was,
		      const struct volume_copy *is)
{
	if (was->node == is->node && is->report.failed && !was->report.failed)
		add(c, is->node,
		    (struct event){.event = "failed", .important = true, .cause = is->report.error});
}

static uint64_t suspect_blocks(const struct volume_findings *f)
{
	return f->saved - f->settled + f->unsaved + f->unreadable[0].blocks + f->unreadable[1].blocks;
}

void describe_volume_change(const struct table_change *c)
{
	struct volume_table_record was, is;

	if (!c->old || !c->obj)
		return;
	tables_copy_value_zero_padded(c->old, &was, sizeof(was));
	tables_copy_value_zero_padded(c->obj, &is, sizeof(is));
	if (is.phase == VOLUME_DELETING)
		return;
	add_fault(c, &was.owner, &is.owner);
	add_fault(c, &was.mirror, &is.mirror);
	add_roles(c, &was, &is);
	if (is.fsck_ms != was.fsck_ms)
		add(c, is.owner.node,
		    (struct event){
			    .event = "repaired", .important = true, .cause = "the file system had errors"});
	if (is.verification.results != was.verification.results)
		add(c, is.owner.node,
		    (struct event){.event = "verified",
				   .important = suspect_blocks(&is.findings),
				   .cause = was.verification.cause == VERIFY_SCHEDULED ? "volume_verify_ms"
					    : was.verification.cause == VERIFY_REATTACHED
						    ? "a copy was attached again"
						    : "netctl volume verify",
				   .detail = SENTENCE("%llu suspect blocks",
						      (unsigned long long)suspect_blocks(&is.findings))});
}
