// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/commands/shadow_text.h"

#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/table.h"

static json_t *node_and_age(json_t *row)
{
	json_t *shadow = json_object_get(row, "shadow");
	const char *node = field_string(shadow, "node");

	if (!node)
		return shadow ? json_string("none") : nullptr;
	return json_object_get(shadow, "age_ms")
		       ? json_sprintf("%s (%s%llds old)", node,
				      field_equals(shadow, "state", "unusable") ? "unusable, " : "",
				      field_int(shadow, "age_ms") / 1000)
		       : json_sprintf("%s (%s)", node, field_text(shadow, "state"));
}

char *shadow_text(json_t *row)
{
	json_t *instances = json_object_get(row, "instances");
	json_auto_t *parts = json_pack("[o*]", instances ? nullptr : node_and_age(row));

	for (size_t i = 0; i < json_array_size(instances); i++)
		json_array_append_new(parts, node_and_age(json_array_get(instances, i)));
	return json_array_size(parts) ? table_text(parts, 0) : nullptr;
}

void shadow_print_notes(json_t *row, const char *prefix)
{
	json_t *note;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(row, "shadow"), "notes"), i, note)
		printf("%s%s\n", prefix, json_string_value(note) ?: "");
}

void shadow_print_details(json_t *row)
{
	json_t *shadow = json_object_get(row, "shadow");
	const char *problem = field_text(shadow, "problem");
	char size[32];

	if (!shadow)
		return;
	printf("\nShadow of %s: a round every %g s", field_text(row, "app"),
	       field_number(shadow, "interval_ms") / 1000);
	print_bytes(field_number(shadow, "bytes"), size, sizeof(size));
	if (field_int(shadow, "rounds"))
		printf(", %lld complete, %lld skipped; last round: %s, frozen %.0f ms",
		       field_int(shadow, "rounds"), field_int(shadow, "skipped"), size,
		       field_number(shadow, "freeze_ms"));
	printf("%s%s\n", *problem ? "\n  problem: " : "", problem);
	shadow_print_notes(row, "  note: ");
}
