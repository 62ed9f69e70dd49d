// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/limits.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/proto/options/option_limits.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/run.h"
#include "userland/run/system/cgroup.h"

#define CRIU_MEMORY (256 << 20)
#define CRIU_TASKS  256

/* A shell script may be between systemd and this process. */
static bool is_run_by_unit(void)
{
	pid_t started = atoi(getenv("SYSTEMD_EXEC_PID") ?: "0");

	return started && (started == getpid() || started == getppid());
}

void limits_inherit(void)
{
	char own[PATH_MAX / 2], dir[PATH_MAX];

	if (!is_run_by_unit() || !cgroup_mount() || cgroup_of(getpid(), own, sizeof(own)) < 0)
		return;
	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), own);
	run.opts.unit_limits = json_object();
	for (enum limit i = 0; i < LIMITS; i++) {
		uint64_t value = limit_in_effect(dir, i);

		if (value != LIMIT_NONE)
			json_object_set_new(run.opts.unit_limits, limit_names[i].option,
					    json_integer((json_int_t)value));
	}
}

static json_t *option_of(enum limit limit)
{
	return json_object_get(run.opts.settings, limit_names[limit].option);
}

static uint64_t limit_in(json_t *settings, enum limit limit)
{
	const char *option = limit_names[limit].option;
	json_t *value = json_object_get(settings, option) ?: json_object_get(run.opts.unit_limits, option);

	return value ? (uint64_t)json_integer_value(value) : LIMIT_NONE;
}

void limits_get(uint64_t limits[LIMITS])
{
	for (enum limit i = 0; i < LIMITS; i++)
		limits[i] = limit_in(run.opts.settings, i);
}

/* The images of a pre-copy iteration and of the final dump can each be as large as the memory. */
static uint64_t raised(enum limit limit, uint64_t value)
{
	switch (limit) {
	case LIMIT_MEMORY_MAX:
		return value < LIMIT_NONE / 4 ? 3 * value + CRIU_MEMORY : LIMIT_NONE;
	case LIMIT_MEMORY_HIGH:
	case LIMIT_CPU_MAX: /* throttling would prolong the downtime */
		return LIMIT_NONE;
	case LIMIT_TASKS_MAX:
		return value + CRIU_TASKS < LIMIT_TASKS_HIGHEST ? value + CRIU_TASKS : LIMIT_NONE;
	default:
		return value;
	}
}

static void report_failure(enum limit limit, int err)
{
	const struct limit_names *names = &limit_names[limit];

	run_say("%s: this node cannot enforce %s%s%s for %s: %s; enable the cgroup2 %s controller",
		option_of(limit) ? "error" : "warning", option_of(limit) ? "--" : "",
		option_of(limit) ? names->option : names->setting, option_of(limit) ? "" : "=", run.opts.name,
		err == -ENOENT ? "its cgroup lacks the controller" : strerror(-err), names->controller);
}

bool limits_are_supported(void)
{
	for (enum limit i = 0; i < LIMITS; i++) {
		if (option_of(i) && json_integer_value(option_of(i)) >= 0 &&
		    !limit_is_supported(cgroup_mount() ?: "", i)) {
			log_err("this node cannot enforce --%s; enable the cgroup2 %s controller",
				limit_names[i].option, limit_names[i].controller);
			return false;
		}
	}
	return true;
}

/* ---- the throttle of a migration ---- */

static uint64_t throttle; /* the value of LIMIT_CPU_MAX, or 0 */

static uint64_t own_cpu_max(void)
{
	uint64_t limits[LIMITS];

	limits_get(limits);
	return limits[LIMIT_CPU_MAX];
}

int limits_throttle(uint64_t cpu_max)
{
	int err;

	throttle = cpu_max < own_cpu_max() ? cpu_max : own_cpu_max();
	err = cgroup_set_limit(run.ns.cgroup, LIMIT_CPU_MAX, throttle);
	if (err < 0)
		limits_unthrottle();
	return err;
}

bool limits_are_throttled(void)
{
	return throttle;
}

void limits_suspend_throttle(bool suspend)
{
	char dir[PATH_MAX];

	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), run.ns.cgroup);
	if (throttle)
		limit_write(dir, LIMIT_CPU_MAX, suspend ? LIMIT_NONE : throttle);
}

void limits_unthrottle(void)
{
	if (throttle && *run.ns.cgroup)
		cgroup_set_limit(run.ns.cgroup, LIMIT_CPU_MAX, own_cpu_max());
	throttle = 0;
}

/* ---- writing the limits ---- */

static bool has_round_images;

void limits_cover_round(bool covers)
{
	has_round_images = covers;
}

int limits_update(void)
{
	static struct {
		pid_t init; /* identifies the namespaces, which get a new cgroup */
		bool raised;
		json_int_t generation; /* a shadow gets new limits while they are raised */
	} written;
	bool raise = run.migration->has_images() || has_round_images, is_new = written.init != run.ns.init;
	uint64_t limits[LIMITS];
	char dir[PATH_MAX];

	if (!*run.ns.cgroup ||
	    (!is_new && written.raised == raise && (!raise || written.generation == run.opts.generation)))
		return 0;
	written.init = run.ns.init;
	written.raised = raise;
	written.generation = run.opts.generation;
	limits_get(limits);
	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), run.ns.cgroup);
	for (enum limit i = 0; i < LIMITS; i++) {
		int err = limits[i] == LIMIT_NONE || (i == LIMIT_CPU_MAX && throttle)
				  ? 0
				  : limit_write(dir, i, raise ? raised(i, limits[i]) : limits[i]);

		if (err < 0 && is_new)
			report_failure(i, err);
		if (err < 0 && option_of(i))
			return err;
	}
	return 0;
}

bool limits_would_tighten(json_t *settings)
{
	for (enum limit i = 0; i < LIMITS; i++)
		if (limit_in(settings, i) < limit_in(run.opts.settings, i))
			return true;
	return false;
}

bool limits_would_kill(json_t *settings)
{
	const uint64_t max = limit_in(settings, LIMIT_MEMORY_MAX);
	const long long anon = value_read("anon ", 0, "%s/%s/memory.stat", cgroup_mount(), run.ns.cgroup),
			shared = value_read("shmem ", 0, "%s/%s/memory.stat", cgroup_mount(), run.ns.cgroup);

	return max < limit_in(run.opts.settings, LIMIT_MEMORY_MAX) && (uint64_t)(anon + shared) > max;
}

static int change_limit(enum limit limit, json_t *from, json_t *to)
{
	const uint64_t value = limit_in(to, limit);

	return value == limit_in(from, limit) ? 0 : cgroup_set_limit(run.ns.cgroup, limit, value);
}

int limits_change(json_t *settings)
{
	int err = 0, i = 0;

	while (!err && i < LIMITS)
		err = change_limit(i++, run.opts.settings, settings);
	while (err && i > 0)
		change_limit(--i, settings, run.opts.settings);
	return err;
}
