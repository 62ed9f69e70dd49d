// SPDX-License-Identifier: GPL-2.0
/* Fuzz the parser of debugfs's output. The result must be printable, whatever the files are called. */
#include <ctype.h>

#include "tests/fuzz/fuzz.h"
#include "userland/volume/scan.h"

static struct iovec output;

FILE *tool_output(const char *const *argv)
{
	return fmemopen(output.iov_base, output.iov_len, "r");
}

struct volume_path drbd_device(unsigned int number)
{
	return (struct volume_path){""};
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char text[VOLUME_FILES_SIZE] = "";

	output = (struct iovec){(void *)data, size};
	block_names(&(struct volume_order){0}, &(uint64_t){7}, 1, text);
	fuzz_check(*text && mbstowcs(NULL, text, 0) != (size_t)-1);
	for (const char *c = text; *c; c++)
		fuzz_check(!iscntrl((unsigned char)*c));
	return 0;
}
