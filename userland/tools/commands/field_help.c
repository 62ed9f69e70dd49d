// SPDX-License-Identifier: GPL-2.0
/* Shows the table of JSON fields in `netctl help COMMAND`. */
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/tools/commands/field_table.h"

static void append_row(json_t *fields, const struct field_row *row, const char *variant)
{
	const char *parent = "";

	for (const char *name = row->names, *next; *name; name = next) {
		const int len = strcspn(name, "? ");
		const int parent_len = *name == '.' ? strcspn(parent, "? ") : 0;

		next = name + len + strspn(name + len, "? ");
		if (*name != '.')
			parent = name;
		json_array_append_new(fields,
				      json_pack("{s:s#+#, s:b, s:s?, s:s?}", "field", parent, parent_len,
						name, len, "optional", name[len] == '?', "variant", variant,
						"help", *next ? nullptr : row->help));
	}
}

json_t *field_help_json(const struct netctl_command *cmd)
{
	json_t *fields = json_array();

	for (const struct field_list *list = field_lists; list->command; list++)
		for (const struct field_row *row = list->rows; list->command == cmd && row->names; row++)
			append_row(fields, row, list->variant);
	return fields;
}

void field_help_print(const struct netctl_command *cmd)
{
	json_t *fields = field_help_json(cmd), *field;
	const char *shown = nullptr;
	size_t i;

	json_array_foreach(fields, i, field)
	{
		const char *variant = field_string(field, "variant") ?: "with -j (? marks optional ones)";
		const char *help = field_string(field, "help");

		if (!shown || strcmp(shown, variant))
			printf("\nFields %s:\n", variant);
		shown = variant;
		printf("  %s%s%s%s\n", field_string(field, "field"),
		       json_is_true(json_object_get(field, "optional")) ? "?" : "", help ? ": " : "",
		       help ?: "");
	}
	json_decref(fields);
}
