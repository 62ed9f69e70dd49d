/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A node's next step for a volume, and the changes to the record, as pure functions. No rule that protects data
 * depends on time:
 *
 * 1. DRBD holds the writes of an owner that has lost a current mirror. They resume only in VOLUME_ALONE.
 *    An owner avoids the hold, with the mirror's consent, only after VOLUME_PART has ruled out a takeover.
 * 2. A node proposes VOLUME_ALONE only after it has disconnected and flushed. The two nodes' proposals exclude
 *    each other, so the loser's writes stay held until its application has been killed.
 * 3. A node proposes that only if DRBD reports its copy as up to date, and a mirror only in VOLUME_MIRRORED. A copy
 *    that was attached again may have missed writes, and must first be compared with the other one, unless that is
 *    damaged.
 * 4. Each connection needs a new session in the record, which invalidates all earlier proposals.
 * 5. The target of a migration writes to its copy before the switchover. That copy still has every acknowledged
 *    write, because the source's writes are held, so either node can become the owner.
 * 6. A copy is used only with its watcher's evidence. It takes over, or begins to overwrite a stale mirror, only after
 *    its file system has been mounted. A copy that was attached again gives way to one that was not, and is verified.
 * 7. Copies whose differences could not be saved begin no session, because a handshake overwrites blocks.
 * 8. A survey of the owner's copy precedes the replacement of a mirror and every long resynchronization. Neither begins
 *    if data is unreadable, and the resynchronization omits unreadable blocks in free space.
 */
#ifndef SSI_VOLUME_RULES_H
#define SSI_VOLUME_RULES_H

#include "userland/lib/kernel/storage/drbd_state.h"
#include "userland/netd/tables/records/volume_table.h"

enum volume_migration {
	VOLUME_STAYS,
	VOLUME_LEAVES,	/* the application has been dumped here, and the migration is not aborted */
	VOLUME_ARRIVES, /* it has been dumped on the other node, and does not run here yet */
};

/* A copy that was attached again is verified before a planned change of owner, unless it is larger than this. */
#define VOLUME_VERIFY_FIRST_BYTES (1ULL << 30)

enum volume_health {
	HEALTH_SOUND,
	HEALTH_UNKNOWN, /* the watcher has not examined the attached copy yet */
	HEALTH_HANGS,
	HEALTH_DAMAGED,
};

struct volume_decision_inputs {
	uint32_t self;
	uint32_t user;	 /* the node of the application that has claimed the volume, or 0 */
	uint32_t target; /* the node to which that application is migrating from this one, or 0 */
	enum volume_migration migration;
	struct drbd_state drbd;
	const struct volume_scan_result *scan; /* with `compared` */
	enum volume_health health;
	uint64_t offer; /* the session for which this node has keys and has not yet connected, or 0 */
	bool isolated;	/* disconnected, and flushed since then */
	bool doubtful;	/* the cluster was recovered from a log that may lack changes to the record */
	bool mounted;
	bool tried;	   /* the file system has been mounted since the copy became writable */
	bool has_errors;   /* ext4 has recorded an error */
	bool compared;	   /* the chunk at the verification's position has been compared in this session */
	bool awaits_owner; /* a program without automatic failover is suspended on the owner's node */
	bool other_up;	   /* the node of the other copy has not been declared dead */
	bool overdue;	   /* the connection has been down for too long */
	bool has_broken;   /* DRBD reconnects without a pause, also over a network on which it stalls */
	bool refused;	   /* DRBD has repeatedly given up its handshake */
	bool reads_much;   /* the next session would begin a long resynchronization */
	bool meets_gaps;   /* it would read an unreadable block */
	bool surveyed;	   /* the record has the result of a recent survey of this copy */
	bool has_failed;   /* the disk has recently reported an error */
};

/* `v` is NULL if the node's device belongs to no volume of the cluster. */
enum volume_step volume_decide_next_step(const struct volume_table_record *v,
					 const struct volume_decision_inputs *f);
/* Changes the record after a step. Returns false if the step leaves the record as it is. */
bool volume_apply_step_to_record(struct volume_table_record *v, enum volume_step step,
				 const struct volume_decision_inputs *f, uint64_t now_ms);

/* Returns true if an application may mount the volume on this node, or resume with it. */
bool volume_is_writable_on_this_node(const struct volume_table_record *v,
				     const struct volume_decision_inputs *f);
/* Returns true if the target of a migration may restore the application, and then switch over. */
bool volume_mirror_is_split_for_migration(const struct volume_table_record *v,
					  const struct volume_decision_inputs *f);
/* Returns true if the source of a migration may reverse the switchover. */
bool volume_may_undo_switchover(const struct volume_table_record *v, const struct volume_decision_inputs *f);
/* Returns true if the volume has all its copies where they should be, and all are current. */
bool volume_has_all_copies_in_sync(const struct volume_table_record *v);
/* Returns true if the mirror may take over only after a failure, because its verification is about to end. */
bool volume_mirror_is_unproven(const struct volume_table_record *v);
uint32_t volume_unreadable_blocks(const struct volume_table_record *v, uint32_t node);
/* Returns true if the owner has unreadable blocks that are not known to be free. */
bool volume_has_unreadable_data(const struct volume_table_record *v);
/* Returns true if no survey has examined the unreadable blocks that the record counts for the owner. */
bool volume_awaits_survey(const struct volume_table_record *v);
bool volume_is_to_get_new_mirror(const struct volume_table_record *v, const struct volume_decision_inputs *f);
bool volume_needs_survey(const struct volume_table_record *v, const struct volume_decision_inputs *f);
/* Returns true if the session must begin with a paused resynchronization. */
bool volume_must_pause_resync(const struct volume_table_record *v, const struct volume_decision_inputs *f);
/* Returns true if the mirror may have the only intact version of a block, and so must not be replaced. */
bool volume_must_keep_mirror(const struct volume_table_record *v);

/* Returns true if a disconnect may use the other node's consent, which DRBD can take from an earlier request. */
bool volume_may_disconnect_gracefully(const struct volume_table_record *v,
				      const struct volume_decision_inputs *f);
/* Returns true if the file system must send flushes, because a copy is not synchronous. */
bool volume_needs_barriers(const struct volume_table_record *v);

/* Begins a verification from the first block. */
void volume_record_begin_verification(struct volume_table_record *v, enum volume_verify_cause cause);
/* Gives up a pending move if data is unreadable. */
void volume_record_survey(struct volume_table_record *v, const struct volume_survey_result *result);
/* Call after VOLUME_OMIT, with its result. */
void volume_record_omission(struct volume_table_record *v, uint64_t base);
/* Call when the mirror's content is given up. */
void volume_forget_unsaved(struct volume_table_record *v);
/* Makes the mirror's node create its copy again, with the blocks that it has. */
void volume_mark_mirror_for_recreation(struct volume_table_record *v);
/* Makes the copy on `node` the only current one. */
void volume_record_set_sole_current_copy(struct volume_table_record *v, uint32_t node,
					 enum volume_phase phase, uint64_t now_ms);
/* Empties `copy`, whose node has to erase its files. */
void volume_drop_copy_and_schedule_erase(struct volume_table_record *v, struct volume_copy *copy);
bool volume_node_must_erase_copy(const struct volume_table_record *v, uint32_t node);
/* Removes `node` from the nodes that have to erase a copy. Returns false if it was not among them. */
bool volume_clear_pending_erase(struct volume_table_record *v, uint32_t node);

static inline const struct volume_copy *volume_copy_on_node(const struct volume_table_record *v,
							    uint32_t node)
{
	return v->owner.node == node ? &v->owner : v->mirror.node == node ? &v->mirror : nullptr;
}

static inline uint32_t volume_peer_copy_node(const struct volume_table_record *v, uint32_t self)
{
	return v->owner.node == self ? v->mirror.node : v->owner.node;
}

#endif
