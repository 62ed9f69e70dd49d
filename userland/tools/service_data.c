// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service_data.h"

#include <stdio.h>
#include <unistd.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/json_fields.h"

#define POLL_US	  20000
#define END_TRIES 500

/* A command that follows may need the name. If this fails, netd ends the carrier later. */
static void end_carrier(const char *name)
{
	json_auto_t *args = json_pack("{ss}", "name", name);

	for (int i = 0; i < END_TRIES; i++) {
		json_auto_t *answer = NULL;

		if (netdclient_call("service-carry-end", args, NULL, NULL, &answer) < 0 ||
		    !json_array_size(json_object_get(answer, "result")))
			return;
		usleep(POLL_US);
	}
}

static int migrate_carrier(struct netctl *c, json_t *args, netctl_event_fn *event, json_t **result)
{
	int r;

	json_object_del(args, "max_pause_ms"); /* no client waits during this freeze */
	r = netctl_request(c, "migrate", json_incref(args), event, result);
	end_carrier(field_text(args, "app"));
	if (r == EXIT_OK)
		json_object_set_new(json_array_get(*result, 0), "data_only", json_true());
	return r;
}

int service_data_migrate(struct netctl *c, json_t *args, netctl_event_fn *event, json_t **result)
{
	json_auto_t *request = args, *answer = NULL, *carrier = NULL;
	const char *name = field_string(args, "app");
	int r = netctl_call(c, "migrate", json_incref(request), event, &answer);

	if (r < 0)
		return netctl_no_answer(r);
	if (name && strstr(field_text(answer, "error"), "no such application"))
		r = netctl_request_if_known(c, "service-carry", json_pack("{ss}", "name", name), &carrier);
	if (json_array_size(carrier))
		return migrate_carrier(c, request, event, result);
	*result = json_incref(json_object_get(answer, "result"));
	return r ?: netctl_status_of(answer);
}

static void drain_one(struct netctl *c, const char *name, json_t *drained)
{
	json_auto_t *result = NULL;

	if (!c->json)
		fprintf(stderr, "  the data of %s ...\n", name);
	if (service_data_migrate(c, json_pack("{ss ss}", "app", name, "node", "auto"), NULL, &result) ==
	    EXIT_OK) {
		json_array_extend(json_object_get(drained, "moved"), result);
		json_object_set_new(drained, "changed", json_true());
		return;
	}
	json_array_append_new(json_object_get(drained, "stayed"),
			      json_pack("{ss ss ss}", "app", name, "reason",
					"the service is not running, and its data could not be moved",
					"remedy", "see `netctl migrate --dry-run`"));
}

static bool has_stayed(json_t *drained, const char *name)
{
	json_t *stayed = json_object_get(drained, "stayed");

	for (size_t i = 0; i < json_array_size(stayed); i++)
		if (field_equals(json_array_get(stayed, i), "app", name))
			return true;
	return false;
}

int service_data_drain(struct netctl *c, const char *node, json_t *drained)
{
	json_auto_t *services = NULL;
	const int r = netctl_request_optional(c, "catch-up", NULL)
			      ?: netctl_request(c, "services", NULL, NULL, &services);
	json_t *row;
	size_t i;

	json_array_foreach(services, i, row)
	{
		if (field_equals(row, "data_node", node) && !has_stayed(drained, field_text(row, "service")))
			drain_one(c, field_text(row, "service"), drained);
	}
	return r;
}
