// SPDX-License-Identifier: GPL-2.0
#include "userland/run/service_defaults.h"

#include <ctype.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <systemd/sd-daemon.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/proto/options/option_limits.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/run/system/own_environment.h"
#include "userland/run/system/systemd.h"

#define IOPRIO_OF_PROCESS 1
#define POLL_US		  200000

static sd_bus *open_manager(void)
{
	sd_bus *bus = nullptr;

	return sd_booted() > 0 && manager_open(&bus) >= 0 ? bus : nullptr;
}

/* ---- the process ---- */

static void read_default(sd_bus *bus, int resource, const char *suffix, rlim_t *out)
{
	char name[64];
	uint64_t value;

	snprintf(name, sizeof(name), "DefaultLimit%s%s", ulimit_names[resource], suffix);
	for (size_t i = 0; ulimit_names[resource][i]; i++)
		name[strlen("DefaultLimit") + i] = (char)toupper(ulimit_names[resource][i]);
	if (bus && sd_bus_get_property_trivial(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, name, nullptr, 't',
					       &value) >= 0)
		*out = value;
}

/* Without systemd, the limits of PID 1 apply. Without CAP_SYS_RESOURCE, a hard limit cannot be raised. */
static void reset_limit(sd_bus *bus, int resource, rlim_t at_least)
{
	struct rlimit own, wanted;

	if (getrlimit(resource, &own) < 0 || prlimit(1, resource, nullptr, &wanted) < 0)
		return;
	read_default(bus, resource, "", &wanted.rlim_max);
	read_default(bus, resource, "Soft", &wanted.rlim_cur);
	wanted = (struct rlimit){MAX(wanted.rlim_cur, at_least), MAX(wanted.rlim_max, at_least)};
	if (setrlimit(resource, &wanted) < 0)
		setrlimit(resource, &(struct rlimit){MIN(wanted.rlim_cur, own.rlim_max), own.rlim_max});
}

/* An operator may have changed these for netd with a drop-in. */
static void reset_scheduling(void)
{
	cpu_set_t cpus[8];

	sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){0});
	setpriority(PRIO_PROCESS, 0, 0);
	syscall(SYS_ioprio_set, IOPRIO_OF_PROCESS, 0, 0);
	if (sched_getaffinity(1, sizeof(cpus), cpus) == 0)
		sched_setaffinity(0, sizeof(cpus), cpus);
}

void service_reset_process(bool is_unit)
{
	/* Most servers do not raise their own limits, and systemd's default of 1,024 files turns their clients away. */
	static const rlim_t least[RLIM_NLIMITS] = {[RLIMIT_NOFILE] = 65536, [RLIMIT_MEMLOCK] = 8 << 20};
	_cleanup_(sd_bus_close_unrefp) sd_bus *bus = open_manager();

	if (value_write(0, "/proc/self/oom_score_adj") < 0)
		log_warn("cannot reset the OOM score: %m");
	for (int resource = 0; resource < RLIM_NLIMITS; resource++)
		reset_limit(bus, resource, is_unit ? 0 : least[resource]);
	reset_scheduling();
	umask(022);
	clearenv();
	setenv("PATH", STANDARD_PATH, 1);
	setenv("HOME", "/root", 1);
	setenv("LANG", "C.UTF-8", 1);
}

/* ---- the boot ---- */

static void free_list(char ***list)
{
	for (char **s = *list; s && *s; s++)
		free(*s);
	free(*list);
}

static bool is_booting(sd_bus *bus)
{
	_free_ char *state = nullptr;

	return sd_bus_get_property_string(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "SystemState", nullptr,
					  &state) >= 0 &&
	       (!strcmp(state, "initializing") || !strcmp(state, "starting"));
}

static bool comes_first(const char *unit, char **after)
{
	const char *type = strrchr(unit, '.') ?: "";

	while (after && *after && strcmp(*after, unit))
		after++;
	return (after && *after) || !strcmp(type, ".mount") || !strcmp(unit, "remote-fs.target");
}

static bool has_earlier_job(sd_bus *bus, char **after)
{
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *jobs = nullptr;
	const char *unit, *type;

	if (sd_bus_call_method(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "ListJobs", nullptr, &jobs,
			       nullptr) < 0 ||
	    sd_bus_message_enter_container(jobs, 'a', "(usssoo)") < 0)
		return false;
	while (sd_bus_message_read(jobs, "(usssoo)", nullptr, &unit, &type, nullptr, nullptr, nullptr) > 0)
		if (!strcmp(type, "start") && comes_first(unit, after))
			return true;
	return false;
}

/* netd itself does not wait for remote file systems, because the cluster may be their server. */
void service_await_boot(const char *unit)
{
	_cleanup_(sd_bus_close_unrefp) sd_bus *bus = open_manager();
	_cleanup_(free_list) char **after = nullptr;
	_free_ char *path = nullptr;

	if (!bus || !is_booting(bus))
		return;
	if (unit && sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path) >= 0)
		sd_bus_get_property_strv(bus, MANAGER, path, MANAGER ".Unit", "After", nullptr, &after);
	while (has_earlier_job(bus, after))
		usleep(POLL_US);
}
