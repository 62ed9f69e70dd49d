// SPDX-License-Identifier: GPL-2.0
/*
 * The state transition table of proxy endpoints. Events that do not apply to a state are ignored, because
 * supervisors also send redundant ones.
 */
#include "userland/run/streams/halves/half_rules.h"

enum half_state half_after(enum half_state s, enum streams_op op)
{
	static const struct {
		enum half_state from;
		enum streams_op op;
		enum half_state to;
	} rules[] = {
		{HALF_TAKEN, STREAMS_STAYS, HALF_OVER}, {HALF_TAKEN, STREAMS_WENT, HALF_HOME},
		{HALF_LENT, STREAMS_RUNS, HALF_OVER},	{HALF_LENT, STREAMS_UNDONE, HALF_HOME},
		{HALF_MADE, STREAMS_RUNS, HALF_APP},	{HALF_MADE, STREAMS_UNDONE, HALF_OVER},
		{HALF_STILL, STREAMS_STAYS, HALF_APP},	{HALF_STILL, STREAMS_WENT, HALF_OVER},
	};

	for (unsigned int i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
		if (rules[i].from == s && rules[i].op == op)
			return rules[i].to;
	return s;
}
