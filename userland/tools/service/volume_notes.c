// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/volume_notes.h"

#include <stdio.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define POLL_US 100000
#define POLLS	30

static void print_outside(json_t *row)
{
	json_t *list = json_object_get(row, "outside");

	if (!json_array_size(list))
		return;
	fprintf(stderr, "warning: this data is outside volume %s and blocks a failover",
		field_text(row, "volume"));
	for (size_t i = 0; i < json_array_size(list); i++)
		fprintf(stderr, "%s %s", i ? "," : ":", json_string_value(json_array_get(list, i)) ?: "");
	fputs("; move the data into the volume\n", stderr);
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
	print_outside(row);
	if (field_true(row, "outside_pending"))
		fprintf(stderr,
			"note: the search for data outside volume %s continues; see `netctl status` later\n",
			volume);
}
