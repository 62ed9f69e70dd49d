// SPDX-License-Identifier: GPL-2.0
/*
 * Slows an application whose pre-copy does not converge. The limit is a share of the CPU time that the application
 * used before, because a program that mostly waits for its disk would not notice a share of the whole machine.
 * The throttle belongs to the connection that has requested it, so it cannot outlive netd.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/migrate/migrate_int.h"

#define SAMPLE_MS 200
#define LEAST_US  10000 /* of CPU time per second; the kernel's minimum */

static void on_sampled(struct timer *t);

static struct {
	struct supervisor_request rq; /* the last request */
	unsigned int percent;
	uint64_t usual_us; /* CPU time per second before the throttle; 0 until it is known */
	uint64_t used_us;  /* at the start of the sample */
	int64_t sampled_ns;
	struct timer timer;
} throttle = {.timer.fn = on_sampled};

static uint64_t used_us(void)
{
	return value_read("usage_usec", 0, "%s/%s/cpu.stat", cgroup_mount(), run.ns.cgroup);
}

static void apply(void)
{
	const uint64_t us = throttle.usual_us * throttle.percent / 100;
	const int err = limits_throttle(us > LEAST_US ? us : LEAST_US);

	if (err < 0)
		supervisor_error(throttle.rq, "enable the cgroup2 cpu controller", "%s",
				 err == -ENOENT ? "its cgroup lacks the cpu controller" : strerror(-err));
	else
		supervisor_ok(throttle.rq, nullptr);
}

static void on_sampled(struct timer *t)
{
	const uint64_t ms = (uint64_t)(monotonic_ns() - throttle.sampled_ns) / 1000000;

	throttle.usual_us = (used_us() - throttle.used_us) * 1000 / ms ?: 1;
	apply();
}

void op_throttle(struct supervisor_request rq, const struct throttle_request *args, int fd)
{
	close_fd(&fd);
	if (args->percent < 1 || args->percent > 99 || throttle.timer.at_ms) {
		supervisor_error(rq, nullptr, "the application cannot be throttled now");
		return;
	}
	throttle.rq = rq;
	throttle.percent = args->percent;
	if (throttle.usual_us) {
		apply();
		return;
	}
	throttle.used_us = used_us();
	throttle.sampled_ns = monotonic_ns();
	loop_timer(&throttle.timer, SAMPLE_MS);
}

void migrate_throttle_end(void)
{
	if (throttle.timer.at_ms) {
		loop_timer(&throttle.timer, -1);
		supervisor_error(throttle.rq, "", "the operation was aborted");
	}
	throttle.usual_us = 0;
	limits_unthrottle();
}

void migrate_throttle_requester_gone(unsigned int conn)
{
	if (throttle.rq.conn == conn)
		migrate_throttle_end();
}
