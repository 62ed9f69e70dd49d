// SPDX-License-Identifier: GPL-2.0
#include "events.h"

#include <stdarg.h>
#include <stdio.h>

#include "userland/lib/util/array.h"

const char *events_format(char *text, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, SENTENCE_SIZE, fmt, ap);
	va_end(ap);
	return text;
}

static void describe(const struct table_change *c)
{
	static void (*const describers[])(const struct table_change *c) = {
		[OBJECT_NODES] = describe_node_change,	   [OBJECT_APPS] = describe_app_change,
		[OBJECT_MOVES] = describe_move_change,	   [OBJECT_SERVICES] = describe_service_change,
		[OBJECT_VOLUMES] = describe_volume_change, [OBJECT_SUSPENDED] = describe_suspension_change,
		[OBJECT_SHADOWS] = describe_shadow_change, [OBJECT_CONF] = describe_setting_change,
	};

	if (c->table < ARRAY_SIZE(describers) && describers[c->table])
		describers[c->table](c);
}

int events_start(struct netd *n)
{
	static const struct kddm_observer_ops suspensions = {.remove = on_suspension_removed};

	fencing_events_start(n);
	return history_start(n, describe) ?: kddm_add_observer(n->sets.suspended, &suspensions, n);
}
