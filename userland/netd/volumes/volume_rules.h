/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A node's next step for a volume, and the changes to the record, as pure functions. No rule that protects data
 * depends on time:
 *
 * 1. DRBD holds the writes of an owner that has lost a current mirror. They resume only in VOLUME_ALONE.
 *    An owner that can still reach the mirror marks it as outdated instead, which rules out a takeover (rule 3).
 * 2. A node proposes VOLUME_ALONE only after it has disconnected and flushed. The two nodes' proposals exclude
 *    each other, so the loser's writes stay held until its application has been killed.
 * 3. A node proposes that only if DRBD reports its copy as up to date, and a mirror only in VOLUME_MIRRORED. A copy
 *    that was attached again may have missed writes, and must first be compared with the other one.
 * 4. Each connection needs a new session in the record, which invalidates all earlier proposals.
 * 5. The target of a migration writes to its copy before the switchover. That copy still has every acknowledged
 *    write, because the source's writes are held, so either node can become the owner.
 */
#ifndef SSI_VOLUME_RULES_H
#define SSI_VOLUME_RULES_H

#include "userland/lib/kernel/drbd_state.h"
#include "userland/netd/sets/volume_table.h"

enum volume_migration {
	VOLUME_STAYS,
	VOLUME_LEAVES,	/* the application has been dumped here, and the migration is not aborted */
	VOLUME_ARRIVES, /* it has been dumped on the other node, and does not run here yet */
};

struct volume_facts {
	uint32_t self;
	uint32_t user;	 /* the node of the application that has claimed the volume, or 0 */
	uint32_t target; /* the node to which that application is migrating from this one, or 0 */
	enum volume_migration migration;
	struct drbd_state drbd;
	uint64_t offer; /* the session for which this node has keys and has not yet connected, or 0 */
	bool isolated;	/* disconnected, and flushed since then */
	bool doubtful;	/* the cluster was recovered from a log that may lack changes to the record */
	bool mounted;
	bool other_up; /* the node of the other copy has not been declared dead */
	bool overdue;  /* the connection has been down for too long */
	bool refused;  /* DRBD has repeatedly given up its handshake */
};

/* `v` is NULL if the node's device belongs to no volume of the cluster. */
enum volume_step volume_next_step(const struct volume_value *v, const struct volume_facts *f);
/* Changes the record after a step. Returns false if the step leaves the record as it is. */
bool volume_apply(struct volume_value *v, enum volume_step step, const struct volume_facts *f,
		  uint64_t now_ms);

/* Returns true if an application may mount the volume on this node, or resume with it. */
bool volume_is_writable(const struct volume_value *v, const struct volume_facts *f);
/* Returns true if the target of a migration may restore the application, and then switch over. */
bool volume_is_split(const struct volume_value *v, const struct volume_facts *f);
/* Returns true if the source of a migration may reverse the switchover. */
bool volume_may_return(const struct volume_value *v, const struct volume_facts *f);
/* Returns true if the volume has all its copies where they should be, and all are current. */
bool volume_is_complete(const struct volume_value *v);

/* Makes the copy on `node` the only current one. */
void volume_give(struct volume_value *v, uint32_t node, enum volume_phase phase, uint64_t now_ms);
/* Empties `copy`, whose node has to erase its files. */
void volume_retire(struct volume_value *v, struct volume_copy *copy);
bool volume_is_former(const struct volume_value *v, uint32_t node);
/* Removes `node` from the nodes that have to erase a copy. Returns false if it was not among them. */
bool volume_forget(struct volume_value *v, uint32_t node);

static inline const struct volume_copy *volume_copy_on(const struct volume_value *v, uint32_t node)
{
	return v->owner.node == node ? &v->owner : v->mirror.node == node ? &v->mirror : NULL;
}

static inline uint32_t volume_other_node(const struct volume_value *v, uint32_t self)
{
	return v->owner.node == self ? v->mirror.node : v->owner.node;
}

#endif
