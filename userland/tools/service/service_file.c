// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_file.h"

#include "userland/lib/util/json/json_fields.h"
#include "userland/tools/service/service_conversion.h"

#define HEAD_START_MS 10000 /* how long a new service delays the next line */

/* A definition that has never worked is awaited in the same way as by the command that has stored it. */
json_t *service_file_request(json_t *stored, json_t *difference)
{
	if (!stored)
		return json_pack("{si}", "patience_ms", HEAD_START_MS);
	if (json_array_size(difference) || field_equals(stored, "unproven", "changed"))
		return json_pack("{sO}", "difference", difference);
	if (field_equals(stored, "unproven", "new"))
		return json_pack("{sO si}", "difference", difference, "patience_ms", HEAD_START_MS);
	return json_pack("{sO sb}", "difference", difference, "no_wait", true);
}

static bool is_settled(json_t *row)
{
	return !field_int(row, "wanted") || field_equals(row, "state", "running");
}

bool service_file_is_pending(json_t *row)
{
	json_t *request = json_object_get(row, "request");

	return json_object_get(request, "patience_ms") && !field_true(request, "no_wait") && !is_settled(row);
}

/* With `retry`, a failure of the service is no error, and leaves *settled false. */
static int await_one(struct netctl *c, json_t *row, bool retry, bool *settled)
{
	json_t *args = json_pack("{ss sO sb so*}", "name", field_text(row, "service"), "definition",
				 json_object_get(json_object_get(row, "request"), "definition"), "retry",
				 retry, "patience_ms", retry ? json_integer(0) : nullptr);
	json_auto_t *result = nullptr;
	int r;

	netctl_slow(c, "netctl: waiting for service %s ...", field_text(row, "service"));
	r = netctl_request(c, "service-await", args, nullptr, &result);
	*settled = r == EXIT_OK && is_settled(json_array_get(result, 0));
	return r;
}

/* Each service that starts may be the one that a failing one needs. */
int service_file_await(struct netctl *c, json_t *rows)
{
	size_t before = SIZE_MAX;
	int r = EXIT_OK;
	bool settled;

	while (json_array_size(rows) < before) {
		before = json_array_size(rows);
		for (size_t i = before; r == EXIT_OK && i-- > 0;) {
			r = await_one(c, json_array_get(rows, i), true, &settled);
			if (settled)
				json_array_remove(rows, i);
		}
	}
	for (size_t i = 0; r <= EXIT_FAILED && i < json_array_size(rows); i++)
		r = service_conversion_finish(c, json_object_get(json_array_get(rows, i), "request"),
					      await_one(c, json_array_get(rows, i), false, &settled))
			    ?: r;
	return r;
}

static void place(json_t *ordered, json_t *unplaced, const char *name)
{
	json_auto_t *row = json_incref(json_object_get(unplaced, name));
	json_t *after;
	size_t i;

	if (!row)
		return;
	json_object_del(unplaced, name);
	json_array_foreach(json_object_get(json_object_get(row, "definition"), "after"), i, after)
		place(ordered, unplaced, json_string_value(after) ?: "");
	json_array_append(ordered, row);
}

json_t *service_file_order(json_t *rows)
{
	json_auto_t *unplaced = json_object();
	json_t *ordered = json_array(), *row;
	size_t i;

	json_array_foreach(rows, i, row) json_object_set(unplaced, field_text(row, "service"), row);
	json_array_foreach(rows, i, row) place(ordered, unplaced, field_text(row, "service"));
	return ordered;
}
