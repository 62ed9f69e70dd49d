// SPDX-License-Identifier: GPL-2.0
/*
 * Tests an application's state, its successor and the conflict matrix for every combination of table entries. The
 * expected answers are those of release 0.5, written as the conditions on the entries that its commands used.
 */
#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <string>

extern "C" {
#include "userland/netd/apps/operations/conflicts.h"
}

namespace {

constexpr uint16_t RUNS_ON = 1, SUSPENDED_ON = 2, SHADOW_ON = 3, QUEUED_ON = 4;

using check_fn = std::function<void(const app_entries &, const app_status &)>;

/* A state or step of 0 stands for a missing entry. */
void check_one(int state, bool frozen, bool suspended, int step, int shadow_state, bool queued,
	       const check_fn &check)
{
	app_record app = {}, copy = {};
	migration_record migration = {};
	shadow_record shadow = {};
	kddm_object job = {};

	SCOPED_TRACE(testing::Message()
		     << "state " << state << " frozen " << frozen << " suspended " << suspended << " step "
		     << step << " shadow " << shadow_state << " queued " << queued);
	app.node = RUNS_ON;
	app.state = (app_state)state;
	copy.node = SUSPENDED_ON;
	copy.state = APP_RUNNING;
	app.flags = copy.flags = frozen ? APP_FROZEN : 0;
	migration.step = (move_step)step;
	shadow.state = (enum shadow_state)shadow_state;
	shadow.usable.node = SHADOW_ON;
	job.owner = QUEUED_ON;

	const app_entries e = {state ? &app : nullptr, suspended ? &copy : nullptr,
			       step ? &migration : nullptr, shadow_state ? &shadow : nullptr,
			       queued ? &job : nullptr};

	check(e, app_status_derive(&e));
}

/* The rule of the table `suspended` removes the copy in the log entry that claims the name. */
void for_all(const check_fn &check)
{
	for (int state = 0; state <= APP_MOVING; state++)
		for (int step = 0; step <= MOVE_ABORTED; step++)
			for (int shadow = 0; shadow <= (int)SHADOW_RESUMES; shadow++)
				for (int bits = 0; bits < (state ? 4 : 8); bits++)
					check_one(state, bits & 1, bits & 4, step, shadow, bits & 2, check);
}

bool takes_over(const app_entries &e)
{
	return e.shadow && e.shadow->state != SHADOW_FOLLOWS;
}

TEST(AppStatus, ReachesEveryStateWithItsNode)
{
	std::set<int> seen;

	for_all([&](const app_entries &e, const app_status &s) {
		seen.insert(s.state);
		EXPECT_EQ(s.node, e.app		  ? RUNS_ON
				  : e.suspended	  ? SUSPENDED_ON
				  : takes_over(e) ? SHADOW_ON
				  : e.queued	  ? QUEUED_ON
						  : 0);
		EXPECT_EQ(s.state == APP_IS_ABSENT, !s.node);
		EXPECT_EQ(s.state == APP_IS_QUEUED, s.node == QUEUED_ON);
		EXPECT_EQ(s.state == APP_IS_SUSPENDED, !!e.suspended);
		EXPECT_EQ(s.state == APP_IS_TAKING_OVER,
			  takes_over(e) && !e.suspended && (!e.app || e.app->state == APP_STARTING));
	});
	EXPECT_EQ(seen.size(), (size_t)APP_LIFE_STATES);
}

TEST(AppStatus, PredicatesAgreeWithTheEntries)
{
	for_all([](const app_entries &e, const app_status &s) {
		EXPECT_EQ(s.holds_name, !!e.app);
		EXPECT_EQ(s.queued, e.queued);
		EXPECT_EQ((int)s.migration_step, e.migration ? e.migration->step : 0);
		EXPECT_EQ(app_status_has_record(&s), e.app || e.suspended);
		EXPECT_EQ(s.record.node, app_status_has_record(&s) ? s.node : 0);
		EXPECT_EQ(app_status_is_steady(&s), e.app && e.app->state == APP_RUNNING);
		EXPECT_EQ(s.state == APP_IS_RUNNING,
			  e.app && e.app->state == APP_RUNNING && !(e.app->flags & APP_FROZEN));
	});
}

TEST(AppStatus, KeepsTheReleasedWords)
{
	for_all([](const app_entries &e, const app_status &s) {
		const app_record *v = e.app ? e.app : e.suspended;

		if (!v)
			return;
		const char *word = v->state == APP_STARTING		  ? "starting"
				   : v->state == APP_MOVING		  ? "moving"
				   : v->flags & APP_FROZEN || e.suspended ? "frozen"
									  : "running";

		EXPECT_STREQ(app_state_word(s.state, APP_WORDS_JOBS), word);
		EXPECT_STREQ(app_state_word(s.state, APP_WORDS_APPS), e.app ? word : nullptr);
		if (e.app && v->state != APP_MOVING) {
			EXPECT_STREQ(app_state_word(s.state, APP_WORDS_BALANCE),
				     v->state != APP_RUNNING ? "it is still starting"
				     : v->flags & APP_FROZEN ? "it is frozen"
							     : nullptr);
		}
	});
	EXPECT_STREQ(app_state_word(APP_IS_MIGRATING, APP_WORDS_BALANCE), "it is being migrated");
	EXPECT_STREQ(app_state_word(APP_IS_QUEUED, APP_WORDS_JOBS), "waiting");
}

TEST(AppSuccessor, AShadowPrecedesRestartsAndServices)
{
	for_all([](const app_entries &e, const app_status &) {
		EXPECT_EQ(app_successor_derive(&e), takes_over(e) ? SUCCESSOR_SHADOW
						    : e.app	  ? SUCCESSOR_NONE
								  : SUCCESSOR_FIRST_CLAIM);
	});
}

/* ---- the conflict matrix ---- */

std::string error(error_kind kind, const std::string &text, const char *remedy, bool is_busy = false)
{
	return std::to_string(kind) + " " + text + "; " + remedy + (is_busy ? " (busy)" : "");
}

std::string verdict(app_operation_kind wanted, unsigned int running)
{
	const app_conflict *c = app_conflict_find(wanted, running);

	return c ? error(c->kind, std::string(c->follows_name ? "NAME " : "") + c->text, c->remedy,
			 c->is_busy)
		 : "";
}

/* `here` has the operations that run on this node. */
std::string released_verdict(app_operation_kind wanted, const app_entries &e, unsigned int here)
{
	const bool migrates = wanted == APP_OP_MIGRATION || wanted == APP_OP_DRY_RUN;
	const char *see_moves = "`netctl moves` shows the progress";

	if (migrates && here & APP_OP_BIT(APP_OP_DRY_RUN))
		return error(KIND_BUSY, "a dry run is examining the application", "try again in a moment",
			     true);
	if (e.migration || here & APP_OP_BIT(APP_OP_MIGRATION))
		return migrates ? error(KIND_IN_PROGRESS, "the application is already being migrated",
					see_moves, true)
				: error(KIND_FAILED, "the application is being migrated", see_moves);
	if (e.app->state != APP_RUNNING)
		return error(KIND_BUSY, "the application is still starting", "try again when it is running");
	if (e.app->flags & APP_FROZEN && wanted != APP_OP_FREEZE)
		return error(KIND_FAILED, "the application is frozen", "run `netctl thaw` first");
	if (!(here & APP_OP_BIT(APP_OP_CHECKPOINT)))
		return "";
	if (wanted == APP_OP_CHECKPOINT)
		return error(KIND_IN_PROGRESS, "another checkpoint of the application is in progress",
			     "wait for that checkpoint to finish");
	return error(KIND_IN_PROGRESS, "the application is being checkpointed",
		     "wait for the checkpoint to finish", migrates);
}

void check_verdicts(const app_entries &e, const app_status &s, unsigned int here)
{
	const unsigned int running = here | app_operations_in_tables(&s);
	const unsigned int restores = APP_OP_BIT(APP_OP_RESTORE) | APP_OP_BIT(APP_OP_TAKEOVER);
	const unsigned int dumps = APP_OP_BIT(APP_OP_MIGRATION) | APP_OP_BIT(APP_OP_CHECKPOINT);

	for (auto wanted : {APP_OP_DRY_RUN, APP_OP_MIGRATION, APP_OP_FREEZE, APP_OP_CHECKPOINT})
		if (e.app) {
			EXPECT_EQ(verdict(wanted, running), released_verdict(wanted, e, here))
				<< wanted << " during " << here;
		}
	EXPECT_EQ(verdict(APP_OP_RESTORE, running),
		  here & APP_OP_BIT(APP_OP_RESTORE) ? error(KIND_FAILED, "NAME is already being restored",
							    "wait for that restore to finish")
						    : "");
	EXPECT_EQ(!app_conflict_find(APP_OP_TAKEOVER, running), !(here & restores));
	EXPECT_EQ(!app_conflict_find(APP_OP_SHADOW_SETUP, running), !e.migration && !(here & dumps));
	EXPECT_FALSE(app_conflict_find(APP_OP_START, running));
}

TEST(AppConflicts, KeepTheReleasedErrors)
{
	for_all([](const app_entries &e, const app_status &s) {
		for (unsigned int here = 0; here < APP_OP_BIT(APP_OP_KINDS); here++)
			if (!(here & (APP_OP_BIT(APP_OP_START) |
				      APP_OP_BIT(APP_OP_FREEZE)))) /* only the tables show these */
				check_verdicts(e, s, here);
	});
}

} // namespace
