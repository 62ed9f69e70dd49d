/* SPDX-License-Identifier: GPL-2.0 */
/* netctl key rotate: replace the cluster key on all nodes. The key itself never passes through netctl. */
#include <stdio.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

static void print_rotated(json_t *o)
{
	json_t *without = json_object_get(o, "without"), *node;
	const char *until = field_string(o, "old_until");
	size_t i;

	printf("the cluster key is now number %lld; the previous key is %s%s\n",
	       (long long)field_int(o, "generation"), until ? "valid until " : "no longer valid",
	       until ?: "");
	if (!json_array_size(without))
		return;
	printf("the new key has not reached");
	json_array_foreach(without, i, node) printf(" %s", json_string_value(node) ?: "-");
	printf(until ? ": start each such node before then, or copy /etc/netssi/key to it\n"
		     : ": copy /etc/netssi/key to each such node (mode 0600) and restart netd\n");
}

static int run_key_rotate(struct netctl *c)
{
	const char *overlap = netctl_option(c, "overlap");
	json_t *args = json_object(), *result = nullptr;
	int r;

	if (overlap)
		json_object_set_new(args, "overlap_s", json_integer(netctl_seconds(overlap)));
	r = netctl_request(c, "key-rotate", args, nullptr, &result);
	if (r != EXIT_OK)
		return r;
	if (!netctl_json(c, result))
		print_rotated(json_array_get(result, 0));
	json_decref(result);
	return EXIT_OK;
}

const struct netctl_command cmd_key_rotate = {
	.name = "key rotate",
	.summary = "replace the cluster key on all nodes",
	.options =
		{{"overlap", "TIME", VALUE_TIME, nullptr,
		  "how long offline nodes may return with the previous key: 10s to 30d, or 0 (default: 1d)"}},
	.run = run_key_rotate,
};
