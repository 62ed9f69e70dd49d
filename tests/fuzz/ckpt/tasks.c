// SPDX-License-Identifier: GPL-2.0
/* Fuzz the parser and the comparison of task snapshots, which come from another node or from a checkpoint. */
#include <assert.h>
#include <stdint.h>

#include "ckpt/task/restore.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	FILE *file = size ? fmemopen((void *)data, size, "r") : NULL;
	char error[CKPT_ERROR_MAX] = "";
	_tasks_ all = {0};

	if (!file)
		return 0;
	if (task_snapshot_parse(&all, file) == 0) {
		int err = tasks_verify_restored_state(&all, &all, error);

		assert(!err == !*error);
	}
	fclose(file);
	return 0;
}
