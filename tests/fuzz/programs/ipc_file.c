// SPDX-License-Identifier: GPL-2.0
/* Fuzz the parser of saved IPC objects. The input is also tried with a correct checksum appended. */
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "tests/fuzz/fuzz.h"
#include "userland/tools/ipc/ipc_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint32_t crc = (uint32_t)crc32_z(0, data, size);
	uint8_t *file = malloc(size + sizeof(crc));
	struct ipc_message m;
	const uint8_t *text;
	struct ipc_file f;
	size_t offset = 0;

	ipc_file_parse(&f, data, size);
	memcpy(file, data, size);
	memcpy(file + size, &crc, sizeof(crc));
	if (!ipc_file_parse(&f, file, size + sizeof(crc)))
		while ((text = ipc_file_message(&f, &offset, &m)))
			if (text + m.len > file + size)
				abort();
	free(file);
	return 0;
}
