// SPDX-License-Identifier: GPL-2.0
/* This file also runs inside CRIU. See aio.h. */
#include "ckpt/task/aio.h"

#include <errno.h>
#include <string.h>

#include "ckpt/task/state.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define LIMIT_S 2 /* the application is stopped meanwhile */
#define STEP_US 100

static unsigned int counter;

void aio_set_bpf_counter_program(unsigned int program_id)
{
	counter = program_id;
}

int aio_count_requests(pid_t pid, struct aio_counts *counts)
{
	_close_ int program = task_snapshot_open_bpf_program(counter);
	_close_ int list = program < 0 ? -1 : task_snapshot_open_bpf_iterator(program, pid);
	struct aio_counts one;
	ssize_t n;

	*counts = (struct aio_counts){0};
	if (list < 0)
		return -errno;
	while ((n = read(list, &one, sizeof(one))) == sizeof(one)) {
		counts->in_flight += one.in_flight;
		counts->polling += one.polling;
	}
	return n < 0 ? -errno : 0;
}

bool aio_is_idle(pid_t pid)
{
	struct aio_counts counts;

	return aio_count_requests(pid, &counts) == 0 && !counts.in_flight;
}

int aio_await_idle(pid_t pid, char error[CKPT_ERROR_MAX])
{
	const int64_t limit = monotonic_ms() + LIMIT_S * 1000;
	struct aio_counts counts;
	int err;

	while (!(err = aio_count_requests(pid, &counts)) && counts.in_flight && !counts.polling &&
	       monotonic_ms() < limit)
		usleep(STEP_US);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot count the Linux AIO requests with BPF: %s",
			 strerror(-err));
	else if (counts.polling)
		snprintf(error, CKPT_ERROR_MAX, AIO_POLL_REASON);
	else if (counts.in_flight)
		snprintf(error, CKPT_ERROR_MAX,
			 "%llu of the application's Linux AIO requests did not complete within %d s, because "
			 "its "
			 "disk is overloaded or hangs",
			 counts.in_flight, LIMIT_S);
	return err ?: counts.in_flight || counts.polling ? -EAGAIN : 0;
}
