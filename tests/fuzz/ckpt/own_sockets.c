// SPDX-License-Identifier: GPL-2.0
/* Fuzz the list of an application's UNIX sockets, which its current node sends to its home node. */
#include "ckpt/external/own_sockets.h"
#include "tests/fuzz/fuzz.h"

/* The name of an accepted entry must survive a round trip. */
static void check_entry(const char *key, json_t *value)
{
	struct unix_listener_spec first, second;
	char again[OWN_SOCKETS_KEY];

	if (!app_unix_sockets_parse_list_entry(key, value, &first))
		return;
	fuzz_check(first.name.len && first.name.len <= STREAMS_NAME_MAX);
	fuzz_check(app_unix_sockets_parse_list_entry(app_unix_sockets_format_name_key(&first.name, again),
						     value, &second));
	fuzz_check(memcmp(&first.name, &second.name, sizeof(first.name)) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *list = json_loadb((const char *)data, size, 0, NULL), *value;
	const char *key;

	json_object_foreach(list, key, value)
	{
		check_entry(key, value);
	}
	json_decref(list);
	return 0;
}
