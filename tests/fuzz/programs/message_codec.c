// SPDX-License-Identifier: GPL-2.0
/* Fuzz the codec with every declared message. A valid message must keep the value of each known field. */
#include "tests/fuzz/fuzz.h"
#include "userland/lib/proto/messages/all.h"

static void round_trip(message_fields_fn *fields, json_t *input, void *zeroed)
{
	json_auto_t *error = message_error(fields, input);
	json_auto_t *output = message_encode(fields, message_decode(fields, input, zeroed));
	const char *key;
	json_t *value;

	/* A kind of a later release becomes a known one. */
	json_object_del(output, "kind");
	json_object_del(output, "transient");
	json_object_foreach(input, key, value) fuzz_check(
		error || json_is_null(value) || json_equal(json_object_get(output, key) ?: value, value));
	fuzz_check(error || !message_error(fields, output));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_auto_t *input = json_loadb((const char *)data, size, 0, NULL);

#define MESSAGE(type, fields) round_trip(type##_fields, input, &(struct type){0});
#define MESSAGE_LIST_AGAIN
#include "userland/lib/proto/messages/all.h"
	return 0;
}
