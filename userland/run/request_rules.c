// SPDX-License-Identifier: GPL-2.0
#include "userland/run/request_rules.h"

#include <string.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"

#define RUNNING RUN_SET(RUN_RUNNING)

/* clang-format off */
#define STEP(states, wanted) \
	{states, "this step requires " wanted ", but the current state is ", .names_state = true, .is_step = true}
#define NAMING_STATE(states, text) {states, text, .names_state = true}

/* The handler accepts every state, or its answer depends on more than the state. */
#define NEEDS_ANY		{~0u}
#define NEEDS_STARTING		{RUN_SET(RUN_STARTING) | RUNNING, "the application is not waiting to start"}
#define NEEDS_LIVE		{RUN_SET_LIVE, REQUEST_NOT_LIVE, .is_transient = true}
#define NEEDS_ENTERABLE		{RUNNING, REQUEST_NOT_ENTERABLE, .is_transient = true}
#define NEEDS_PAUSABLE		STEP(RUN_SET_LIVE, "a running application")
#define NEEDS_UNPAUSABLE	{RUN_SET_LIVE, "the application is in state ", .names_state = true, .is_transient = true}
#define NEEDS_RESIDENT		{RUN_SET_RESIDENT, "this step requires a running application with --shadow, a plan and a stream"}
#define NEEDS_RUNNING_HERE	NAMING_STATE(RUNNING, "the application is not running on this node; its state is ")
#define NEEDS_MOVED		NAMING_STATE(RUN_SET(RUN_MOVED), "the application has not been migrated to another node; its state is ")
#define NEEDS_NOTICE		NAMING_STATE(RUNNING, "cannot send this notice now; the application's state is ")
#define NEEDS_THROTTLE		{RUNNING, "the application cannot be throttled now"}
#define NEEDS_DATA_SOURCE	NAMING_STATE(RUNNING, "the data directories cannot be streamed in the state ")
#define NEEDS_DATA_TARGET	NAMING_STATE(RUN_SET_RECEPTIVE, "the data directories cannot be streamed in the state ")
#define NEEDS_SOURCE		STEP(RUNNING, "a running application")
#define NEEDS_DUMPED		STEP(RUN_SET(RUN_DUMPED), "a completed dump")
#define NEEDS_DUMPED_OR_THAWED	STEP(RUN_SET(RUN_DUMPED) | RUNNING, "a completed dump")
#define NEEDS_WAITING		STEP(RUN_SET(RUN_WAITING), "a supervisor that is waiting for images")
#define NEEDS_TARGET		STEP(RUN_SET_RECEPTIVE, "a supervisor that is waiting for images")
#define NEEDS_RECEIVED		STEP(RUN_SET_RECEPTIVE, "received images")
#define NEEDS_RESTORED		STEP(RUN_SET(RUN_RESTORED) | RUNNING, "a restored application")
/* clang-format on */

static const struct {
	const char *op;
	struct request_rules rules;
} table[] = {
#define SUPERVISOR_OP(id, name, request, reply, needs, effects, about) {name, {needs, effects}},
#define MESSAGE_LIST_AGAIN
#include "userland/lib/proto/supervisor/message_list.h"
};

/*
 * A shadow tolerates the connections of health checks and sessions, and a checkpoint would refuse them. The inspection
 * for a migration may be a dry run.
 */
static unsigned int refine_inspection(unsigned int effects, json_t *line)
{
	const struct check_request check = DECODE(check_request, line);

	if (!check.shadow && check.streams != MAYBE_ABSENT)
		return effects;
	return (effects & ~OP_INSPECTS) | (check.shadow ? 0 : OP_PAUSES_CHECKS | OP_ENDS_SESSIONS);
}

struct request_rules request_rules_of(json_t *line)
{
	const char *op = field_text(line, "op");
	struct request_rules rules = {NEEDS_ANY};

	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (!strcmp(op, table[i].op))
			rules = table[i].rules;
	if (rules.effects & OP_FREEZES)
		rules.effects |= OP_NEEDS_PROGRAM;
	if (rules.effects & OP_TAKES_TRACKING)
		rules.effects |= OP_AVOIDS_ROUND;
	if (rules.effects & OP_INSPECTS)
		rules.effects = refine_inspection(rules.effects, line);
	return rules;
}
