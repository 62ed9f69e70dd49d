// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/pipe/scratch.h"

#include <fcntl.h>
#include <threads.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/flow.h"

static thread_local int pipes[SCRATCH_SIZES][2] = {{-1, -1}, {-1, -1}};
static thread_local int null = -1;
static tss_t at_thread_exit;

void scratch_close(enum scratch_size size)
{
	for (int i = 0; i < 2; i++) {
		close_fd(&pipes[size][i]);
		pipes[size][i] = -1;
	}
}

static void close_all(void *unused)
{
	scratch_close(SCRATCH_ONE_BUFFER);
	scratch_close(SCRATCH_WINDOW);
	close_fd(&null);
}

static void create_key(void)
{
	tss_create(&at_thread_exit, close_all);
}

static void close_at_thread_exit(void)
{
	static once_flag once = ONCE_FLAG_INIT;

	call_once(&once, create_key);
	tss_set(at_thread_exit, pipes);
}

const int *scratch_pipe(enum scratch_size size)
{
	int *ends = pipes[size];

	if (ends[0] >= 0)
		return ends;
	if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) < 0)
		return nullptr;
	fcntl(ends[1], F_SETPIPE_SZ, size == SCRATCH_WINDOW ? FLOW_WINDOW : 1);
	close_at_thread_exit();
	return ends;
}

int scratch_null(void)
{
	if (null < 0 && (null = open("/dev/null", O_WRONLY | O_CLOEXEC)) >= 0)
		close_at_thread_exit();
	return null;
}
