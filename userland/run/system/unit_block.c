// SPDX-License-Identifier: GPL-2.0
#include "userland/run/system/unit_block.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>

#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/installed.h"
#include "userland/lib/util/system/write_all.h"
#include "userland/run/system/paths.h"
#include "userland/run/system/systemd.h"

#define HEADER                                                                                               \
	"# A netssi service runs this program; see `netctl services`.\n# `netctl service del` removes this " \
	"file.\n"
#define CONDITION HEADER "[Unit]\nConditionPathExists=!/\n"
/* The empty settings could fail, or would remove the service's files when the proxy stops. */
#define PROXY                                                                                              \
	HEADER "[Unit]\nConditionPathExists=\nAssertPathExists=\nStopWhenUnneeded=no\n"                    \
	       "IgnoreOnIsolate=yes\n"                                                                     \
	       "StartLimitIntervalSec=0\n[Service]\nType=oneshot\nRemainAfterExit=yes\nRestart=no\n"       \
	       "RestartForceExitStatus=\nExitType=main\nWatchdogSec=0\nTimeoutStartSec=infinity\nPIDFile=" \
	       "\nWorkingDirectory=\n"                                                                     \
	       "EnvironmentFile=\nLoadCredential=\nLoadCredentialEncrypted=\nRuntimeDirectory="            \
	       "\nStateDirectory=\nRemoveIPC=no\n"                                                         \
	       "ExecCondition=\nExecStartPre=\nExecStart=\nExecStartPost=\nExecReload=\nExecStop="         \
	       "\nExecStopPost=\n"                                                                         \
	       "OOMPolicy=continue\nTimeoutStopSec=infinity\nKillMode=control-group\nKillSignal="          \
	       "SIGKILL\nRestartKillSignal="                                                               \
	       "SIGKILL\n"                                                                                 \
	       "ExecStart=+" UNIT_PROXY_PROGRAM "\n"
#define ACTION(setting, action) setting "=+\"%1$s\" " UNIT_ACTION_OPTION " " action " %%n\n"
/* systemd skips ExecStop= if the stop interrupts a start or a reload. */
#define ACTIONS \
	ACTION("ExecStartPre", "start") ACTION("ExecStartPost", "listen") ACTION("ExecStopPost", "stop")
#define TEXT_MAX (4 * PATH_MAX)

/* A guard's condition holds only while the unit is a proxy. */
#define GUARD "[Unit]\nConditionPathExists=" UNIT_DIR "%%n.d/" UNIT_BLOCK_FILE "\n"
#define VOLUME_GUARD                                                                     \
	"# The current data of this unit is on the netssi volume %2$s. To run the unit " \
	"again:\n" UNIT_GUARD_STEPS("#   ") GUARD
#define DATA_GUARD                                                                                          \
	"# The current data of %1$s is on another node; see `netctl data`. To run the unit here, put that " \
	"data in\n"                                                                                         \
	"# the place of %2$s, delete this file, and run `systemctl daemon-reload`.\n" GUARD

/* Debian's init scripts read these files. Actions such as `nginx rotate` use the PID file, so they run in the service. */
#define INIT_HOOK "/lib/lsb/init-functions.d/30-netssi"
#define INIT_HOOK_TEXT                                                                    \
	"# netssi writes this file while a service runs a packaged unit.\n"               \
	"case ${1-} in rotate | reopen | reopen-logs)\n"                                  \
	"\t[ ! -e \"" UNIT_DIR "${0##*/}.service.d/" UNIT_BLOCK_FILE                      \
	"\" ] || [ \"$(cat /proc/1/comm)\" != systemd ] ||\n"                             \
	"\t\texec \"%s\" " UNIT_ACTION_OPTION " \"$1\" \"${0##*/}.service\" </dev/null\n" \
	"esac\n"

/* This file exists from before a drop-in changes until systemd has loaded the change. */
#define RELOAD_DUE RUN_DIR "/units.reload"

#define KEPT_MARKS "/var/lib/netssi/unit."

/* Dependents are not stopped, and requirements are not started. */
#define ALONE "ignore-dependencies"

struct unit_path {
	char text[3 * NAME_MAX];
};

static struct unit_path make_path(const char *before, const char *unit, const char *after)
{
	struct unit_path path;

	snprintf(path.text, sizeof(path.text), "%.400s%.255s%.64s", before, unit, after);
	return path;
}

static struct unit_path mark_path(const char *unit, enum proxy_mark mark)
{
	static const char *const suffixes[] = {".stopped", ".upgrades", ".only-start", ".only-stop"};

	return make_path(mark == PROXY_UPGRADES ? KEPT_MARKS : RUN_DIR "/unit.", unit, suffixes[mark]);
}

int proxy_set_mark(const char *unit, enum proxy_mark mark)
{
	_close_ int fd = open(mark_path(unit, mark).text, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	return fd < 0 || fsync(fd) < 0 ? -errno : 0;
}

bool proxy_has_mark(const char *unit, enum proxy_mark mark)
{
	return access(mark_path(unit, mark).text, F_OK) == 0;
}

bool proxy_take_mark(const char *unit, enum proxy_mark mark)
{
	return unlink(mark_path(unit, mark).text) == 0;
}

static int lock_file(const char *path)
{
	_close_ int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	return fd < 0 || flock(fd, LOCK_EX) < 0 ? -errno : take_fd(fd);
}

/* ---- the state of a unit ---- */

bool unit_has_state(sd_bus *bus, const char *unit, const char *wanted)
{
	_free_ char *path = nullptr, *state = nullptr;

	return sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path) >= 0 &&
	       sd_bus_get_property_string(bus, MANAGER, path, MANAGER ".Unit", "ActiveState", nullptr,
					  &state) >= 0 &&
	       !strcmp(state, wanted);
}

bool unit_has_job(sd_bus *bus, const char *unit, const char *type)
{
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *jobs = nullptr;
	const char *name, *kind;

	if (sd_bus_call_method(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "ListJobs", nullptr, &jobs,
			       nullptr) < 0 ||
	    sd_bus_message_enter_container(jobs, 'a', "(usssoo)") < 0)
		return false;
	while (sd_bus_message_read(jobs, "(usssoo)", nullptr, &name, &kind, nullptr, nullptr, nullptr) > 0)
		if (!strcmp(name, unit))
			return !type || !strcmp(kind, type);
	return false;
}

static bool can_reload(sd_bus *bus, const char *unit)
{
	_free_ char *path = nullptr;
	int can = 0;

	if (sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path) >= 0)
		sd_bus_get_property_trivial(bus, MANAGER, path, MANAGER ".Unit", "CanReload", nullptr, 'b',
					    &can);
	return can;
}

json_t *unit_read_related(sd_bus *bus, const char *unit, const char *const *properties)
{
	json_t *units = json_object();
	_free_ char *path = nullptr;

	sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path);
	for (; path && *properties; properties++) {
		_free_ char **names = nullptr;

		sd_bus_get_property_strv(bus, MANAGER, path, MANAGER ".Unit", *properties, nullptr, &names);
		for (char **name = names; name && *name; free(*name++))
			json_object_set_new(units, *name, json_true());
	}
	return units;
}

#define for_each_unit(units, name)                                                   \
	for (const char *name = json_object_iter_key(json_object_iter(units)); name; \
	     name = json_object_iter_key(json_object_iter_next(units, json_object_key_to_iter(name))))

json_t *unit_active_dependents(sd_bus *bus, const char *unit)
{
	json_auto_t *units = related_units(bus, unit, "RequiredBy", "BoundBy");
	json_t *active = json_array();

	for_each_unit(units, name)
	{
		if (strstr(name, ".service") && unit_has_state(bus, name, "active"))
			json_array_append_new(active, json_string(name));
	}
	return active;
}

/* systemd does not let such a unit stay active, and a drop-in cannot remove a dependency. */
static bool has_lost_binding(sd_bus *bus, const char *unit)
{
	json_auto_t *units = related_units(bus, unit, "BindsTo");

	for_each_unit(units, name)
	{
		if (!unit_has_job(bus, name, nullptr) && !unit_has_state(bus, name, "active"))
			return true;
	}
	return false;
}

bool unit_stops_by_binding(sd_bus *bus, const char *unit)
{
	json_auto_t *units = json_pack("{sb}", unit, true);

	for_each_unit(units, name)
	{ /* also visits the added units */
		if (!unit_has_job(bus, name, "stop"))
			continue;
		if (has_lost_binding(bus, name))
			return true;
		json_object_update_missing_new(units,
					       related_units(bus, name, "BindsTo", "Requires", "Requisite",
							     "PartOf", "StopPropagatedFrom"));
	}
	return false;
}

static bool has_proxy(const char *unit);

/* systemd would stop these units in any job mode, and a proxy would pass that on to its service. Consumes `units`. */
static void stop_proxies(sd_bus *bus, json_t *units, json_t *seen)
{
	for_each_unit(units, name)
	{
		if (json_object_get(seen, name) || unit_has_state(bus, name, "inactive"))
			continue;
		json_object_set_new(seen, name, json_true());
		stop_proxies(bus,
			     related_units(bus, name, "BoundBy", "RequiredBy", "RequisiteOf", "ConsistsOf",
					   "PropagatesStopTo"),
			     seen);
		if (has_proxy(name) && !unit_has_job(bus, name, "stop") &&
		    !proxy_set_mark(name, PROXY_ONLY_STOP)) {
			manager_run_unit_job(bus, "StopUnit", name, ALONE);
			proxy_take_mark(name, PROXY_ONLY_STOP);
		}
	}
	json_decref(units);
}

/* systemd reports the end of the job before it removes the runtime directories, but replies only afterwards. */
static int stop_unit(sd_bus *bus, const char *unit)
{
	json_auto_t *seen = json_pack("{sb}", unit, true);
	int r = 0;

	if (!unit_has_state(bus, unit, "inactive")) {
		stop_proxies(bus, related_units(bus, unit, "BoundBy"), seen);
		r = manager_run_unit_job(bus, "StopUnit", unit, ALONE);
	}
	if (r >= 0)
		r = sd_bus_call_method(bus, MANAGER, MANAGER_PATH, "org.freedesktop.DBus.Peer", "Ping",
				       nullptr, nullptr, nullptr);
	return r >= 0 || r == -ENOENT ? 0 : r;
}

int proxy_set_active(sd_bus *bus, const char *unit, bool active)
{
	const enum proxy_mark mark = active ? PROXY_ONLY_START : PROXY_ONLY_STOP;
	int err;

	if (active && has_lost_binding(bus, unit))
		return -ENOLINK;
	err = proxy_set_mark(unit, mark)
		      ?: active ? manager_run_unit_job(bus, "StartUnit", unit, ALONE)
				: stop_unit(bus, unit);
	proxy_take_mark(unit, mark);
	proxy_take_mark(unit, PROXY_RESTARTS);
	if (!active)
		sd_bus_call_method(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "ResetFailedUnit", nullptr,
				   nullptr, "s", unit);
	return err;
}

/* ---- drop-ins ---- */

static struct unit_path drop_in_path(const char *unit, const char *file)
{
	return make_path(make_path(UNIT_DIR, unit, ".d").text, "/", file);
}

static void read_drop_in(const char *unit, const char *file, char text[TEXT_MAX])
{
	_close_ int fd = open(drop_in_path(unit, file).text, O_RDONLY | O_CLOEXEC);
	const ssize_t n = read(fd, text, TEXT_MAX - 1);

	text[n > 0 ? n : 0] = '\0';
}

static bool has_proxy(const char *unit)
{
	char text[TEXT_MAX];

	read_drop_in(unit, UNIT_BLOCK_FILE, text);
	return strstr(text, UNIT_ACTION_OPTION);
}

/* The file must survive a power failure, because the unit starts before netd. */
static int write_file(const char *path, const char *text)
{
	const struct unit_path next = make_path("", path, "~");
	_close_ int fd = open(next.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
	const int err = fd < 0 ? -errno : write_all(fd, text, strlen(text)) ?: fsync(fd) < 0 || rename(next.text, path) < 0 ? -errno : 0;

	unlink(next.text);
	return err ?: fsync(fd) < 0 ? -errno : 0;
}

static int change_drop_in(const char *unit, const char *file, const char *text)
{
	const struct unit_path dir = make_path(UNIT_DIR, unit, ".d"), path = drop_in_path(unit, file);

	if (mknod(RELOAD_DUE, S_IFREG | 0600, 0) < 0 && errno != EEXIST)
		return -errno;
	if (text) {
		mkdir(dir.text, 0755);
		return write_file(path.text, text);
	}
	unlink(path.text);
	rmdir(dir.text);
	return 0;
}

/* Removes the drop-in if `text` is NULL. The lock keeps a process from relying on a change that systemd has not loaded. */
static int set_drop_in(sd_bus *bus, const char *unit, const char *file, const char *text)
{
	_close_ int lock = lock_file(RUN_DIR "/units.lock");
	char old[TEXT_MAX];
	int r;

	read_drop_in(unit, file, old);
	r = lock < 0 ? lock : text && !strcmp(old, text) ? 0 : change_drop_in(unit, file, text);
	if (r < 0 || access(RELOAD_DUE, F_OK) < 0)
		return r;
	r = manager_reload(bus);
	return r < 0 ? r : unlink(RELOAD_DUE);
}

/* ---- blocking ---- */

static int write_proxy(sd_bus *bus, const char *unit)
{
	char text[TEXT_MAX];

	snprintf(text, sizeof(text),
		 can_reload(bus, unit) ? PROXY ACTIONS ACTION("ExecReload", "reload") : PROXY ACTIONS,
		 installed_helper("ssi-run"));
	return set_drop_in(bus, unit, UNIT_BLOCK_FILE, text);
}

/* systemd stops the units with BindsTo= in any job mode, so they are started again. netd does that for proxies. */
static int block_unit(sd_bus *bus, const char *unit)
{
	_close_ int lock = lock_file(make_path(RUN_DIR "/unit.", unit, ".lock").text);
	json_auto_t *dependents = nullptr;
	int err = lock < 0 ? lock : 0;

	if (err || has_proxy(unit))
		return err ?: write_proxy(bus, unit);
	dependents = unit_active_dependents(bus, unit);
	err = set_drop_in(bus, unit, UNIT_BLOCK_FILE, CONDITION) ?: stop_unit(bus, unit);
	err = err ?: write_proxy(bus, unit);
	if (err || manager_stops())
		return err;
	proxy_set_active(bus, unit, true); /* the service also works without the proxy */
	for (size_t i = 0; i < json_array_size(dependents); i++) {
		const char *name = json_string_value(json_array_get(dependents, i));

		if (!has_proxy(name)) /* this job replaces a stop that is still running */
			sd_bus_call_method(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "StartUnit", nullptr,
					   nullptr, "ss", name, ALONE);
	}
	return 0;
}

/* ---- guards ---- */

/* `data` is a directory or a volume. NULL removes the guard. */
static int set_guard(sd_bus *bus, const char *unit, const char *file, const char *data)
{
	char text[TEXT_MAX];

	if (data)
		snprintf(text, sizeof(text), *data == '/' ? DATA_GUARD : VOLUME_GUARD, unit, data);
	else if (access(drop_in_path(unit, file).text, F_OK) < 0)
		return 0;
	return set_drop_in(bus, unit, file, data ? text : nullptr);
}

/* A symlink in KEPT_MARKS names a directory of the unit, also after the service's deletion. NULL removes it. */
static void note_directory(const char *unit, const char *suffix, const char *dir)
{
	unlink(make_path(KEPT_MARKS, unit, suffix).text);
	if (dir)
		symlink(dir, make_path(KEPT_MARKS, unit, suffix).text);
}

static bool read_directory(const char *unit, const char *suffix, char dir[PATH_MAX])
{
	const ssize_t n = readlink(make_path(KEPT_MARKS, unit, suffix).text, dir, PATH_MAX - 1);

	dir[n > 0 ? n : 0] = '\0';
	return n > 0;
}

void unit_note_mount_point(const char *unit, const char *dir)
{
	note_directory(unit, ".volume", dir);
}

/* The data can migrate until the service is deleted, so unblock_unit() decides whether this node needs a guard. */
static int prepare_guards(sd_bus *bus, const char *unit, char *data)
{
	const char *first = data && *data == '/' ? strsep(&data, "\n") : nullptr,
		   *volume = first ? nullptr : data;
	char noted[PATH_MAX];

	read_directory(unit, ".data", noted);
	if (strcmp(noted, first ?: ""))
		note_directory(unit, ".data", first);
	return set_guard(bus, unit, UNIT_GUARD_FILE, volume)
		       ?: set_guard(bus, unit, UNIT_DATA_GUARD_FILE, nullptr);
}

static int unblock_unit(sd_bus *bus, const char *unit)
{
	_close_ int lock = lock_file(make_path(RUN_DIR "/unit.", unit, ".lock").text);
	int err = proxy_set_active(bus, unit, false);
	char dir[PATH_MAX];

	proxy_take_mark(unit, PROXY_UPGRADES);
	if (!err && read_directory(unit, ".data", dir))
		err = set_guard(bus, unit, UNIT_DATA_GUARD_FILE,
				data_place_lacks_packaged(dir) ? dir : nullptr);
	if (!err)
		note_directory(unit, ".data", nullptr);
	return err ?: set_drop_in(bus, unit, UNIT_BLOCK_FILE, nullptr);
}

static bool is_listed(const char *unit, char *const *units)
{
	while (*units && (strcspn(*units, "=") != strlen(unit) || strncmp(*units, unit, strlen(unit))))
		units++;
	return *units;
}

static int unblock_others(sd_bus *bus, char *const *units)
{
	_cleanup_(globfree) glob_t found = {0};
	int err = 0;

	glob(UNIT_BLOCK_FILES, 0, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		char *unit = found.gl_pathv[i] + strlen(UNIT_DIR);

		*strrchr(unit, '/') = '\0';
		*strrchr(unit, '.') = '\0';
		err = (is_listed(unit, units) ? 0 : unblock_unit(bus, unit)) ?: err;
	}
	return err;
}

/* The hook is missing on other distributions, and where /usr is read-only. */
static void update_init_hook(bool is_needed)
{
	char text[TEXT_MAX];

	snprintf(text, sizeof(text), INIT_HOOK_TEXT, installed_helper("ssi-run"));
	if (is_needed)
		write_file(INIT_HOOK, text);
	else
		unlink(INIT_HOOK);
}

int unit_block(const char *unit)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = nullptr;
	const int r = sd_booted() > 0 ? manager_open(&bus) : 0;

	return r < 0 || !bus ? r : block_unit(bus, unit);
}

int unit_block_only(char *const *units)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = nullptr;
	int err = sd_booted() > 0 ? manager_open(&bus) : 0;

	if (err < 0 || !bus)
		return err;
	update_init_hook(*units);
	err = unblock_others(bus, units);
	for (; *units; units++) {
		char *data = *units;
		const char *unit = strsep(&data, "=");

		err = prepare_guards(bus, unit, data) ?: err;
		err = block_unit(bus, unit) ?: err;
	}
	return err;
}

int unit_remove_guard(const char *unit)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = nullptr;
	const int r = sd_booted() > 0 ? manager_open(&bus) : 0;
	char dir[PATH_MAX];

	if (r < 0 || !bus)
		return r;
	if (read_directory(unit, ".volume", dir))
		data_absent_unmark(dir);
	return set_guard(bus, unit, UNIT_GUARD_FILE, nullptr)
		       ?: set_guard(bus, unit, UNIT_DATA_GUARD_FILE, nullptr);
}
