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
		json_auto_t *answer = nullptr;

		if (netdclient_call("service-carry-end", args, nullptr, nullptr, &answer) < 0 ||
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
	json_auto_t *request = args, *courier = nullptr;
	const char *name = field_string(args, "app");
	int r = netctl_call(c, "migrate", json_incref(request), event, answer);

	if (r < 0 || !name || error_kind_of(*answer) != KIND_NO_SUCH_APP)
		return r;
	r = netctl_call(c, "service-carry", json_pack("{ss}", "name", name), nullptr, &courier);
	if (json_array_size(json_object_get(courier, "result")))
		return migrate_courier(c, request, event, answer);
	if (field_string(courier, "error")) {
		json_decref(*answer);
		*answer = take_ptr(courier);
	}
	return r;
}

int service_data_migrate(struct netctl *c, json_t *args, netctl_event_fn *event, json_t **result)
{
	json_auto_t *answer = nullptr;
	const int r = migrate(c, args, event, &answer);

	*result = json_incref(json_object_get(answer, "result"));
	return r < 0 ? netctl_no_answer(r) : netctl_status_of(answer);
}

int service_data_move(struct netctl *c, const char *name, const char *node, json_t **answer)
{
	int r;

	if (!c->json)
		fprintf(stderr, "  the data of %s ...\n", name);
	r = migrate(c,
		    json_pack("{ss ss ss sb}", "app", name, "node", node, "cause", "netctl drain", "dry_run",
			      netctl_option(c, "dry-run") != nullptr),
		    nullptr, answer);
	if (r < 0)
		return netctl_no_answer(r);
	return field_int(*answer, "code") >= EXIT_NO_QUORUM ? netctl_status_of(*answer) : EXIT_OK;
}

/* ---- the data of a drained node ---- */

/* A node that only reboots keeps its disks. */
static bool only_reboots(struct netctl *c)
{
	return c->rolling || netctl_option(c, "until-boot");
}

/* The field "data_stayed" lists all such data, and "stayed" everything that makes the drain fail. */
static void record_left_behind(json_t *drained, json_t *entry, bool fails)
{
	json_array_append_new(json_object_get(drained, "data_stayed"), entry);
	if (fails)
		json_array_append(json_object_get(drained, "stayed"), entry);
}

static json_t *entry_new(const char *name, const char *reason, const char *remedy, enum error_kind kind)
{
	return error_set_kind(json_pack("{ss ss ss}", "app", name, "reason", reason, "remedy",
					*remedy ? remedy : "see `netctl migrate --dry-run`"),
			      kind);
}

static int drain_one(struct netctl *c, json_t *service, json_t *drained)
{
	const char *name = field_text(service, "service");
	json_auto_t *answer = nullptr;
	const int r = service_data_move(c, name, "auto", &answer);
	json_t *result = json_object_get(answer, "result");
	json_t *blocker = json_array_get(json_object_get(json_array_get(result, 0), "refusals"), 0);
	json_t *failure = result ? blocker : answer, *entry;

	if (r)
		return r;
	if (!failure) {
		json_array_extend(json_object_get(drained, "moved"), result);
		json_object_set_new(drained, "changed", json_true());
		return EXIT_OK;
	}
	entry = entry_new(name, field_text(failure, blocker ? "reason" : "error"),
			  field_text(failure, "remedy"), error_cause(failure));
	if (field_int(service, "running")) /* it has started meanwhile */
		json_array_append_new(json_object_get(drained, "stayed"), entry);
	else
		record_left_behind(drained, entry, true);
	return EXIT_OK;
}

static bool lists(json_t *list, const char *name)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (field_equals(json_array_get(list, i), "app", name))
			return true;
	return false;
}

/* After a dry run, the services that would migrate or restart are still on the node. */
static bool is_handled(struct netctl *c, json_t *drained, const char *name)
{
	return lists(json_object_get(drained, "stayed"), name) ||
	       (netctl_option(c, "dry-run") && (lists(json_object_get(drained, "moved"), name) ||
						lists(json_object_get(drained, "restarted"), name)));
}

/* Just after a shadow's takeover, the record of the data still names the failed node. */
static bool has_data_on(json_t *service, const char *node)
{
	const char *runs_on = json_string_value(json_array_get(json_object_get(service, "nodes"), 0));

	return field_equals(service, "data_node", node) && (!runs_on || !strcmp(runs_on, node));
}

static bool is_pinned(json_t *only_copies, const char *name)
{
	json_t *row;
	size_t i;

	json_array_foreach(only_copies, i, row)
	{
		if (field_equals(row, "app", name) &&
		    (field_true(row, "is_pinned") || json_object_get(row, "undeclared")))
			return true;
	}
	return false;
}

/* An interrupted --allow-restart leaves a service that waits for its data, so that data moves even before a reboot. */
static int drain_service(struct netctl *c, json_t *service, json_t *drained)
{
	if (!only_reboots(c) || (netctl_option(c, "allow-restart") && field_int(service, "wanted")))
		return drain_one(c, service, drained);
	record_left_behind(drained,
			   entry_new(field_text(service, "service"),
				     "this is the only copy, but the node only reboots",
				     "run a plain `netctl drain` before you erase the disk", KIND_FAILED),
			   false);
	return EXIT_OK;
}

int service_data_drain(struct netctl *c, const char *node, json_t *drained)
{
	json_auto_t *services = nullptr, *only_copies = nullptr;
	int r = netctl_check(c, "catch-up", nullptr)
			?: netctl_request(c, "services", nullptr, nullptr, &services)
			?: netctl_query(c, "only-copies", json_pack("{ss}", "node", node), &only_copies);
	json_t *row, *entry;
	size_t i;

	json_array_foreach(services, i, row)
	{
		const char *name = field_text(row, "service");

		if (r == EXIT_OK && has_data_on(row, node) && !is_handled(c, drained, name) &&
		    !is_pinned(only_copies, name))
			r = drain_service(c, row, drained);
	}
	json_array_foreach(only_copies, i, row)
	{
		const bool is_loss = field_string(row, "volume") ||
				     (json_object_get(row, "undeclared") &&
				      !kind_is_accepted(KIND_UNDECLARED_FILES, c->accept));

		entry = entry_new(field_text(row, "app"), field_text(row, "reason"),
				  field_text(row, "remedy"), KIND_FAILED);
		json_object_set(entry, "volume", json_object_get(row, "volume"));
		record_left_behind(drained, entry,
				   is_loss && !field_true(row, "is_pinned") && !only_reboots(c));
	}
	return r;
}

static bool is_element(json_t *list, const json_t *entry)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (json_array_get(list, i) == entry)
			return true;
	return false;
}

bool service_data_is_left_behind(json_t *drained, const json_t *entry)
{
	return is_element(json_object_get(drained, "data_stayed"), entry);
}

void service_data_print_notes(FILE *out, json_t *drained)
{
	json_t *entry;
	size_t i;

	json_array_foreach(json_object_get(drained, "data_stayed"), i, entry)
	{
		if (!is_element(json_object_get(drained, "stayed"), entry))
			fprintf(out, "note: %s is not running, and its data stays on %s: %s; %s\n",
				field_text(entry, "app"), field_text(drained, "node"),
				field_text(entry, "reason"), field_text(entry, "remedy"));
	}
}
