// SPDX-License-Identifier: GPL-2.0
/* Runs the owner's survey (volume/survey.c) beside the steps, and decides for how long its result holds. */
#include <sys/param.h>

#include "userland/netd/system/loop/spawn.h"
#include "volumes_int.h"

#define VALID_MS     (3600 * 1000)
#define SHARE	     8 /* a large volume is surveyed only before a resynchronization of this part of it */
#define EXTENT_BYTES (4 << 20) /* after a power cut, DRBD marks whole extents, with their free space */

/* The line is USED FIRST+BLOCKS...:FILES. */
static bool parse_result(const char *text, struct volume_survey_result *r)
{
	unsigned long long first;
	unsigned int blocks;
	int length = 0;

	*r = (struct volume_survey_result){0};
	if (sscanf(text, "%u%n", &r->used, &length) != 1)
		return false;
	for (text += length;
	     r->gaps.count < VOLUME_GAPS_MAX && sscanf(text, " %llu+%u%n", &first, &blocks, &length) == 2;
	     text += length) {
		r->gaps.at[r->gaps.count++] = (struct volume_gap){first, blocks};
		r->gaps.blocks += blocks;
	}
	return sscanf(text, ":%511[^\n]", r->files) == 1;
}

static void on_surveyed(void *arg, const struct spawn_result *result)
{
	struct volume_local_copy *l = arg;
	const struct volume_survey_result *r = &l->survey.result;

	l->survey.child = nullptr;
	if (!l->netd->apps)
		return;
	if (result->failure || !parse_result(result->output, &l->survey.result)) {
		log_warn("volume %s: cannot survey the copy: %s", l->name, volume_helper_error_text(result));
		volume_count_setback(l, SETBACK_SURVEY);
		return;
	}
	for (uint32_t i = 0; i < r->gaps.count; i++)
		log_warn("volume %s: %u KiB are unreadable at sector %llu; affected: %s", l->name,
			 (unsigned int)r->gaps.at[i].blocks * (VOLUME_BLOCK >> 10),
			 (unsigned long long)volume_gap_sector(r->gaps.at[i]), r->files);
	l->setbacks[SETBACK_SURVEY].count = 0;
	l->survey.state = SURVEY_ENDED;
	l->survey.meets_gaps = false;
	l->survey.ended_ms = uv_now(l->netd->loop);
	volumes_schedule_reconcile(0);
}

static void begin(struct volume_local_copy *l, const struct volume_table_record *v)
{
	const struct volume_order order = volume_build_helper_request(l, v, VOLUME_SURVEY);
	const struct spawn_options how = {.output = SPAWN_CAPTURE, .done = on_surveyed, .arg = l};

	log_info("volume %s: reading the copy to find unreadable blocks", l->name);
	if (volume_spawn_helper(l->netd, &order, how, &l->survey.child))
		on_surveyed(l,
			    &(struct spawn_result){.failure = "cannot be started", .output = (char[]){""}});
}

static bool is_recorded(const struct volume_local_copy *l, const struct volume_table_record *v,
			const struct volume_decision_inputs *f)
{
	struct volume_table_record changed = *v;

	volume_record_survey(&changed, &l->survey.result);
	return !memcmp(&changed, v, sizeof(changed));
}

/* A result serves one resynchronization. */
static bool is_outdated(const struct volume_local_copy *l, const struct volume_table_record *v,
			const struct volume_decision_inputs *f)
{
	return uv_now(l->netd->loop) - l->survey.ended_ms > VALID_MS || volume_awaits_survey(v) ||
	       (f->drbd.link >= DRBD_SYNCING && !volume_is_to_get_new_mirror(v, f));
}

void volume_survey_update(struct volume_local_copy *l, const struct volume_table_record *v,
			  struct volume_decision_inputs *f)
{
	const bool is_owner = v && volume_is_writable_on_this_node(v, f);

	if (f->drbd.link >= DRBD_SYNCING)
		l->survey.is_due = l->survey.meets_gaps = false;
	if (v && !v->mirror.bytes)
		l->survey.meets_gaps = false;
	if (v && v->phase == VOLUME_MIRRORED && f->drbd.link == DRBD_CONNECTED)
		l->survey.was_attached = false;
	if (!is_owner || (l->survey.state == SURVEY_RECORDED && is_outdated(l, v, f)))
		l->survey.state = SURVEY_NONE;
	else if (l->survey.state == SURVEY_ENDED && is_recorded(l, v, f))
		l->survey.state = SURVEY_RECORDED;
	f->surveyed = l->survey.state == SURVEY_RECORDED;
	f->reads_much = l->survey.is_due;
	f->meets_gaps = l->survey.meets_gaps;
	if (!is_owner || !volume_needs_survey(v, f))
		spawn_terminate_and_forget_child(&l->survey.child);
	else if (!l->survey.child && l->survey.state == SURVEY_NONE &&
		 !volume_must_back_off(l, VOLUME_SURVEY))
		begin(l, v);
}

/* The owner's own marks stand for blocks that it has just written, unless its copy was attached again. */
static bool is_long_resync(const struct volume_local_copy *l, const struct volume_table_record *v,
			   const struct session_answer *answer)
{
	const bool is_cheap = v->bytes <= VOLUME_VERIFY_FIRST_BYTES;
	struct drbd_state own = {0};

	if (l->survey.was_attached)
		drbd_state_read(l->number, 1, &own);
	return own.unsynced_bytes + answer->marked >=
	       (is_cheap || volume_awaits_survey(v) ? MIN(EXTENT_BYTES, v->bytes / SHARE) : v->bytes / SHARE);
}

bool volume_survey_allows_session(struct volume_local_copy *l, const struct volume_table_record *v,
				  const struct session_answer *answer)
{
	if (v->phase != VOLUME_ALONE)
		return true;
	if (!volume_evidence_covers_gaps(l, v))
		return false;
	l->survey.is_due |= !v->seeded && is_long_resync(l, v, answer);
	/* A record without a survey does not say where the unreadable blocks are. */
	if (volume_awaits_survey(v))
		l->survey.meets_gaps = l->survey.is_due;
	else if (volume_unreadable_blocks(v, v->owner.node))
		l->survey.meets_gaps = l->watch.evidence.marks_gaps || answer->marks_gaps ||
				       answer->marked >= v->bytes;
	l->survey.is_due |= l->survey.meets_gaps;
	return !l->survey.meets_gaps && (!l->survey.is_due || l->survey.state == SURVEY_RECORDED);
}
