// SPDX-License-Identifier: GPL-2.0
/* Reports connections to programs on the source node as blockers or as notes. */
#include "move_split.h"

void move_split_refuse(json_t *parted, json_t *refusals)
{
	json_t *entry;
	size_t i;

	json_array_foreach(parted, i, entry)
	{
		json_t *refusal = json_copy(entry);

		json_object_del(refusal, "with");
		json_array_append_new(refusals, refusal);
	}
}

void move_split_note(json_t *parted, json_t *notes)
{
	json_t *entry;
	size_t i;

	json_array_foreach(parted, i, entry)
	{
		const char *with = json_string_value(json_object_get(entry, "with")) ?: "a program";
		json_t *note = json_copy(entry);

		json_object_del(note, "with");
		json_object_set_new(
			note, "reason",
			json_sprintf("the connection with %s, which stays on this node, is preserved", with));
		json_object_set_new(note, "remedy",
				    json_string("`netctl streams` lists it after the migration"));
		json_array_append_new(notes, note);
	}
}
