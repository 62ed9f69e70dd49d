// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/cli/hanging.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"

static constexpr int BRIEF_MS = 3000; /* a connection for a single request may end, and two ends may rejoin */
static constexpr int POLL_US = 500000;

static bool names_app(json_t *list, const char *app)
{
	json_t *entry;
	size_t i;

	json_array_foreach(list, i, entry)
	{
		if (field_equals(entry, "app", app) && !field_string(entry, "part"))
			return true;
	}
	return false;
}

/* The drain already reports an application that stays or restarts. `drained` and `leaving` may be NULL. */
static int query(struct netctl *c, const char *node, json_t *drained, json_t *leaving, json_t **list)
{
	const int r =
		netctl_query(c, "drain-needs", json_pack("{ss sO*}", "node", node, "leaving", leaving), list);

	for (size_t i = json_array_size(*list); i--;) {
		json_t *need = json_array_get(*list, i);
		const char *peer = field_text(need, "peer_app");

		if (names_app(json_object_get(drained, "stayed"), peer) ||
		    names_app(json_object_get(drained, "restarted"), peer))
			json_array_remove(*list, i);
	}
	return r;
}

static int query_lasting(struct netctl *c, const char *node, json_t *drained, json_t **list)
{
	const int64_t until_ms = monotonic_ms() + BRIEF_MS;
	int r;

	while (!(r = query(c, node, drained, nullptr, list)) && json_array_size(*list) &&
	       monotonic_ms() < until_ms) {
		json_decref(*list);
		*list = nullptr;
		usleep(POLL_US);
	}
	return r;
}

/* Returns {APP: TARGET} for the migrations of a dry run. */
static json_t *forecast_targets(json_t *drained)
{
	json_t *targets = json_object(), *entry;
	size_t i;

	json_array_foreach(json_object_get(drained, "moved"), i, entry)
		json_object_set(targets, field_text(entry, "app"), json_object_get(entry, "node"));
	return targets;
}

int dependents_add_to_drain(struct netctl *c, json_t *drained, bool would_stop)
{
	const bool fails = would_stop && !kind_is_accepted(KIND_CONNECTIONS, c->accept);
	json_auto_t *leaving = netctl_option(c, "dry-run") ? forecast_targets(drained) : nullptr,
		    *list = nullptr;
	const char *node = field_text(drained, "node");
	const int r = fails && !leaving ? query_lasting(c, node, drained, &list)
					: query(c, node, drained, leaving, &list);
	json_t *need;
	size_t i;

	json_array_foreach(list, i, need)
	{
		if (fails)
			json_array_append_new(json_object_get(drained, "stayed"),
					      error_set_kind(json_pack("{ss ss ss ss}", "app",
								       field_text(need, "app"), "part",
								       "connection", "reason",
								       field_text(need, "reason"), "remedy",
								       field_text(need, "remedy")),
							     KIND_CONNECTIONS));
		else if (!c->json)
			fprintf(stderr, "note: %s; that connection breaks if %s stops\n",
				field_text(need, "reason"), node);
	}
	json_object_set(drained, "hanging", list);
	return r;
}

int dependents_check(struct netctl *c, const char *node)
{
	json_auto_t *list = nullptr;
	int r = kind_is_accepted(KIND_CONNECTIONS, c->accept) ? EXIT_OK
							      : query_lasting(c, node, nullptr, &list);
	json_t *need;
	size_t i;

	json_array_foreach(list, i, need)
		r = print_error(EXIT_FAILED, field_text(need, "remedy"), "%s", field_text(need, "reason"));
	return r;
}
