// SPDX-License-Identifier: GPL-2.0
/* Fuzz the stored form of an event. Whatever is accepted must give valid JSON, and must survive another encoding. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/history/event.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	_free_ char *text = strndup((const char *)data, size);
	char first[EVENT_TEXT_SIZE], second[EVENT_TEXT_SIZE];
	json_auto_t *json = NULL;
	struct event e;

	if (!event_decode(text, &e))
		return 0;
	json = event_to_json(&e);
	fuzz_check(json != NULL);
	event_encode(&e, first);
	free(text);
	text = strdup(first);
	fuzz_check(event_decode(text, &e));
	event_encode(&e, second);
	fuzz_check(!strcmp(first, second));
	return 0;
}
