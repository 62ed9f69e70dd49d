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

#define SAME_TRANSACTION_US 1000000 /* the longest assumed pause between the jobs of one request */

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

	glob("/proc/[1-9]*", GLOB_NOSORT, NULL, &found);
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
	return NULL;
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
	json_auto_t *commands = manager > 0 ? list_commands(manager) : NULL,
		    *names = json_pack("{sb}", unit, true);

	return manager && !find_command(commands, names);
}

/* ---- related units ---- */

static uint64_t read_time(sd_bus *bus, const char *unit, const char *property)
{
	_free_ char *path = NULL;
	uint64_t us = 0;

	if (sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path) >= 0)
		sd_bus_get_property_trivial(bus, MANAGER, path, MANAGER ".Unit", property, NULL, 't', &us);
	return us;
}

static bool goes_down(sd_bus *bus, const char *unit, uint64_t since)
{
	return unit_has_job(bus, unit, "stop") || unit_has_job(bus, unit, "restart") ||
	       read_time(bus, unit, "ActiveExitTimestampMonotonic") > since ||
	       read_time(bus, unit, "InactiveEnterTimestampMonotonic") > since;
}

static bool comes_up(sd_bus *bus, const char *unit, uint64_t since)
{
	return unit_has_job(bus, unit, "start") || unit_has_job(bus, unit, "restart") ||
	       read_time(bus, unit, "InactiveExitTimestampMonotonic") > since ||
	       read_time(bus, unit, "ActiveEnterTimestampMonotonic") > since;
}

/* Returns the unit and all units that the properties lead to, directly or indirectly. */
static json_t *reachable(sd_bus *bus, const char *unit, const char *const *properties)
{
	json_t *units = json_pack("{sb}", unit, true), *unused;
	const char *name;

	json_object_foreach(units, name, unused) /* also visits the added units */
		json_object_update_missing_new(units, unit_read_related(bus, name, properties));
	return units;
}

/*
 * A request for a unit that has the requested state already is still propagated. Unless that unit's job waits for the
 * proxy's, it leaves no trace. Returns true if one of `units` may be such a unit. Consumes both sets.
 */
static bool may_hide_job(sd_bus *bus, json_t *units, bool active, json_t *waiting)
{
	json_auto_t *candidates = units, *ordered = waiting;
	const char *name;
	json_t *unused;

	json_object_foreach(candidates, name, unused)
	{
		if (!json_object_get(ordered, name) && unit_has_state(bus, name, "active") == active)
			return true;
	}
	return false;
}

/* A target keeps its job until the units that it wants have started, so its last change proves nothing. */
static bool is_pulled_in(sd_bus *bus, const char *unit, json_t *commands, uint64_t since)
{
	json_auto_t *units =
		reachable(bus, unit, (const char *[]){"WantedBy", "RequiredBy", "BoundBy", NULL});
	const char *name;
	json_t *unused;

	json_object_del(units, unit);
	json_object_foreach(units, name, unused)
	{
		if (comes_up(bus, name, fnmatch("*.target", name, 0) ? since : UINT64_MAX))
			return true;
	}
	return find_command(commands, units) ||
	       may_hide_job(bus, related_units(bus, unit, "WantedBy", "RequiredBy", "BoundBy"), true,
			    related_units(bus, unit, "Before"));
}

static bool is_pushed_out(sd_bus *bus, const char *unit, json_t *commands, uint64_t since)
{
	json_auto_t *units = reachable(bus, unit,
				       (const char *[]){"PartOf", "Requires", "Requisite", "BindsTo",
							"StopPropagatedFrom", NULL});
	json_auto_t *rivals = json_object();
	const char *name;
	json_t *unused;

	json_object_foreach(units, name, unused)
	{
		if (strcmp(name, unit) && goes_down(bus, name, since))
			return true;
		json_object_update_new(rivals, related_units(bus, name, "Conflicts", "ConflictedBy"));
	}
	json_object_foreach(rivals, name, unused)
	{
		if (comes_up(bus, name, since))
			return true;
	}
	json_object_del(units, unit);
	return find_command(commands, units) || find_command(commands, rivals) ||
	       may_hide_job(bus, related_units(bus, unit, "PartOf", "Requires", "StopPropagatedFrom"), false,
			    related_units(bus, unit, "After")) ||
	       may_hide_job(bus, related_units(bus, unit, "Conflicts", "ConflictedBy"), true,
			    related_units(bus, unit, "After", "Before"));
}

static bool is_propagated(sd_bus *bus, const char *unit, enum unit_change change, json_t *commands)
{
	const uint64_t begun = read_time(bus, unit,
					 change == CHANGE_RESTART ? "ActiveExitTimestampMonotonic"
								  : "StateChangeTimestampMonotonic");
	const uint64_t since = begun > SAME_TRANSACTION_US ? begun - SAME_TRANSACTION_US : UINT64_MAX;

	return (change == CHANGE_START ? is_pulled_in : is_pushed_out)(bus, unit, commands, since);
}

enum cause unit_find_cause(sd_bus *bus, const char *unit, enum unit_change change)
{
	const pid_t manager = package_manager();
	json_auto_t *commands = manager < 0 ? NULL : list_commands(manager),
		    *names = related_units(bus, unit, "Names");
	json_t *own = find_command(commands, names);

	if (own)
		return json_object_get(own, "disable") || json_object_get(own, "mask") ? CAUSE_HOUSEKEEPING
										       : CAUSE_COMMAND;
	if (manager)
		return CAUSE_PACKAGE;
	if (is_isolating(commands))
		return CAUSE_ISOLATION;
	return is_propagated(bus, unit, change, commands) ? CAUSE_HOUSEKEEPING : CAUSE_COMMAND;
}
