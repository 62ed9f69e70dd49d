/* SPDX-License-Identifier: GPL-2.0 */
/*
 * COMPAT(0.6): Its netd and its supervisor read these flags, and take a missing one for a missing feature. This
 * release has all the features and reads none of the flags. Both functions return their argument.
 */
#ifndef SSI_FEATURE_FLAGS_H
#define SSI_FEATURE_FLAGS_H

#include <jansson.h>

#include "userland/lib/util/array.h"

/* For the reply to move-prepare. The hello has these flags too. */
static inline json_t *feature_flags_add_to_prepare_reply(json_t *reply)
{
	static const char *const flags[] = {"alone",  "checks_rounds", "data_stream",
					    "groups", "memory_stream", "streams"};

	for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
		json_object_set_new(reply, flags[i], json_true());
	return reply;
}

static inline json_t *feature_flags_add_to_hello(json_t *hello)
{
	static const char *const flags[] = {"fastpath",	     "memory_lanes", "permits",	     "program",
					    "record",	     "shadows",	     "shadow_loans", "socket_stream",
					    "spares_checks", "throttle",     "unix_peers",   "updates"};

	for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
		json_object_set_new(hello, flags[i], json_true());
	return feature_flags_add_to_prepare_reply(hello);
}

#endif
