// SPDX-License-Identifier: GPL-2.0
/*
 * The state transition table of proxy endpoints. Events that do not apply to a state are ignored, because
 * supervisors also send redundant ones.
 */
#include "userland/streams/unix/io/endpoint_rules.h"

#include "userland/lib/util/array.h"

enum endpoint_state endpoint_after(enum endpoint_state s, enum streams_op op)
{
	static const struct {
		enum endpoint_state from;
		enum streams_op op;
		enum endpoint_state to;
	} rules[] = {
		{ENDPOINT_TAKEN, STREAMS_STAYS, ENDPOINT_OVER},
		{ENDPOINT_TAKEN, STREAMS_WENT, ENDPOINT_FLOWS},
		{ENDPOINT_LENT, STREAMS_RUNS, ENDPOINT_OVER},
		{ENDPOINT_LENT, STREAMS_UNDONE, ENDPOINT_FLOWS},
		{ENDPOINT_MADE, STREAMS_RUNS, ENDPOINT_FLOWS},
		{ENDPOINT_MADE, STREAMS_UNDONE, ENDPOINT_OVER},
		{ENDPOINT_STILL, STREAMS_STAYS, ENDPOINT_FLOWS},
		{ENDPOINT_STILL, STREAMS_WENT, ENDPOINT_OVER},
	};

	for (unsigned int i = 0; i < ARRAY_SIZE(rules); i++)
		if (rules[i].from == s && rules[i].op == op)
			return rules[i].to;
	return s;
}
