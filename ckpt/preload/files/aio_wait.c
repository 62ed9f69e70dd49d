// SPDX-License-Identifier: GPL-2.0
/*
 * Makes a pre-dump wait for Linux AIO. A read that ended after CRIU has cleared the soft-dirty bits would change
 * its buffer without setting them again. A pre-dump has no notification points, but CRIU opens the first smaps
 * when all processes are stopped and none has been read.
 */
#include "ckpt/preload/files/aio_wait.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/preload/plugin.h"
#include "ckpt/task/aio.h"

bool aio_wait_idle_on_criu_open(const char *path)
{
	const char *counter = strcmp(path, "smaps") == 0 ? getenv(AIO_COUNTER_ENV) : nullptr;
	char error[CKPT_ERROR_MAX];
	static bool is_idle;

	if (!counter || is_idle)
		return true;
	aio_set_bpf_counter_program((unsigned int)strtoul(counter, nullptr, 10));
	is_idle = aio_await_idle(0, error) == 0;
	if (!is_idle && print_on_level)
		print_on_level(CRIU_LOG_ERROR, "Error (netssi): %s\n", error);
	errno = EAGAIN;
	return is_idle;
}
