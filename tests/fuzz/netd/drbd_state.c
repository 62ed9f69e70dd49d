// SPDX-License-Identifier: GPL-2.0
/* Fuzz the parser of /proc/drbd. A copy may count as up to date only if the text says so. */
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "userland/lib/kernel/storage/drbd_driver.h"
#include "userland/lib/kernel/storage/drbd_state.h"
#include "userland/lib/util/cleanup.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	_fclose_ FILE *f = fmemopen((void *)data, size, "r");
	_free_ char *text = must(strndup((const char *)data, size));
	const struct drbd_driver driver = drbd_driver_parse(text);
	struct drbd_state states[2];

	/* Other nodes judge the driver by the published line. */
	fuzz_check(drbd_driver_parse(driver.line).kind == driver.kind);
	drbd_state_parse(f, 7, 2, states);
	fuzz_check(states[0].disk != DRBD_UP_TO_DATE ||
		   memmem(data, size, "ds:UpToDate/", strlen("ds:UpToDate/")));
	return 0;
}
