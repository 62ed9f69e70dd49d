// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_conversion.h"

#include <unistd.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/service/service_request.h"
#include "userland/tools/service/service_text.h"
#include "userland/tools/service/service_unit.h"
#include "userland/tools/service/service_written.h"

#define POLL_US	  100000
#define PROBATION 15 /* polls during which a server that does not report its readiness must keep running */

static json_t *unit_of(json_t *request)
{
	return json_object_get(json_object_get(request, "definition"), "unit");
}

/* Returns the first row of the result, or NULL after an error, which is not printed. Steals `args`. */
static json_t *call_silently(const char *cmd, json_t *args)
{
	json_auto_t *answer = nullptr, *owned = args;

	netdclient_call(cmd, args, nullptr, nullptr, &answer);
	return json_incref(json_array_get(json_object_get(answer, "result"), 0));
}

/* Returns the service, or NULL if another command has changed it. */
static json_t *read_own_service(json_t *request)
{
	json_auto_t *row =
		call_silently("services", json_pack("{ss sb sb}", "name", field_text(request, "name"),
						    "given", 1, "secrets", 1));
	json_t *definition = json_object_get(row, "definition");

	json_object_del(definition, "instances");
	return field_int(row, "wanted") && json_equal(definition, json_object_get(request, "definition"))
		       ? json_incref(row)
		       : nullptr;
}

/* Returns the last exit of a service that fails just after its start, or NULL. */
static json_t *await_early_exit(json_t *request)
{
	json_int_t restarts = -1;

	for (int i = 0; i < PROBATION && !option_value(unit_of(request), "type"); i++) {
		json_auto_t *row = read_own_service(request);

		if (!row)
			break;
		restarts = restarts >= 0 ? restarts : field_int(row, "restarts");
		if (field_int(row, "restarts") > restarts || field_equals(row, "state", "failing"))
			return json_incref(json_object_get(
				       json_array_get(json_object_get(row, "instances"), 0), "last_exit"))
				       ?: json_object();
		usleep(POLL_US);
	}
	return nullptr;
}

/* ---- a unit that runs nowhere ---- */

static bool awaits_start(const struct netctl *c, json_t *request)
{
	return !c->take && !field_true(request, "no_wait") && !field_true(request, "stopped");
}

static bool starts_service(json_t *request, bool watches)
{
	json_auto_t *row = call_silently("service-add", json_incref(request));
	json_auto_t *early_exit = row && watches ? await_early_exit(request) : nullptr;

	service_warn_of_kills(row);
	return row && !early_exit;
}

static void confirm_data(struct netctl *c, json_t *request)
{
	json_auto_t *row = read_own_service(request), *revised = json_deep_copy(request);
	json_t *definition = json_object_get(revised, "definition");
	_free_ char *dirs = nullptr;

	json_object_update_new(revised, json_pack("{sb sb}", "is_revision", true, "confirms", true));
	if (!row || service_request_complete(c, revised, row) != EXIT_OK || field_true(revised, "is_assumed"))
		return;
	service_unit_print_notes(definition);
	/* The translation also changes if a volume covers the assumed directory. */
	if (fields_match(definition, json_object_get(request, "definition"), "data"))
		return;
	dirs = table_text(json_object_get(definition, "data"), 0);
	fprintf(stderr,
		"note: %s: the running server has its data in %s, so the service gets that as --data\n",
		field_text(unit_of(request), "name"), dirs);
	json_object_set(request, "definition", definition);
}

bool service_conversion_try(struct netctl *c, json_t *request, json_t *old)
{
	const bool gains_sandbox = json_array_size(json_object_get(unit_of(request), "sandbox")) &&
				   !json_array_size(json_object_get(json_object_get(old, "unit"), "sandbox"));
	const bool is_assumed = field_true(request, "is_assumed");

	if (!awaits_start(c, request) || json_object_get(request, "takeover") ||
	    (!gains_sandbox && !is_assumed))
		return false;
	netctl_slow(c, "netctl: waiting for service %s ...", field_text(request, "name"));
	if (!starts_service(request, gains_sandbox))
		json_object_set(request, "suspects_sandbox", json_boolean(gains_sandbox));
	else if (is_assumed)
		confirm_data(c, request);
	return true;
}

/* ---- a unit that was running ---- */

static int watch_service(json_t *request)
{
	json_auto_t *last = await_early_exit(request);
	const char *output = field_text(last, "output");

	return !last ? EXIT_OK
		     : print_error(EXIT_FAILED, "see `journalctl -t NAME` on that node", "service %s %s%s%s",
				   field_text(request, "name"), field_string(last, "text") ?: "has failed",
				   *output ? ": " : "",
				   strrchr(output, '\n') ? strrchr(output, '\n') + 1 : output);
}

static void undo_conversion(struct netctl *c, json_t *request)
{
	json_t *conversion = json_object_get(request, "takeover"), *node;
	const char *unit = field_text(unit_of(request), "name");
	json_auto_t *removed = nullptr;
	size_t i;

	netctl_slow(c, "netctl: undoing the takeover of %s ...", unit);
	netctl_request(c, field_true(conversion, "is_new") ? "service-del" : "service-rollback",
		       json_pack("{ss}", "name", field_text(request, "name")), nullptr, &removed);
	json_array_foreach(json_object_get(conversion, "nodes"), i, node)
	{
		json_auto_t *answer = nullptr;

		if (netctl_request(c, "unit-resume", json_pack("{ss sO}", "unit", unit, "node", node),
				   nullptr, &answer) == EXIT_OK)
			fprintf(stderr, "note: the change was undone, and %s runs on %s again\n", unit,
				json_string_value(node));
	}
}

int service_conversion_finish(struct netctl *c, json_t *request, int result)
{
	const bool is_takeover = json_object_get(request, "takeover");
	json_auto_t *row = nullptr;

	if ((!is_takeover && !field_true(request, "suspects_sandbox")) || field_true(request, "no_wait"))
		return result;
	result = result ?: watch_service(request);
	if (result != EXIT_FAILED || !(row = read_own_service(request)))
		return result;
	if (is_takeover)
		undo_conversion(c, request);
	if (json_array_size(json_object_get(unit_of(request), "sandbox")))
		fputs("note: if the unit's sandbox is the cause, use " UNIT_OMIT
		      " SETTING or " UNIT_NO_SANDBOX "\n",
		      stderr);
	return result;
}

/* ---- a service that has been deleted ---- */

void service_conversion_give_back(const struct netctl *c, json_t *row)
{
	const char *unit = field_string(unit_of(row), "name"),
		   *other = unit ? service_unit_other_user(c, unit, field_text(row, "service")) : nullptr;

	if (other)
		fprintf(stderr, "note: %s stays blocked, because service %s also runs it\n", unit, other);
	if (!unit || other)
		return;
	json_decref(call_silently("unit-await-free", json_pack("{ss}", "unit", unit)));
	if (field_string(row, "data_node"))
		fprintf(stderr,
			"note: the data of %s is on %s; start the unit there; on the other nodes, " UNIT_DIR
			"%s.d/" UNIT_DATA_GUARD_FILE " keeps it from starting\n",
			unit, field_text(row, "data_node"), unit);
}
