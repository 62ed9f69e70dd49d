// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/volume_notes.h"

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define POLL_US 100000
#define POLLS	30

void volume_print_outside(FILE *to, const char *prefix, json_t *row)
{
	json_t *list = json_object_get(row, "outside");

	if (!json_array_size(list))
		return;
	fprintf(to, "%sthis data is outside volume %s and does not fail over", prefix,
		field_text(row, "volume"));
	for (size_t i = 0; i < json_array_size(list); i++)
		fprintf(to, "%s %s", i ? "," : ":", json_string_value(json_array_get(list, i)) ?: "");
	fputs("; move the data into the volume\n", to);
}

static json_t *read_row(const char *volume)
{
	json_auto_t *answer = nullptr;
	json_t *row;
	size_t i;

	netdclient_call("volumes", nullptr, nullptr, nullptr, &answer);
	json_array_foreach(json_object_get(answer, "result"), i, row)
	{
		if (field_equals(row, "volume", volume))
			return json_incref(row);
	}
	return nullptr;
}

void volume_warn_of_outside(const char *volume)
{
	json_auto_t *row = volume ? read_row(volume) : nullptr;

	for (int i = 0; i < POLLS && field_true(row, "outside_pending"); i++) {
		usleep(POLL_US);
		json_decref(row);
		row = read_row(volume);
	}
	volume_print_outside(stderr, "warning: ", row);
	if (field_true(row, "outside_pending"))
		fprintf(stderr,
			"note: the search for data outside volume %s continues; see `netctl status` later\n",
			volume);
}
