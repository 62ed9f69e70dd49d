// SPDX-License-Identifier: GPL-2.0
#include "app_status_rules.h"

/* clang-format off */
static const char *const words[APP_LIFE_STATES][APP_VOCABULARIES] = {
	/*                       apps        jobs        balance */
	[APP_IS_ABSENT]      = { nullptr,       nullptr,       nullptr },
	[APP_IS_QUEUED]      = { nullptr,       "waiting",  nullptr },
	[APP_IS_STARTING]    = { "starting", "starting", "it is still starting" },
	[APP_IS_RUNNING]     = { "running",  "running",  nullptr },
	[APP_IS_FROZEN]      = { "frozen",   "frozen",   "it is frozen" },
	[APP_IS_MIGRATING]   = { "moving",   "moving",   "it is being migrated" },
	[APP_IS_SUSPENDED]   = { nullptr,       "frozen",   nullptr },
	[APP_IS_TAKING_OVER] = { "starting", "starting", "it is still starting" },
};
/* clang-format on */

const char *app_state_word(enum app_life_state state, enum app_vocabulary vocabulary)
{
	return words[state][vocabulary];
}

/* The shadow has the application's memory, and therefore precedes the successors that start the program again. */
enum app_successor app_successor_derive(const struct app_entries *e)
{
	if (e->shadow && e->shadow->state != SHADOW_FOLLOWS)
		return SUCCESSOR_SHADOW;
	return e->app ? SUCCESSOR_NONE : SUCCESSOR_FIRST_CLAIM;
}

static enum app_life_state derive_state(const struct app_entries *e)
{
	const bool takes_over = app_successor_derive(e) == SUCCESSOR_SHADOW;

	if (e->app && e->app->state == APP_STARTING)
		return takes_over ? APP_IS_TAKING_OVER : APP_IS_STARTING;
	if (e->app && e->app->state == APP_MOVING)
		return APP_IS_MIGRATING;
	if (e->app)
		return e->app->flags & APP_FROZEN ? APP_IS_FROZEN : APP_IS_RUNNING;
	if (e->suspended)
		return APP_IS_SUSPENDED;
	if (takes_over)
		return APP_IS_TAKING_OVER;
	return e->queued ? APP_IS_QUEUED : APP_IS_ABSENT;
}

struct app_status app_status_derive(const struct app_entries *e)
{
	const struct app_record *record = e->app ?: e->suspended;
	struct app_status s = {.state = derive_state(e),
			       .holds_name = e->app,
			       .migration_step = e->migration ? e->migration->step : 0,
			       .queued = e->queued};

	if (record) {
		s.record = *record;
		s.node = record->node;
	} else if (s.state == APP_IS_TAKING_OVER) {
		s.node = e->shadow->usable.node;
	} else if (s.state == APP_IS_QUEUED) {
		s.node = e->queued->owner;
	}
	return s;
}
