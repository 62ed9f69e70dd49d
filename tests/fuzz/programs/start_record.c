// SPDX-License-Identifier: GPL-2.0
/* The start record, which ssi-run reads from the images of another node or of a checkpoint. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "userland/run/app/start/start_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct run_opts o = {0};
	char *text = malloc(size ?: 1);

	memcpy(text, data, size);
	if (start_record_adopt(text, size, &o) < 0)
		return 0;
	assert(o.cmd[0] && (!o.groups || strlen(o.groups) < size));
	for (char **word = o.cmd; *word; word++)
		assert(strlen(*word) < size);
	start_record_is_uncertain();
	return 0;
}
