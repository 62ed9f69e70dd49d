// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/cause.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/run/system/systemd.h"
#include "userland/run/system/unit_block.h"

#define SAME_REQUEST_US 3000000 /* the longest assumed time between two effects of one command */

/* ---- processes ---- */

/* Returns 0 if the file is not locked, and -1 if the owner is unknown. */
static pid_t lock_owner(const char *path)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(fd, F_GETLK, &lock) < 0 || lock.l_type == F_UNLCK ? 0 : lock.l_pid ?: -1;
}

static ssize_t read_proc(pid_t pid, const char *file, char *text, size_t size)
{
	_close_ int fd = -1;
	ssize_t n;

	snprintf(text, size, "/proc/%d/%s", pid, file);
	fd = open(text, O_RDONLY | O_CLOEXEC);
	n = read(fd, text, size - 1);
	text[n > 0 ? n : 0] = '\0';
	return n;
}

static bool descends_from(pid_t pid, pid_t ancestor)
{
	char text[512];

	while (pid > 1 && pid != ancestor) {
		read_proc(pid, "status", text, sizeof(text));
		if (sscanf(strstr(text, "\nPPid:") ?: "", " PPid: %d", &pid) != 1)
			return false;
	}
	return pid == ancestor;
}

static pid_t package_manager(void)
{
	return lock_owner("/var/lib/dpkg/lock") ?: lock_owner("/var/lib/rpm/.rpm.lock");
}

bool cause_is_package_script(pid_t pid)
{
	const pid_t manager = package_manager();

	return manager > 0 && descends_from(pid, manager);
}

/*
 * systemd does not record who has requested a job, but systemctl waits for the result. Returns the arguments of each
 * systemctl as the keys of an object, except for the descendants of `manager`. Only root's processes count, because
 * any user can choose a command line.
 */
static json_t *list_commands(pid_t manager)
{
	_cleanup_(globfree) glob_t found = {0};
	json_t *commands = json_array();
	char args[4096];
	struct stat st;

	glob("/proc/[1-9]*", GLOB_NOSORT, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const pid_t pid = atoi(basename(found.gl_pathv[i]));
		const ssize_t n = read_proc(pid, "cmdline", args, sizeof(args));
		json_t *words;

		if (strcmp(basename(args), "systemctl") || stat(found.gl_pathv[i], &st) < 0 || st.st_uid ||
		    (manager > 0 && descends_from(pid, manager)))
			continue;
		words = json_object();
		for (const char *arg = args + strlen(args) + 1; arg < args + n; arg += strlen(arg) + 1)
			json_object_set_new(words, arg, json_true());
		json_array_append_new(commands, words);
	}
	return commands;
}

static bool names_unit(const char *word, const char *unit)
{
	const size_t len = strlen(word);

	return !fnmatch(word, unit, FNM_NOESCAPE) ||
	       (!strncmp(word, unit, len) && !strcmp(unit + len, ".service"));
}

/* Returns true if the command starts, stops or reloads one of the units, which are the keys of an object. */
static bool changes_one_of(json_t *words, json_t *units)
{
	bool has_unit = false, has_verb = false;
	const char *word, *unit;
	json_t *unused;

	json_object_foreach(words, word, unused)
	{
		bool is_unit = false;

		json_object_foreach(units, unit, unused) is_unit |= names_unit(word, unit);
		has_unit |= is_unit;
		has_verb |= !is_unit &&
			    (!strcmp(word, "stop") || !strcmp(word, "start") || !strcmp(word, "--now") ||
			     strstr(word, "restart") || strstr(word, "reload"));
	}
	return has_unit && has_verb && !json_object_get(words, "--user");
}

/* Returns the first command that changes one of the units, or NULL. */
static json_t *find_command(json_t *commands, json_t *units)
{
	for (size_t i = 0; i < json_array_size(commands); i++)
		if (changes_one_of(json_array_get(commands, i), units))
			return json_array_get(commands, i);
	return nullptr;
}

static bool is_isolating(json_t *commands)
{
	json_t *words;
	size_t i;

	json_array_foreach(commands, i, words)
	{
		if (!json_object_get(words, "--user") &&
		    (json_object_get(words, "isolate") || json_object_get(words, "default")))
			return true;
	}
	return false;
}

bool unit_is_upgrading(const char *unit)
{
	const pid_t manager = package_manager();
	json_auto_t *commands = manager > 0 ? list_commands(manager) : nullptr,
		    *names = json_pack("{sb}", unit, true);

	return manager && !find_command(commands, names);
}

/* ---- related units ---- */

static bool read_property(sd_bus *bus, const char *unit, const char *property, char type, void *out)
{
	_free_ char *path = nullptr;

	return sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path) >= 0 &&
	       sd_bus_get_property_trivial(bus, MANAGER, path, MANAGER ".Unit", property, nullptr, type,
					   out) >= 0;
}

static uint64_t read_time(sd_bus *bus, const char *unit, const char *property)
{
	uint64_t us;

	return read_property(bus, unit, property, 't', &us) ? us : 0;
}

/* Returns true if the time is shortly before the proxy's stop. A boot and netssi's own reload precede the proxy's start. */
static bool precedes_stop(sd_bus *bus, const char *unit, uint64_t us)
{
	return us > read_time(bus, unit, "ActiveEnterTimestampMonotonic") &&
	       us + SAME_REQUEST_US > read_time(bus, unit, "StateChangeTimestampMonotonic");
}

/* A target keeps its job until the units that it wants have started, but does not wait for the stops of an isolation. */
static bool enters_target(sd_bus *bus, const char *unit, enum unit_change change)
{
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *targets = nullptr;
	const char *name, *job;
	int may_isolate;

	if (sd_bus_call_method(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "ListUnitsByPatterns", nullptr,
			       &targets, "asas", 0, 1, "*.target") < 0 ||
	    sd_bus_message_enter_container(targets, 'a', "(ssssssouso)") < 0)
		return false;
	while (sd_bus_message_read(targets, "(ssssssouso)", &name, nullptr, nullptr, nullptr, nullptr,
				   nullptr, nullptr, nullptr, &job, nullptr) > 0) {
		if (!read_property(bus, name, "AllowIsolate", 'b', &may_isolate) || !may_isolate)
			continue;
		if (!strcmp(job, "start") ||
		    (change == CHANGE_STOP &&
		     precedes_stop(bus, unit, read_time(bus, name, "ActiveEnterTimestampMonotonic"))))
			return true;
	}
	return false;
}

/* Returns the units whose stop is propagated to the unit, directly or indirectly. */
static json_t *list_parents(sd_bus *bus, const char *unit)
{
	json_t *units = json_pack("{sb}", unit, true), *unused;
	const char *name;

	json_object_foreach(units, name, unused) /* also visits the added units */
		json_object_update_missing_new(units,
					       related_units(bus, name, "PartOf", "Requires", "Requisite",
							     "BindsTo", "StopPropagatedFrom"));
	json_object_del(units, unit);
	return units;
}

static bool is_disabled(sd_bus *bus, const char *unit)
{
	_free_ char *path = nullptr, *state = nullptr;

	return sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path) >= 0 &&
	       sd_bus_get_property_string(bus, MANAGER, path, MANAGER ".Unit", "UnitFileState", nullptr,
					  &state) >= 0 &&
	       (!strcmp(state, "disabled") || !strncmp(state, "masked", strlen("masked")));
}

/*
 * systemctl waits only for the unit that it names, so it may have exited. `disable --now` and `mask --now` can still be
 * recognised, because they reload the manager just before the stop.
 */
static bool follows_disabling(sd_bus *bus, const char *unit, json_t *parents)
{
	uint64_t reloaded = 0;
	const char *name;
	json_t *unused;

	sd_bus_get_property_trivial(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "UnitsLoadTimestampMonotonic",
				    nullptr, 't', &reloaded);
	if (!precedes_stop(bus, unit, reloaded))
		return false;
	json_object_foreach(parents, name, unused)
	{
		if (is_disabled(bus, name) && !unit_has_state(bus, name, "active"))
			return true;
	}
	return false;
}

static enum cause cause_of_command(json_t *words)
{
	return json_object_get(words, "disable") || json_object_get(words, "mask") ? CAUSE_HOUSEKEEPING
										   : CAUSE_COMMAND;
}

enum cause unit_find_cause(sd_bus *bus, const char *unit, enum unit_change change)
{
	const pid_t manager = package_manager();
	json_auto_t *commands = manager < 0 ? nullptr : list_commands(manager),
		    *names = related_units(bus, unit, "Names"), *parents = nullptr;
	json_t *command = find_command(commands, names);

	if (command)
		return cause_of_command(command);
	if (manager)
		return CAUSE_PACKAGE;
	if (change == CHANGE_RESTART)
		return CAUSE_COMMAND;
	parents = change == CHANGE_STOP ? list_parents(bus, unit) : nullptr;
	command = find_command(commands, parents);
	if (command)
		return cause_of_command(command);
	if (is_isolating(commands) || enters_target(bus, unit, change))
		return CAUSE_ISOLATION;
	return parents && follows_disabling(bus, unit, parents) ? CAUSE_HOUSEKEEPING : CAUSE_COMMAND;
}
