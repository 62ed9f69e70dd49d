// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_data.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"

#define POLL_US	  20000
#define END_TRIES 500

/* A command that follows may need the name. If this fails, netd ends the courier later. */
static void end_courier(const char *name)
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

static int migrate_courier(struct netctl *c, json_t *args, netctl_event_fn *event, json_t **answer)
{
	int r;

	json_object_del(args, "max_pause_ms"); /* no client waits during this freeze */
	json_decref(take_ptr(*answer));
	r = netctl_call(c, "migrate", json_incref(args), event, answer);
	end_courier(field_text(args, "app"));
	json_object_set_new(json_array_get(json_object_get(*answer, "result"), 0), "data_only", json_true());
	return r;
}

/* Prints no error. Returns 0 with netd's last answer, or -errno. */
static int migrate(struct netctl *c, json_t *args, netctl_event_fn *event, json_t **answer)
{
	json_auto_t *request = args, *courier = NULL;
	const char *name = field_string(args, "app");
	int r = netctl_call(c, "migrate", json_incref(request), event, answer);

	if (r < 0 || !name || error_kind_of(*answer) != KIND_NO_SUCH_APP)
		return r;
	r = netctl_call(c, "service-carry", json_pack("{ss}", "name", name), NULL, &courier);
	if (json_array_size(json_object_get(courier, "result")))
		return migrate_courier(c, request, event, answer);
	if (field_string(courier, "error") && !netctl_is_unknown_request(courier)) {
		json_decref(*answer);
		*answer = take_ptr(courier);
	}
	return r;
}

int service_data_migrate(struct netctl *c, json_t *args, netctl_event_fn *event, json_t **result)
{
	json_auto_t *answer = NULL;
	const int r = migrate(c, args, event, &answer);

	*result = json_incref(json_object_get(answer, "result"));
	return r < 0 ? netctl_no_answer(r) : netctl_status_of(answer);
}

/*
 * Data that stays is no failure: a reboot does not harm it, and `netctl leave` refuses to give it up. A reboot would harm
 * a service that has started meanwhile, or a cluster that has lost its quorum.
 */
static int drain_one(struct netctl *c, json_t *service, json_t *drained)
{
	const char *name = field_text(service, "service");
	json_auto_t *answer = NULL;
	int r;

	if (!c->json)
		fprintf(stderr, "  the data of %s ...\n", name);
	r = migrate(c, json_pack("{ss ss ss}", "app", name, "node", "auto", "cause", "netctl drain"), NULL,
		    &answer);
	if (r < 0)
		return netctl_no_answer(r);
	if (field_int(answer, "code") >= EXIT_NO_QUORUM)
		return netctl_status_of(answer);
	if (field_string(answer, "error")) {
		json_array_append_new(json_object_get(drained, field_int(service, "running") ? "stayed"
											     : "data_stayed"),
				      error_set_kind(json_pack("{ss ss ss}", "app", name, "reason",
							       field_text(answer, "error"), "remedy",
							       *field_text(answer, "remedy")
								       ? field_text(answer, "remedy")
								       : "see `netctl migrate --dry-run`"),
						     error_cause(answer)));
		return EXIT_OK;
	}
	json_array_extend(json_object_get(drained, "moved"), json_object_get(answer, "result"));
	json_object_set_new(drained, "changed", json_true());
	return EXIT_OK;
}

static bool has_stayed(json_t *drained, const char *name)
{
	json_t *stayed = json_object_get(drained, "stayed");

	for (size_t i = 0; i < json_array_size(stayed); i++)
		if (field_equals(json_array_get(stayed, i), "app", name))
			return true;
	return false;
}

/* Just after a shadow's takeover, the record of the data still names the failed node. */
static bool has_data_on(json_t *service, const char *node)
{
	const char *runs_on = json_string_value(json_array_get(json_object_get(service, "nodes"), 0));

	return field_equals(service, "data_node", node) && (!runs_on || !strcmp(runs_on, node));
}

int service_data_drain(struct netctl *c, const char *node, json_t *drained)
{
	json_auto_t *services = NULL;
	int r = netctl_request_optional(c, "catch-up", NULL)
			?: netctl_request(c, "services", NULL, NULL, &services);
	json_t *row;
	size_t i;

	json_array_foreach(services, i, row)
	{
		if (r == EXIT_OK && has_data_on(row, node) &&
		    !has_stayed(drained, field_text(row, "service")))
			r = drain_one(c, row, drained);
	}
	return r;
}
