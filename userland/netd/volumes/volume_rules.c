// SPDX-License-Identifier: GPL-2.0
#include "volume_rules.h"

#include <string.h>
#include <sys/param.h>

static bool is_paired(const struct volume_table_record *v)
{
	return v->phase == VOLUME_SYNCING || v->phase == VOLUME_MIRRORED;
}

static bool is_up_to_date(const struct volume_decision_inputs *f)
{
	return f->drbd.disk == DRBD_UP_TO_DATE;
}

/* No better copy can return if the other one is damaged. */
static bool may_stand_alone(const struct volume_decision_inputs *f, const struct volume_copy *other)
{
	return is_up_to_date(f) || (f->drbd.disk == DRBD_CONSISTENT && other->report.failed == COPY_DAMAGED);
}

static bool needs_repair(const struct volume_decision_inputs *f)
{
	return f->has_errors && !f->mounted;
}

static bool is_linked(const struct volume_decision_inputs *f)
{
	return f->drbd.link >= DRBD_SYNCING;
}

bool volume_node_must_erase_copy(const struct volume_table_record *v, uint32_t node)
{
	for (int i = 0; i < VOLUME_FORMER_MAX; i++)
		if (v->former[i] == node)
			return true;
	return false;
}

bool volume_mirror_is_unproven(const struct volume_table_record *v)
{
	return v->phase == VOLUME_MIRRORED && v->verification.cause == VERIFY_REATTACHED &&
	       v->bytes <= VOLUME_VERIFY_FIRST_BYTES && !*v->mirror.report.error;
}

static struct volume_unreadable unreadable_on(const struct volume_table_record *v, uint32_t node)
{
	for (int side = 0; side < VOLUME_SIDES; side++)
		if (v->findings.unreadable[side].node == node)
			return v->findings.unreadable[side];
	return (struct volume_unreadable){node};
}

uint32_t volume_unreadable_blocks(const struct volume_table_record *v, uint32_t node)
{
	return unreadable_on(v, node).blocks;
}

bool volume_awaits_survey(const struct volume_table_record *v)
{
	const uint32_t blocks = volume_unreadable_blocks(v, v->owner.node);

	return blocks && (v->survey.node != v->owner.node || v->survey.gaps.blocks != blocks);
}

bool volume_has_unreadable_data(const struct volume_table_record *v)
{
	return volume_unreadable_blocks(v, v->owner.node) && (volume_awaits_survey(v) || v->survey.used);
}

bool volume_must_keep_mirror(const struct volume_table_record *v)
{
	return v->mirror.node &&
	       (v->findings.undecided || v->findings.unsaved || volume_has_unreadable_data(v));
}

bool volume_has_all_copies_in_sync(const struct volume_table_record *v)
{
	if (v->next.node || v->yields || v->owner.bytes != v->bytes || v->owner.report.failed ||
	    volume_mirror_is_unproven(v))
		return false;
	return v->copies == 1 ? v->phase == VOLUME_ALONE && !v->mirror.node : v->phase == VOLUME_MIRRORED;
}

bool volume_is_writable_on_this_node(const struct volume_table_record *v,
				     const struct volume_decision_inputs *f)
{
	return !f->doubtful && v->owner.node == f->self && f->drbd.primary && is_up_to_date(f) &&
	       !f->drbd.held && f->health == HEALTH_SOUND;
}

bool volume_mirror_is_split_for_migration(const struct volume_table_record *v,
					  const struct volume_decision_inputs *f)
{
	return v->phase == VOLUME_MIRRORED && v->mirror.node == f->self && f->drbd.primary &&
	       is_up_to_date(f) && f->health == HEALTH_SOUND;
}

bool volume_may_undo_switchover(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	return v->phase == VOLUME_HANDOVER && v->mirror.node == f->self && f->drbd.primary &&
	       is_up_to_date(f) && f->health == HEALTH_SOUND;
}

bool volume_may_disconnect_gracefully(const struct volume_table_record *v,
				      const struct volume_decision_inputs *f)
{
	if (v->owner.node != f->self)
		return f->health == HEALTH_DAMAGED;
	return v->session == VOLUME_SESSION_ENDS && v->mirror.report.failed != COPY_HANGS;
}

bool volume_needs_barriers(const struct volume_table_record *v)
{
	return !v->owner.synchronous || (v->mirror.node && !v->mirror.synchronous);
}

/* ---- the next step ---- */

static enum volume_step once_isolated(const struct volume_decision_inputs *f, enum volume_step step)
{
	return f->isolated ? step : VOLUME_ISOLATE;
}

static enum volume_step once_detached(const struct volume_decision_inputs *f, enum volume_step step)
{
	return f->drbd.primary ? VOLUME_EVICT : f->drbd.disk != DRBD_ABSENT ? VOLUME_DETACH : step;
}

/* An application has started on the mirror's node, or the owner's copy is to be moved away. */
static bool mirror_should_own(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	return v->mirror.node && (f->user ? f->user == v->mirror.node : v->yields);
}

/* A volume with one copy has a mirror only while that copy changes its node. */
static uint32_t requested_mirror(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	if (volume_must_keep_mirror(v) || volume_has_unreadable_data(v))
		return v->mirror.node;
	if (f->target)
		return f->target;
	if (mirror_should_own(v, f))
		return v->mirror.node;
	return v->next.node ?: v->copies > 1 ? v->mirror.node : 0;
}

bool volume_is_to_get_new_mirror(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	return requested_mirror(v, f) && requested_mirror(v, f) != v->mirror.node;
}

/* The old mirror stays current during the survey. */
static uint32_t wanted_mirror(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	return volume_is_to_get_new_mirror(v, f) && !f->surveyed ? v->mirror.node : requested_mirror(v, f);
}

bool volume_needs_survey(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	return !f->surveyed && (volume_is_to_get_new_mirror(v, f) || volume_awaits_survey(v) ||
				(f->reads_much && f->other_up && v->phase == VOLUME_ALONE));
}

/* An owner that was attached again connects only to learn that it is current, and can have its survey only afterwards. */
bool volume_must_pause_resync(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	return v->owner.node == f->self && !f->drbd.primary &&
	       (f->has_failed || volume_unreadable_blocks(v, f->self));
}

static enum volume_step begin_long_resync(const struct volume_table_record *v,
					  const struct volume_decision_inputs *f)
{
	if (!f->surveyed)
		return VOLUME_WAIT;
	if (!f->meets_gaps)
		return VOLUME_PAIR;
	return volume_must_keep_mirror(v) ? VOLUME_WAIT : VOLUME_OMIT;
}

static enum volume_step owner_alone(const struct volume_table_record *v,
				    const struct volume_decision_inputs *f)
{
	if (!f->drbd.primary)
		return VOLUME_PROMOTE;
	if (f->drbd.held)
		return VOLUME_RESUME;
	if (!f->tried || needs_repair(f))
		return VOLUME_TRY_MOUNT;
	if (v->owner.bytes < v->bytes)
		return VOLUME_GROW;
	if (wanted_mirror(v, f) != v->mirror.node)
		return VOLUME_REPLACE;
	if (f->other_up && v->mirror.bytes && v->mirror.report.failed == COPY_DAMAGED)
		return volume_has_unreadable_data(v) ? VOLUME_WAIT : VOLUME_RECREATE;
	if (!f->other_up || v->mirror.bytes != v->bytes || v->mirror.report.failed || v->findings.undecided)
		return VOLUME_WAIT;
	if (f->refused && !volume_must_keep_mirror(v))
		return VOLUME_RECREATE;
	return f->reads_much ? begin_long_resync(v, f) : VOLUME_PAIR;
}

static bool session_has_ended(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	if (!f->other_up || f->isolated || f->drbd.held || f->has_broken ||
	    v->session == VOLUME_SESSION_ENDS || v->mirror.report.failed == COPY_HANGS)
		return true;
	if (is_linked(f))
		return f->drbd.peer_disk == DRBD_DISKLESS && !is_up_to_date(f);
	return f->overdue || f->drbd.link == DRBD_STANDALONE || v->mirror.report.failed;
}

static bool is_synchronized(const struct volume_decision_inputs *f)
{
	return f->drbd.link == DRBD_CONNECTED && is_up_to_date(f) && f->drbd.peer_disk == DRBD_UP_TO_DATE;
}

/* Only a new handshake sends the blocks that differ. A verification first counts them. */
static enum volume_step owner_connected(const struct volume_table_record *v,
					const struct volume_decision_inputs *f)
{
	if (f->drbd.unsynced_bytes)
		return v->verification.cause || f->drbd.compares ? VOLUME_WAIT : VOLUME_PART;
	return v->phase == VOLUME_SYNCING && !v->findings.undecided ? VOLUME_CONFIRM : VOLUME_WAIT;
}

static enum volume_step owner_paired(const struct volume_table_record *v,
				     const struct volume_decision_inputs *f)
{
	const enum volume_step disconnect = is_linked(f) && f->drbd.primary ? VOLUME_PART : VOLUME_ISOLATE;

	if (session_has_ended(v, f))
		return once_isolated(f, may_stand_alone(f, &v->mirror)		? VOLUME_GO_ALONE
					: f->other_up && !v->findings.undecided ? VOLUME_PAIR
										: VOLUME_WAIT);
	if (!is_up_to_date(f))
		return f->drbd.paused ? VOLUME_UNPAUSE : VOLUME_WAIT;
	if (f->drbd.peer_disk == DRBD_DISKLESS || v->mirror.report.failed || f->drbd.paused)
		return disconnect;
	/* The demotion proves that the file system was unmounted, with all its data written to both copies. */
	if (v->phase == VOLUME_MIRRORED && mirror_should_own(v, f))
		return f->drbd.primary && !f->mounted && !volume_mirror_is_unproven(v) ? VOLUME_DEMOTE
										       : VOLUME_WAIT;
	if (!f->drbd.primary || v->owner.bytes < v->bytes || wanted_mirror(v, f) != v->mirror.node ||
	    needs_repair(f))
		return disconnect;
	return is_synchronized(f) ? owner_connected(v, f) : VOLUME_WAIT;
}

static bool may_connect(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	return is_paired(v) && f->offer && f->offer == v->session;
}

static enum volume_step owner_step(const struct volume_table_record *v,
				   const struct volume_decision_inputs *f)
{
	if (v->phase == VOLUME_HANDOVER)
		return f->migration == VOLUME_ARRIVES ? VOLUME_WAIT : once_isolated(f, VOLUME_GO_ALONE);
	if (v->phase == VOLUME_ALONE)
		return once_isolated(f, owner_alone(v, f));
	return may_connect(v, f) ? once_isolated(f, VOLUME_CONNECT) : owner_paired(v, f);
}

/* On the owner, the start of a comparison would wait for writes in flight, and could then block the end of a hold. */
static enum volume_step mirror_verifies(const struct volume_table_record *v,
					const struct volume_decision_inputs *f)
{
	if (!v->verification.cause || !is_synchronized(f) || f->drbd.compares ||
	    v->session == VOLUME_SESSION_ENDS)
		return VOLUME_WAIT;
	return f->compared ? VOLUME_ADVANCE : VOLUME_COMPARE;
}

static bool must_become_owner(const struct volume_table_record *v, const struct volume_decision_inputs *f)
{
	const bool released = f->isolated || f->drbd.primary || (is_linked(f) && !f->drbd.peer_primary);

	return (!f->other_up && !f->awaits_owner) || v->owner.report.failed || v->owner.reattached ||
	       (mirror_should_own(v, f) && released);
}

static enum volume_step mirror_step(const struct volume_table_record *v,
				    const struct volume_decision_inputs *f)
{
	if (v->phase == VOLUME_MIRRORED && may_stand_alone(f, &v->owner)) {
		if (must_become_owner(v, f))
			return once_isolated(f, !f->drbd.primary ? VOLUME_PROMOTE
						: !f->tried	 ? VOLUME_TRY_MOUNT
								 : VOLUME_GO_ALONE);
		if (f->migration == VOLUME_ARRIVES)
			return f->drbd.primary ? VOLUME_WAIT : VOLUME_SPLIT;
	}
	if (f->drbd.primary)
		return VOLUME_EVICT;
	if (is_paired(v))
		return may_connect(v, f) ? once_isolated(f, VOLUME_CONNECT) : mirror_verifies(v, f);
	if (v->mirror.bytes < v->bytes) /* the owner grows first, because it may withdraw the growth */
		return once_isolated(f, v->owner.bytes == v->bytes ? VOLUME_GROW : VOLUME_WAIT);
	return once_isolated(f, f->refused && !volume_must_keep_mirror(v) ? VOLUME_RECREATE : VOLUME_WAIT);
}

/* The copy stays attached, so that `netctl volume revert` can examine it. */
static enum volume_step keep_unused(const struct volume_decision_inputs *f)
{
	if (f->drbd.primary)
		return VOLUME_EVICT;
	return f->drbd.disk <= DRBD_DISKLESS ? once_detached(f, VOLUME_ATTACH)
					     : once_isolated(f, VOLUME_WAIT);
}

static enum volume_step detached_step(const struct volume_copy *own, const struct volume_decision_inputs *f)
{
	/* Only the owner can disconnect from a failed mirror without a hold. */
	if (f->drbd.disk == DRBD_DISKLESS && f->drbd.peer_primary && f->other_up)
		return VOLUME_WAIT;
	return once_detached(f, own->generation && !own->reattached ? VOLUME_ANNOUNCE : VOLUME_ATTACH);
}

enum volume_step volume_decide_next_step(const struct volume_table_record *v,
					 const struct volume_decision_inputs *f)
{
	const struct volume_copy *own = v ? volume_copy_on_node(v, f->self) : nullptr;

	if (f->doubtful)
		return own && own->bytes ? keep_unused(f) : once_detached(f, VOLUME_WAIT);
	/* A replaced copy is kept until its successor is current. */
	if (!own)
		return once_detached(f, v && volume_node_must_erase_copy(v, f->self) &&
							(v->phase == VOLUME_DELETING ||
							 volume_has_all_copies_in_sync(v))
						? VOLUME_ERASE
						: VOLUME_WAIT);
	if (f->migration == VOLUME_LEAVES && f->drbd.primary &&
	    v->phase == (own == &v->owner ? VOLUME_MIRRORED : VOLUME_HANDOVER))
		return VOLUME_WAIT;
	if (!own->bytes)
		return once_detached(f, VOLUME_CREATE);
	if (f->health == HEALTH_DAMAGED)
		return keep_unused(f);
	if (f->drbd.disk <= DRBD_DISKLESS)
		return detached_step(own, f);
	/* Every step would wait for a disk that hangs, but an eviction first kills the application. */
	if (f->health != HEALTH_SOUND)
		return own == &v->mirror && f->drbd.primary && f->health == HEALTH_HANGS ? VOLUME_EVICT
											 : VOLUME_WAIT;
	return own == &v->owner ? owner_step(v, f) : mirror_step(v, f);
}

/* ---- changes to the record ---- */

void volume_record_set_sole_current_copy(struct volume_table_record *v, uint32_t node,
					 enum volume_phase phase, uint64_t now_ms)
{
	const struct volume_copy previous = v->owner;

	if (v->phase == VOLUME_MIRRORED)
		v->since_ms = now_ms;
	v->phase = phase;
	if (previous.node == node)
		return;
	v->survey.base = 0;
	v->owner = v->mirror;
	v->owner.report.used_percent = previous.report.used_percent;
	v->mirror = previous;
	if (!v->yields) /* the copy that was to be replaced is now the current one */
		v->next = (struct volume_copy){0};
	v->yields = false;
}

bool volume_clear_pending_erase(struct volume_table_record *v, uint32_t node)
{
	int kept = 0;

	for (int i = 0; i < VOLUME_FORMER_MAX; i++)
		if (v->former[i] != node)
			v->former[kept++] = v->former[i];
	memset(v->former + kept, 0, (size_t)(VOLUME_FORMER_MAX - kept) * sizeof(*v->former));
	return kept < VOLUME_FORMER_MAX;
}

void volume_drop_copy_and_schedule_erase(struct volume_table_record *v, struct volume_copy *copy)
{
	if (copy->node) {
		memmove(v->former + 1, v->former, sizeof(v->former) - sizeof(*v->former));
		v->former[0] = (uint16_t)copy->node;
	}
	*copy = (struct volume_copy){0};
}

void volume_forget_unsaved(struct volume_table_record *v)
{
	v->findings.unsaved = v->findings.undecided = 0;
}

static void replace_mirror(struct volume_table_record *v, uint32_t node, uint64_t now_ms)
{
	volume_forget_unsaved(v);
	v->survey.base = 0;
	if (node &&
	    v->findings.settled < v->findings.saved) /* a scan brings the saved versions to the new copy */
		volume_record_begin_verification(v, VERIFY_SCHEDULED);
	volume_drop_copy_and_schedule_erase(v, &v->mirror);
	volume_clear_pending_erase(v, node);
	v->mirror = node == v->next.node ? v->next : (struct volume_copy){.node = node};
	v->next = (struct volume_copy){0};
	v->since_ms = now_ms;
}

void volume_mark_mirror_for_recreation(struct volume_table_record *v)
{
	volume_forget_unsaved(v);
	v->survey.base = 0;
	v->mirror.bytes = 0;
	v->mirror.report = (struct volume_copy_status){0};
}

void volume_record_omission(struct volume_table_record *v, uint64_t base)
{
	volume_mark_mirror_for_recreation(v);
	v->survey.base = base;
}

void volume_record_survey(struct volume_table_record *v, const struct volume_survey_result *result)
{
	struct volume_findings *found = &v->findings;
	struct volume_unreadable unreadable[] = {unreadable_on(v, v->owner.node),
						 unreadable_on(v, v->mirror.node)};

	if (!result->gaps.blocks && !unreadable[SIDE_OWNER].blocks)
		return;
	unreadable[SIDE_OWNER].blocks = result->gaps.blocks;
	memcpy(found->unreadable, unreadable, sizeof(unreadable));
	if (result->gaps.blocks && found->saved == found->settled && !found->unsaved)
		memcpy(found->files, result->files, sizeof(found->files));
	if (memcmp(&v->survey.gaps, &result->gaps, sizeof(result->gaps)) != 0)
		v->survey = (struct volume_survey){.gaps = result->gaps};
	v->survey.node = v->owner.node;
	v->survey.used = result->used;
	if (volume_has_unreadable_data(v) && !(v->yields && v->mirror.node)) {
		v->next = (struct volume_copy){0};
		v->yields = false;
	}
}

/* The verification of a small copy that has returned runs at full speed too, and migrations wait for it. */
static int urgency(const struct volume_table_record *v, enum volume_verify_cause cause)
{
	if (cause == VERIFY_REATTACHED && v->bytes <= VOLUME_VERIFY_FIRST_BYTES)
		return 2 * VERIFY_REQUESTED + 1;
	return cause == VERIFY_DRY_RUN ? 1 : 2 * (int)cause;
}

void volume_record_begin_verification(struct volume_table_record *v, enum volume_verify_cause cause)
{
	struct volume_findings *found = &v->findings;

	if (!v->verification.cause && cause != VERIFY_DRY_RUN && found->saved &&
	    found->settled == found->saved) {
		found->epoch++;
		found->saved = found->settled = 0;
	}
	if (urgency(v, v->verification.cause) < urgency(v, cause))
		v->verification.cause = cause;
	v->verification.position = found->undecided && cause != VERIFY_DRY_RUN
					   ? (found->undecided - 1) * VOLUME_VERIFY_CHUNK_BYTES
					   : 0;
}

static void pair(struct volume_table_record *v, uint64_t session)
{
	v->phase = is_paired(v) ? v->phase : VOLUME_SYNCING;
	v->session = session;
	v->survey.base = 0; /* the owner's bitmap no longer has every write since that generation */
	if (v->owner.reattached || v->mirror.reattached)
		volume_record_begin_verification(v, VERIFY_REATTACHED);
	else if (!v->verification.cause &&
		 volume_unreadable_blocks(v, v->mirror.node)) /* a scan rewrites them */
		volume_record_begin_verification(v, VERIFY_SCHEDULED);
	v->seeded = v->owner.reattached = v->mirror.reattached = false;
}

static void part(struct volume_table_record *v, uint64_t now_ms)
{
	volume_record_set_sole_current_copy(v, v->owner.node, VOLUME_SYNCING, now_ms);
	v->session = VOLUME_SESSION_ENDS;
}

static struct volume_unreadable add_unreadable(const struct volume_table_record *v, uint32_t node,
					       uint32_t blocks, bool is_complete)
{
	struct volume_unreadable u = unreadable_on(v, node);

	u.so_far = (v->verification.position ? u.so_far : 0) + blocks;
	u.blocks = is_complete ? u.so_far : MAX(u.blocks, u.so_far);
	return u;
}

/* An earlier finding stays until the verification has passed its chunk. */
static void add_findings(struct volume_table_record *v, const struct volume_scan_result *scan,
			 uint64_t now_ms)
{
	struct volume_findings *found = &v->findings;
	struct volume_verification *check = &v->verification;
	const bool is_last = check->position + VOLUME_VERIFY_CHUNK_BYTES >= v->bytes;
	const struct volume_unreadable unreadable[] = {
		add_unreadable(v, v->owner.node, scan->unreadable[SIDE_OWNER], is_last),
		add_unreadable(v, v->mirror.node, scan->unreadable[SIDE_MIRROR], is_last)};

	memcpy(found->unreadable, unreadable, sizeof(unreadable));
	if (is_last) /* the same number can stand for other blocks */
		v->survey.node = 0;
	found->unsaved_so_far =
		(check->position && check->cause == VERIFY_DRY_RUN ? found->unsaved_so_far : 0) +
		scan->unsaved;
	found->unsaved = is_last ? found->unsaved_so_far : MAX(found->unsaved, found->unsaved_so_far);
	if (scan->saved > found->saved) {
		found->saved = scan->saved;
		found->kept = v->owner.node;
	}
	if (*scan->files)
		memcpy(found->files, scan->files, sizeof(found->files));
	if (check->cause == VERIFY_DRY_RUN)
		return;
	found->undecided = scan->unsaved ? 1 + check->position / VOLUME_VERIFY_CHUNK_BYTES : 0;
	if (found->undecided) { /* the copies stay connected, so that either has all later writes */
		volume_record_set_sole_current_copy(v, v->owner.node, VOLUME_SYNCING, now_ms);
		check->position = v->bytes;
	}
}

static void advance(struct volume_table_record *v, uint64_t differing_bytes, uint64_t now_ms)
{
	struct volume_verification *check = &v->verification;

	check->position += VOLUME_VERIFY_CHUNK_BYTES;
	check->differing_bytes += differing_bytes;
	if (check->position >= v->bytes)
		*check = (struct volume_verification){.ended_ms = now_ms,
						      .repaired_bytes = check->differing_bytes,
						      .results = check->results + 1};
	if (differing_bytes)
		part(v, now_ms);
}

bool volume_apply_step_to_record(struct volume_table_record *v, enum volume_step step,
				 const struct volume_decision_inputs *f, uint64_t now_ms)
{
	switch (step) {
	case VOLUME_GO_ALONE:
		volume_record_set_sole_current_copy(v, f->self, VOLUME_ALONE, now_ms);
		return true;
	case VOLUME_PAIR:
		pair(v, f->offer);
		return true;
	case VOLUME_CONFIRM:
		v->phase = VOLUME_MIRRORED;
		return true;
	case VOLUME_REPLACE:
		replace_mirror(v, wanted_mirror(v, f), now_ms);
		return true;
	case VOLUME_RECREATE:
		volume_mark_mirror_for_recreation(v);
		return true;
	case VOLUME_ANNOUNCE:
		(v->owner.node == f->self ? &v->owner : &v->mirror)->reattached = true;
		return true;
	case VOLUME_PART:
		part(v, now_ms);
		return true;
	case VOLUME_ADVANCE:
		add_findings(v, f->scan, now_ms);
		advance(v, f->drbd.unsynced_bytes, now_ms);
		return true;
	default:
		return false;
	}
}
