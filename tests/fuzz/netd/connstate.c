// SPDX-License-Identifier: GPL-2.0
/* Fuzz the decoder of connection records. The valid records must survive another encoding unchanged. */
#include "tests/fuzz/fuzz.h"
#include "userland/netd/migration/connstate/connstate_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct connstate_records first = {0}, second = {0};
	uint8_t *encoded;
	size_t len;

	connstate_decode(&first, data, size);
	encoded = connstate_encode(first.at, first.n, &len);
	fuzz_check(!connstate_decode(&second, encoded, len) && second.n == first.n);
	fuzz_check(!first.n || !memcmp(first.at, second.at, first.n * sizeof(*first.at)));
	free(encoded);
	vector_free(first);
	vector_free(second);
	return 0;
}
