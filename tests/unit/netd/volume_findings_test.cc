// SPDX-License-Identifier: GPL-2.0
/* The rules that keep a verification, or what follows it, from destroying the last intact version of a block. */
#include <gtest/gtest.h>

extern "C" {
#include "userland/netd/volumes/volume_rules.h"
}

namespace {
struct VolumeFindings : testing::Test {
	volume_table_record v = {.bytes = 3 * VOLUME_VERIFY_CHUNK_BYTES,
				 .session = 3,
				 .phase = VOLUME_MIRRORED,
				 .copies = 2,
				 .owner = {v.bytes, 1},
				 .mirror = {v.bytes, 2}};
	volume_decision_inputs owner = {.self = 1,
					.drbd = {DRBD_UP_TO_DATE, DRBD_UP_TO_DATE, DRBD_CONNECTED, true},
					.tried = true,
					.other_up = true,
					.surveyed = true};

	void scan(volume_scan_result result = {})
	{
		const volume_decision_inputs mirror = {.self = 2, .scan = &result};

		volume_apply_step_to_record(&v, VOLUME_ADVANCE, &mirror, 1);
	}

	volume_step next()
	{
		return volume_decide_next_step(&v, &owner);
	}
};

TEST_F(VolumeFindings, MirrorLeavesTheVolumeToASuspendedProgram)
{
	volume_decision_inputs mirror = {.self = 2, .drbd = {DRBD_UP_TO_DATE}};

	mirror.isolated = true;
	EXPECT_EQ(volume_decide_next_step(&v, &mirror), VOLUME_PROMOTE);
	mirror.awaits_owner = true;
	EXPECT_EQ(volume_decide_next_step(&v, &mirror), VOLUME_WAIT);
	mirror.user = 2;
	EXPECT_EQ(volume_decide_next_step(&v, &mirror), VOLUME_PROMOTE);
}

TEST_F(VolumeFindings, UnsavedDifferencesPreventEveryHandshake)
{
	volume_record_begin_verification(&v, VERIFY_SCHEDULED);
	scan();
	scan({.unsaved = 5000});
	EXPECT_EQ(v.phase, VOLUME_SYNCING);
	EXPECT_EQ(next(), VOLUME_WAIT);
	volume_record_begin_verification(&v, VERIFY_REQUESTED);
	EXPECT_EQ(v.verification.position, VOLUME_VERIFY_CHUNK_BYTES);
	owner.isolated = true;
	owner.drbd.disk = DRBD_CONSISTENT;
	EXPECT_EQ(next(), VOLUME_WAIT);
	v.phase = VOLUME_ALONE;
	EXPECT_EQ(next(), VOLUME_WAIT);
	volume_forget_unsaved(&v);
	EXPECT_EQ(next(), VOLUME_PAIR);
}

TEST_F(VolumeFindings, TheMirrorStaysUntilAWholeVerificationIsClean)
{
	owner.target = 3;
	for (const volume_scan_result &finding : {volume_scan_result{.unsaved = 1}, {.unreadable = {1, 0}}}) {
		volume_record_begin_verification(&v, VERIFY_DRY_RUN);
		scan();
		scan(finding);
		scan();
		volume_record_begin_verification(&v, VERIFY_SCHEDULED);
		for (int chunk = 0; chunk < 3; chunk++, scan())
			EXPECT_EQ(next(), VOLUME_WAIT);
		EXPECT_EQ(next(), VOLUME_PART);
	}
}

TEST_F(VolumeFindings, TheMirrorStaysCurrentUntilASurveyFindsAllDataReadable)
{
	volume_survey_result found = {.used = 1, .gaps = {1, 2, {{9, 2}}}};

	v.next.node = 3;
	owner.surveyed = false;
	EXPECT_EQ(next(), VOLUME_WAIT);
	EXPECT_TRUE(volume_needs_survey(&v, &owner));
	owner.surveyed = true;
	volume_record_survey(&v, &found);
	EXPECT_EQ(v.next.node, 0u);
	owner.target = 3;
	EXPECT_EQ(next(), VOLUME_WAIT);
	found.used = 0;
	volume_record_survey(&v, &found);
	EXPECT_EQ(next(), VOLUME_PART);
}

TEST_F(VolumeFindings, AFreeBlockIsOmitted)
{
	const volume_survey_result found = {.gaps = {1, 1, {{9, 1}}}};

	v.phase = VOLUME_ALONE;
	owner.isolated = owner.reads_much = owner.meets_gaps = true;
	volume_record_survey(&v, &found);
	EXPECT_EQ(next(), VOLUME_OMIT);
	volume_record_omission(&v, 4);
	EXPECT_EQ(next(), VOLUME_WAIT);
	v.mirror.bytes = v.bytes;
	owner.meets_gaps = false;
	EXPECT_EQ(next(), VOLUME_PAIR);
	volume_apply_step_to_record(&v, VOLUME_PAIR, &owner, 1);
	EXPECT_EQ(v.survey.base, 0u);
}

TEST_F(VolumeFindings, SavedVersionsStayUntilTheChoice)
{
	for (uint32_t saved : {2, 0}) {
		volume_record_begin_verification(&v, VERIFY_SCHEDULED);
		while (v.verification.cause)
			scan({.saved = saved});
	}
	EXPECT_EQ(v.findings.saved, 2u);
	EXPECT_EQ(v.findings.epoch, 0u);
	v.findings.settled = 2;
	volume_record_begin_verification(&v, VERIFY_SCHEDULED);
	EXPECT_EQ(v.findings.epoch, 1u);
}

TEST_F(VolumeFindings, AMirrorThatIsBeingComparedTakesOver)
{
	const volume_decision_inputs mirror = {.self = 2, .drbd = {DRBD_UP_TO_DATE}, .isolated = true};

	v.bytes = v.owner.bytes = v.mirror.bytes = VOLUME_BYTES_MIN;
	v.phase = VOLUME_SYNCING;
	volume_record_begin_verification(&v, VERIFY_REATTACHED);
	volume_record_begin_verification(&v, VERIFY_REQUESTED);
	volume_apply_step_to_record(&v, next(), &owner, 1);
	EXPECT_TRUE(volume_mirror_is_unproven(&v));
	EXPECT_EQ(volume_decide_next_step(&v, &mirror), VOLUME_PROMOTE);
}
} // namespace
