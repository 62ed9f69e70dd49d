// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the text form in which another node sends the records of unaccepted localhost connections. Encoding an
 * accepted record again must reproduce the input.
 */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "userland/lib/proto/formats/queued_text.h"
#include "userland/lib/util/cleanup.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	_free_ char *text = strndup((const char *)data, size), *again = NULL;
	struct queued q;
	_free_ uint8_t *payload = queued_from_text(text, &q);

	if (!payload)
		return 0;
	again = queued_to_text(&q, payload);
	fuzz_check(strcmp(again, text) == 0);
	return 0;
}
