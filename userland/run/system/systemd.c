// SPDX-License-Identifier: GPL-2.0
#include "userland/run/system/systemd.h"

#include <errno.h>
#include <string.h>
#include <systemd/sd-daemon.h>

#include "userland/lib/util/cleanup.h"

#define PRIVATE_ADDRESS "unix:path=/run/systemd/private"
#define JOB_TIMEOUT_US	60000000  /* systemd may be busy booting or reloading units */
#define RELOAD_US	180000000 /* the limit of systemctl, because the generators alone may take 90 s */
#define ANSWER_US	15000000  /* systemd is slow to reply during shutdown */

/* Prefers the private socket, which works even when dbus-daemon is not running. */
int manager_open(sd_bus **out)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = nullptr;

	if (sd_bus_new(&bus) >= 0 && sd_bus_set_address(bus, PRIVATE_ADDRESS) >= 0 &&
	    sd_bus_start(bus) >= 0 && sd_bus_is_ready(bus) >= 0) {
		*out = take_ptr(bus);
		return 0;
	}
	return sd_bus_open_system(out);
}

/* Waits for the connection with a timeout. A method call would wait without one. */
static bool is_connected(sd_bus *bus)
{
	int r;

	while ((r = sd_bus_is_ready(bus)) == 0) {
		r = sd_bus_process(bus, nullptr);
		if (r < 0 || (r == 0 && sd_bus_wait(bus, ANSWER_US) <= 0))
			return false;
	}
	return r > 0;
}

bool manager_stops(void)
{
	_cleanup_(sd_bus_close_unrefp) sd_bus *bus = nullptr;
	_free_ char *state = nullptr;

	return sd_booted() > 0 && manager_open(&bus) >= 0 && is_connected(bus) &&
	       sd_bus_set_method_call_timeout(bus, ANSWER_US) >= 0 &&
	       sd_bus_get_property_string(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "SystemState", nullptr,
					  &state) >= 0 &&
	       strcmp(state, "stopping") == 0;
}

struct job {
	const char *path;
	bool done;
};

static int job_removed(sd_bus_message *m, void *arg, sd_bus_error *error)
{
	struct job *job = arg;
	const char *path = nullptr;

	if (sd_bus_message_is_signal(m, MANAGER_IFACE, "JobRemoved") &&
	    sd_bus_message_read(m, "uo", nullptr, &path) >= 0 && job->path && strcmp(path, job->path) == 0)
		job->done = true;
	return 0;
}

static int job_wait(sd_bus *bus, struct job *job)
{
	while (!job->done) {
		int r = sd_bus_process(bus, nullptr);

		if (r == 0 && !job->done)
			r = sd_bus_wait(bus, JOB_TIMEOUT_US) ?: -ETIMEDOUT;
		if (r < 0)
			return r;
	}
	return 0;
}

int manager_run_job(sd_bus *bus, sd_bus_message *call, sd_bus_error *error)
{
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = nullptr;
	_cleanup_(sd_bus_slot_unrefp) sd_bus_slot *filter = nullptr;
	struct job job = {0};
	int r = sd_bus_add_filter(bus, &filter, job_removed, &job);

	if (r >= 0) /* D-Bus requires a subscription for signals; the private socket does not */
		sd_bus_call_method(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "Subscribe", nullptr, nullptr,
				   nullptr);
	if (r >= 0)
		r = sd_bus_call(bus, call, JOB_TIMEOUT_US, error, &reply);
	if (r >= 0)
		r = sd_bus_message_read(reply, "o", &job.path);
	return r < 0 ? r : job_wait(bus, &job);
}

int manager_run_unit_job(sd_bus *bus, const char *method, const char *unit, const char *mode)
{
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *call = nullptr;
	int r = sd_bus_message_new_method_call(bus, &call, MANAGER, MANAGER_PATH, MANAGER_IFACE, method);

	if (r >= 0)
		r = sd_bus_message_append(call, "ss", unit, mode);
	return r < 0 ? r : manager_run_job(bus, call, nullptr);
}

int manager_reload(sd_bus *bus)
{
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *call = nullptr;
	const int r =
		sd_bus_message_new_method_call(bus, &call, MANAGER, MANAGER_PATH, MANAGER_IFACE, "Reload");

	return r < 0 ? r : sd_bus_call(bus, call, RELOAD_US, nullptr, nullptr);
}
