// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_relocate.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/tools/service/service_data.h"

#define POLL_US	   100000
#define WAITING_MS 10000 /* the leader looks for a node every second */

struct relocation {
	struct netctl *netctl;
	json_t *drained, *entry; /* the result of the drain, and the element of its "stayed" */
	const char *app, *source;
	json_t *plan;	  /* the result of service-relocate */
	json_t *instance; /* as last seen, or NULL */
};

/* The entry keeps the reason why the service cannot migrate. */
static void explain(struct relocation *r, const char *outcome, const char *why, const char *remedy)
{
	json_object_set_new(r->entry, "reason",
			    json_sprintf("%s; %s: %s", field_text(r->entry, "reason"), outcome, why));
	json_object_set_new(r->entry, "remedy", json_string(remedy));
}

static int look(struct relocation *r)
{
	json_auto_t *services = nullptr;
	const int status = netctl_request(r->netctl, "services",
					  json_pack("{ss sb}", "name", field_text(r->plan, "service"),
						    "missing_ok", true),
					  nullptr, &services);
	json_t *row;
	size_t i;

	json_decref(take_ptr(r->instance));
	json_array_foreach(json_object_get(json_array_get(services, 0), "instances"), i, row)
	{
		if (!r->instance && field_equals(row, "app", r->app))
			r->instance = json_incref(row);
	}
	return status;
}

static bool is(const struct relocation *r, const char *state)
{
	return field_equals(r->instance, "state", state);
}

/* The service's own timeouts limit its stop and its start. */
static int await_instance(struct relocation *r, int64_t waiting_ms)
{
	int64_t busy_ms = monotonic_ms();
	int status;

	while (!(status = look(r))) {
		if (is(r, "stopping") || is(r, "starting"))
			busy_ms = monotonic_ms();
		else if (!is(r, "waiting") || monotonic_ms() - busy_ms >= waiting_ms)
			break;
		usleep(POLL_US);
	}
	return status;
}

/* The service can only start where its data is, and a drained node starts nothing. */
static int start_on_source(struct relocation *r, json_t *failure)
{
	json_auto_t *result = nullptr;
	int status =
		netctl_request(r->netctl, "resume", json_pack("{ss}", "node", r->source), nullptr, &result);

	if (status)
		return status;
	json_object_set_new(r->drained, "resumed", json_true());
	explain(r, "it was stopped and starts on the same node again, because its data did not move",
		field_text(failure, "error"), field_string(failure, "remedy") ?: "see `netctl data`");
	error_set_kind(r->entry, error_cause(failure));
	return await_instance(r, WAITING_MS);
}

/* The reports of a restart already say that the service cannot migrate. */
static const char *blocker(const struct relocation *r)
{
	static const char prefix[] = "cannot be migrated: ";
	const char *reason = field_text(r->entry, "reason");

	return strncmp(reason, prefix, strlen(prefix)) ? reason : reason + strlen(prefix);
}

static void record_restart(struct relocation *r, const char *node)
{
	json_array_append_new(json_object_get(r->drained, "restarted"),
			      json_pack("{ss ss ss}", "app", r->app, "node", node, "reason", blocker(r)));
	json_object_set_new(r->drained, "changed", json_true());
	r->entry = nullptr;
}

/* Continues after netd has begun to stop the instance. */
static int follow_restart(struct relocation *r)
{
	json_auto_t *moved = nullptr;
	int status = EXIT_OK;

	if (field_true(r->plan, "has_data")) {
		status = await_instance(r, 0);
		if (!status && is(r, "waiting"))
			status = service_data_move(r->netctl, r->app, field_text(r->plan, "node"), &moved);
		if (field_string(moved, "error") && !status)
			return start_on_source(r, moved);
	}
	status = status ?: await_instance(r, WAITING_MS);
	if (status)
		return status;
	if (is(r, "running") && !field_equals(r->instance, "node", r->source))
		record_restart(r, field_text(r->instance, "node"));
	else
		explain(r, "it was stopped, but does not run on another node",
			field_string(r->instance, "reason") ?: "another command has interfered",
			"see `netctl service show`");
	return EXIT_OK;
}

static int restart_elsewhere(struct relocation *r)
{
	struct netctl *c = r->netctl;
	const bool dry_run = netctl_option(c, "dry-run");
	json_auto_t *answer = nullptr;
	const int err =
		netctl_call(c, "service-relocate",
			    json_pack("{ss ss sb}", "app", r->app, "reason", blocker(r), "dry_run", dry_run),
			    nullptr, &answer);

	if (err < 0)
		return netctl_no_answer(err);
	if (field_int(answer, "code") > EXIT_FAILED)
		return netctl_status_of(answer);
	r->plan = json_array_get(json_object_get(answer, "result"), 0);
	if (field_string(answer, "error"))
		explain(r, "it cannot restart on another node either", field_text(answer, "error"),
			field_text(answer, "remedy"));
	else if (r->plan && dry_run)
		record_restart(r, field_text(r->plan, "node"));
	if (!r->plan || dry_run)
		return EXIT_OK;
	if (!c->json)
		fprintf(stderr,
			"  %s restarts on another node; if you interrupt that, repeat the command ...\n",
			r->app);
	return follow_restart(r);
}

static void offer_restart(struct relocation *r)
{
	json_auto_t *answer = nullptr;

	netctl_call(r->netctl, "service-relocate",
		    json_pack("{ss sb sb}", "app", r->app, "dry_run", true, "no_trial", true), nullptr,
		    &answer);
	if (json_array_size(json_object_get(answer, "result")))
		json_object_set_new(
			r->entry, "remedy",
			json_sprintf("%s; or add --allow-restart to restart the service on another node",
				     field_text(r->entry, "remedy")));
}

/* A restart takes longer than the freeze that --max-pause has refused, and causes the same losses as a migration. */
static bool restart_helps(enum error_kind kind)
{
	return kind != KIND_MAX_PAUSE && kind != KIND_UNDECLARED_FILES && kind != KIND_DATA_LINK &&
	       kind != KIND_FILE_ATTRIBUTES && kind != KIND_APART;
}

int service_relocate_stayed(struct netctl *c, json_t *drained)
{
	json_t *stayed = json_object_get(drained, "stayed");
	int status = EXIT_OK;

	json_object_set_new(drained, "restarted", json_array());
	for (size_t i = 0; !status && !field_true(drained, "resumed") && i < json_array_size(stayed);) {
		json_t *entry = json_array_get(stayed, i);
		struct relocation r = {c, drained, entry, field_text(entry, "app"),
				       field_text(drained, "node")};

		if (restart_helps(error_kind_of(entry)) && !field_string(entry, "takeover") &&
		    !field_string(entry, "part")) {
			if (netctl_option(c, "allow-restart"))
				status = restart_elsewhere(&r);
			else
				offer_restart(&r);
		}
		json_decref(r.instance);
		if (r.entry)
			i++;
		else
			json_array_remove(stayed, i);
	}
	return status;
}
