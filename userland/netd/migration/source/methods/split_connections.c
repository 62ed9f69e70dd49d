// SPDX-License-Identifier: GPL-2.0
/* Reports connections to programs on the source node as notes. */
#include "split_connections.h"

#include <string.h>

#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"

/* Such a connection is relayed already, so the migration adds no cost. */
static bool is_on_another_node(const char *peer)
{
	return !strcmp(peer, "a program on another node") || !strncmp(peer, "ssi-streams (", 13);
}

void move_note_conns_to_local_programs(json_t *split_conns, json_t *notes)
{
	json_t *entry;
	size_t i;

	json_array_foreach(split_conns, i, entry)
	{
		const char *with = field_string(entry, "with") ?: "a program";
		json_t *note;

		if (is_on_another_node(with))
			continue;
		note = json_copy(entry);
		json_object_del(note, "with");
		error_set_kind(note, KIND_PERFORMANCE);
		json_object_set_new(
			note, "reason",
			json_sprintf("the connection with %s, which stays on this node, is preserved", with));
		json_object_set_new(note, "remedy",
				    json_string("`netctl streams` lists it after the migration"));
		json_array_append_new(notes, note);
	}
}
