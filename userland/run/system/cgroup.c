// SPDX-License-Identifier: GPL-2.0
/* Creates scopes through systemd (over its private socket or D-Bus), or with mkdir(). */
#include "userland/run/system/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/system/systemd.h"

#define DRAIN_UNIT	   "netssi-drain.service"
#define DRAIN_PATH	   MANAGER_PATH "/unit/netssi_2ddrain_2eservice"
#define OWN_MOUNT	   "/run/netssi/cgroup2"
#define APP_STOP_US	   1200000000 /* it exits with its supervisor unless it hangs in the kernel */
#define SUPERVISOR_STOP_US 90000000   /* systemd's default for services */

static int find_mount(char *out, size_t size)
{
	const char *root = cgroup_root();

	snprintf(out, size, "%s", root ?: "");
	return root ? 0 : -ENOENT;
}

const char *cgroup_mount(void)
{
	static char at[1024];

	if (at[0] || find_mount(at, sizeof(at)) == 0)
		return at;
	mkdir("/run/netssi", 0755);
	mkdir(OWN_MOUNT, 0755);
	if (mount("cgroup2", OWN_MOUNT, "cgroup2", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) < 0)
		return nullptr;
	snprintf(at, sizeof(at), OWN_MOUNT);
	return at;
}

static int join(const char *path, pid_t pid)
{
	return value_write(pid, "%s/%s/cgroup.procs", cgroup_mount(), path);
}

static int make_scope(const char *path, pid_t pid, const struct cgroup_terms *terms)
{
	char dir[1200];

	snprintf(dir, sizeof(dir), "%s/" CGROUP_SLICE, cgroup_mount());
	if (mkdir(dir, 0755) < 0 && errno != EEXIST)
		return -errno;
	for (enum limit i = 0; i < LIMITS; i++) {
		if (terms->limits[i] == LIMIT_NONE)
			continue;
		limit_enable(cgroup_mount(), i);
		limit_enable(dir, i);
	}
	cgroup_remove(path); /* a killed predecessor may have left its filter of --listen */
	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), path);
	if (mkdir(dir, 0755) < 0 && errno != EEXIST)
		return -errno;
	for (enum limit i = 0; i < LIMITS; i++) /* a killed predecessor may have left other limits */
		limit_write(dir, i, terms->limits[i]);
	if (!cgroup_shows(dir, "cgroup.events",
			  "populated 1")) /* a killed predecessor may have left it frozen */
		cgroup_write(dir, "cgroup.freeze", "0");
	return join(path, pid);
}

/* ---- systemd ---- */

/*
 * A unit's start waits for any stopping unit that it is ordered against, in either direction. A new scope
 * must therefore not be ordered against a drain in progress.
 */
static bool is_draining(sd_bus *bus)
{
	_free_ char *state = nullptr;

	return sd_bus_get_property_string(bus, MANAGER, DRAIN_PATH, MANAGER ".Unit", "ActiveState", nullptr,
					  &state) >= 0 &&
	       strcmp(state, "deactivating") == 0;
}

static int append_limits(sd_bus_message *m, const struct cgroup_terms *terms)
{
	int r = 0;

	for (enum limit i = 0; i < LIMITS && r >= 0; i++)
		if (terms->limits[i] != LIMIT_NONE)
			r = sd_bus_message_append(m, "(sv)", limit_names[i].property, "t", terms->limits[i]);
	return r;
}

/* `entry` is [FAMILY, BYTES, PREFIX LENGTH]. */
static int append_address(sd_bus_message *m, json_t *entry)
{
	json_t *bytes = json_array_get(entry, 1);
	uint8_t address[16];
	size_t n = 0;
	int r;

	for (; n < sizeof(address) && n < json_array_size(bytes); n++)
		address[n] = (uint8_t)json_integer_value(json_array_get(bytes, n));
	if ((r = sd_bus_message_open_container(m, 'r', "iayu")) < 0 ||
	    (r = sd_bus_message_append(m, "i", (int)json_integer_value(json_array_get(entry, 0)))) < 0 ||
	    (r = sd_bus_message_append_array(m, 'y', address, n)) < 0 ||
	    (r = sd_bus_message_append(m, "u", (unsigned int)json_integer_value(json_array_get(entry, 2)))) <
		    0)
		return r;
	return sd_bus_message_close_container(m);
}

static int append_addresses(sd_bus_message *m, const char *property, json_t *filters)
{
	json_t *list = json_object_get(filters, property);
	int r;

	if ((r = sd_bus_message_open_container(m, 'r', "sv")) >= 0 &&
	    (r = sd_bus_message_append(m, "s", property)) >= 0 &&
	    (r = sd_bus_message_open_container(m, 'v', "a(iayu)")) >= 0)
		r = sd_bus_message_open_container(m, 'a', "(iayu)");
	for (size_t i = 0; r >= 0 && i < json_array_size(list); i++)
		r = append_address(m, json_array_get(list, i));
	for (int level = 0; r >= 0 && level < 3; level++)
		r = sd_bus_message_close_container(m);
	return r;
}

/* An empty array resets the property, and any other extends it. */
static int append_devices(sd_bus_message *m, json_t *allowed)
{
	int r = sd_bus_message_append(m, "(sv)", "DeviceAllow", "a(ss)", 0);
	const char *device, *access;

	for (size_t i = 0; r >= 0 && !json_unpack(json_array_get(allowed, i), "[s s]", &device, &access); i++)
		r = sd_bus_message_append(m, "(sv)", "DeviceAllow", "a(ss)", 1, device, access);
	return r;
}

static int append_filters(sd_bus_message *m, json_t *filters)
{
	int r;

	if ((r = append_addresses(m, "IPAddressAllow", filters)) < 0 ||
	    (r = append_addresses(m, "IPAddressDeny", filters)) < 0 ||
	    (r = append_devices(m, json_object_get(filters, "DeviceAllow"))) < 0)
		return r;
	return sd_bus_message_append(m, "(sv)", "DevicePolicy", "s",
				     field_string(filters, "DevicePolicy") ?: "auto");
}

static uint64_t stop_timeout_us(int stop_ms, bool is_app)
{
	return stop_ms < 0 ? UINT64_MAX : stop_ms * 1000ULL + (is_app ? APP_STOP_US : SUPERVISOR_STOP_US);
}

/*
 * At shutdown, netssi-drain.service must stop before the scope, or no application would be left to migrate.
 * The application then exits with its supervisor, within the supervisor's stop timeout. `terms` is NULL for
 * the scope of a supervisor.
 */
static int append_properties(sd_bus_message *m, pid_t pid, const struct cgroup_terms *terms, int stop_ms)
{
	const uint64_t stop_us = stop_timeout_us(stop_ms, terms);
	const char *before = is_draining(sd_bus_message_get_bus(m)) ? "shutdown.target" : DRAIN_UNIT;
	int r = sd_bus_message_open_container(m, 'a', "(sv)");

	if (r >= 0)
		r = sd_bus_message_append(m, "(sv)(sv)(sv)(sv)(sv)(sv)(sv)", "Description", "s",
					  "netssi application", "Slice", "s",
					  terms ? CGROUP_SLICE : "system.slice", "PIDs", "au", 1,
					  (uint32_t)pid, "DelegateControllers", "as", 0,
					  /* delegation is for SUPERVISOR_FROZEN_GROUP */ "CollectMode", "s",
					  "inactive-or-failed", "TimeoutStopUSec", "t", stop_us, "Before",
					  "as", 1, before);
	if (r >= 0 && terms && terms->supervisor_stops)
		r = sd_bus_message_append(m, "(sv)", "KillSignal", "i", SIGCONT);
	if (r >= 0 && terms)
		r = append_limits(m, terms);
	if (r >= 0 && terms && terms->filters)
		r = append_filters(m, terms->filters);
	return r < 0 ? r : sd_bus_message_close_container(m);
}

static int systemd_scope(const char *unit, pid_t pid, const struct cgroup_terms *terms, int stop_ms)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = nullptr;
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *m = nullptr;
	_cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
	int r = manager_open(&bus);

	if (r >= 0)
		r = sd_bus_message_new_method_call(bus, &m, MANAGER, MANAGER_PATH, MANAGER_IFACE,
						   "StartTransientUnit");
	if (r >= 0)
		r = sd_bus_message_append(m, "ss", unit, "fail");
	if (r >= 0)
		r = append_properties(m, pid, terms, stop_ms);
	if (r >= 0)
		r = sd_bus_message_append(m, "a(sa(sv))", 0);
	if (r >= 0)
		r = manager_run_job(bus, m, &error);
	if (r < 0)
		log_err("systemd failed to create %s: %s; see: journalctl -b UNIT=%s", unit,
			error.message ? error.message : strerror(-r), unit);
	return r < 0 ? r : 0;
}

static void systemd_set_limit(const char *unit, enum limit limit, uint64_t value)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = nullptr;

	if (manager_open(&bus) >= 0)
		sd_bus_call_method(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "SetUnitProperties", nullptr,
				   nullptr, "sba(sv)", unit, 1, 1, limit_names[limit].property, "t", value);
}

int cgroup_set_devices(const char *path, json_t *allowed)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = nullptr;
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *m = nullptr;
	int r;

	if ((r = manager_open(&bus)) >= 0 &&
	    (r = sd_bus_message_new_method_call(bus, &m, MANAGER, MANAGER_PATH, MANAGER_IFACE,
						"SetUnitProperties")) >= 0 &&
	    (r = sd_bus_message_append(m, "sb", strrchr(path, '/') + 1, true)) >= 0 &&
	    (r = sd_bus_message_open_container(m, 'a', "(sv)")) >= 0 &&
	    (r = append_devices(m, allowed)) >= 0 && (r = sd_bus_message_close_container(m)) >= 0)
		r = sd_bus_call(bus, m, 0, nullptr, nullptr);
	return r < 0 ? r : 0;
}

/* The PID is included, because the previous supervisor's scope may still be removing large directories. */
static struct app_scope supervisor_scope(const char *name)
{
	char unit[128];

	snprintf(unit, sizeof(unit), "keeper-%s-%d", name, getpid());
	return app_scope(unit);
}

/* systemd removes the drop-ins in this directory together with their unit. */
static int write_stop_timeout(const char *unit, uint64_t us)
{
	_close_ int fd = -1;
	char path[256];

	snprintf(path, sizeof(path), "/run/systemd/transient/%s.d", unit);
	mkdir(path, 0755);
	strcat(path, "/50-netssi.conf");
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
	return fd < 0 || dprintf(fd,
				 us == UINT64_MAX ? "[Scope]\nTimeoutStopSec=infinity\n"
						  : "[Scope]\nTimeoutStopSec=%lluus\n",
				 (unsigned long long)us) < 0
		       ? -errno
		       : 0;
}

/* SetUnitProperties refuses this property of a running scope. */
int cgroup_set_stop_timeout(const char *name, int stop_ms)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = nullptr;
	int r;

	if (sd_booted() <= 0)
		return 0;
	r = write_stop_timeout(app_scope(name).name, stop_timeout_us(stop_ms, true));
	r = r ?: write_stop_timeout(supervisor_scope(name).name, stop_timeout_us(stop_ms, false));
	r = r ?: manager_open(&bus);
	return r < 0 ? r : manager_reload(bus);
}

/* ---- With or without systemd ---- */

/* The file is written in any case, because systemd reports success even without the controller. */
int cgroup_set_limit(const char *path, enum limit limit, uint64_t value)
{
	char dir[1200];

	snprintf(dir, sizeof(dir), "%s/" CGROUP_SLICE, cgroup_mount());
	if (sd_booted() > 0) {
		systemd_set_limit(strrchr(path, '/') + 1, limit, value);
	} else if (value != LIMIT_NONE) {
		limit_enable(cgroup_mount(), limit);
		limit_enable(dir, limit);
	}
	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), path);
	return limit_write(dir, limit, value);
}

int cgroup_of(pid_t pid, char *path, size_t size)
{
	char file[64], line[1024];
	int err = -ENOENT;
	FILE *f;

	snprintf(file, sizeof(file), "/proc/%d/cgroup", pid);
	f = fopen(file, "re");
	while (f && fgets(line, sizeof(line), f)) {
		if (strncmp(line, "0::/", 4) != 0)
			continue;
		line[strcspn(line, "\n")] = '\0';
		snprintf(path, size, "%s", line + 4);
		err = 0;
	}
	if (f)
		fclose(f);
	return err;
}

int cgroup_scope(const char *name, pid_t pid, const struct cgroup_terms *terms, char *path, size_t size,
		 uint64_t *id)
{
	char unit[128], dir[1200];
	struct stat st;
	int err;

	if (!cgroup_mount()) {
		log_err("no cgroup2 hierarchy is mounted; run: mount -t cgroup2 cgroup2 /sys/fs/cgroup");
		return -ENOENT;
	}
	snprintf(unit, sizeof(unit), "%s", app_scope(name).name);
	snprintf(path, size, CGROUP_SLICE "/%s", unit);
	if (sd_booted() > 0) {
		err = systemd_scope(unit, pid, terms, terms->stop_ms);
		if (err == 0)
			err = cgroup_of(pid, path, size);
	} else if (terms->filters) {
		log_err("the unit's address and device filters need systemd; choose a node that runs it");
		err = -EOPNOTSUPP;
	} else {
		err = make_scope(path, pid, terms);
	}
	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), path);
	if (err == 0 && stat(dir, &st) < 0)
		err = -errno;
	if (err < 0) {
		path[0] = '\0';
		return err;
	}
	*id = st.st_ino;
	return 0;
}

void cgroup_remove(const char *path)
{
	char dir[1200];

	if (sd_booted() > 0)
		return; /* systemd removes the scope when its last process exits */
	snprintf(dir, sizeof(dir), "%s/%s/" SUPERVISOR_FROZEN_GROUP, cgroup_mount(), path);
	rmdir(dir);
	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), path);
	rmdir(dir);
}

bool cgroup_is_fenced(const char *path)
{
	char slice[1200], scope[1200];

	if (!*path)
		return false;
	snprintf(slice, sizeof(slice), "%s/" CGROUP_SLICE, cgroup_mount());
	snprintf(scope, sizeof(scope), "%s/%s", cgroup_mount(), path);
	return cgroup_shows(slice, "cgroup.freeze", "1") || cgroup_shows(scope, "cgroup.freeze", "1");
}

int cgroup_leave(const char *name, int stop_ms)
{
	if (sd_booted() > 0)
		return systemd_scope(supervisor_scope(name).name, getpid(), nullptr, stop_ms);
	return cgroup_mount() ? join(".", getpid()) : -ENOENT;
}
