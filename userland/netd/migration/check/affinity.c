// SPDX-License-Identifier: GPL-2.0
/* Notes about CPU affinity and memory policies that the target cannot fulfil. See affinity.h. */
#include "userland/netd/migration/check/affinity.h"

#include <stdio.h>
#include <stdlib.h>

#include "userland/netd/ctl/answer.h"

static json_t *read_list(const char *path)
{
	FILE *file = fopen(path, "re");
	char list[4096] = "";

	if (file && !fgets(list, sizeof(list), file))
		*list = '\0';
	if (file)
		fclose(file);
	return json_string(list);
}

json_t *move_affinity_list_online_cpus_numa(void)
{
	return json_pack("{so* so*}", "cpus", read_list("/sys/devices/system/cpu/online"), "nodes",
			 read_list("/sys/devices/system/node/online"));
}

static bool list_has(const char *list, json_int_t number)
{
	for (char *end;; list = end + 1) {
		long first = strtol(list, &end, 10), last = first;

		if (end == list)
			return false;
		if (*end == '-')
			last = strtol(end + 1, &end, 10);
		if (number >= first && number <= last)
			return true;
		if (*end != ',')
			return false;
	}
}

static void note_missing(json_t *notes, json_t *used, json_t *online, const char *kind)
{
	json_t *number;
	size_t i;

	json_array_foreach(used, i, number)
	{
		if (list_has(json_string_value(online) ?: "", json_integer_value(number)))
			continue;
		json_array_append_new(
			notes, answer_blocker(KIND_PERFORMANCE, "",
					      "the program will use the others that it has selected, or all "
					      "if none remains",
					      "the target node lacks %s %d, which the program has selected",
					      kind, (int)json_integer_value(number)));
		return;
	}
}

void move_affinity_note_mismatches(json_t *notes, json_t *used, json_t *online)
{
	note_missing(notes, json_object_get(used, "cpus"), json_object_get(online, "cpus"), "CPU");
	note_missing(notes, json_object_get(used, "nodes"), json_object_get(online, "nodes"), "NUMA node");
}
