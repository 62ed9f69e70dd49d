// SPDX-License-Identifier: GPL-2.0
/* Image references, which reach ssi-run from the command line and from other nodes. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/image/reference.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *given = strndup((const char *)data, size), name[64];
	char complete[IMAGE_REFERENCE_MAX], pinned[IMAGE_REFERENCE_MAX];

	if (image_reference_complete(given, complete)) {
		assert(*complete != '-' && strchr(complete, ':')); /* skopeo must not take it for an option */
		image_reference_pin(complete, "sha256:0", pinned);
		assert(!image_reference_is_registry(complete) || strstr(pinned, "@sha256:0"));
		image_reference_name(complete, name, sizeof(name));
	}
	free(given);
	return 0;
}
