// SPDX-License-Identifier: GPL-2.0
#include "userland/run/base/unit_block.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>

#include "userland/lib/proto/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/run/base/paths.h"
#include "userland/run/base/systemd.h"

static const char drop_in[] = "# A netssi service runs this program; see `netctl services`.\n"
			      "# `netctl service del` removes this file.\n"
			      "[Unit]\n"
			      "ConditionPathExists=!/\n";

/* This file exists from before a drop-in changes until systemd has loaded the change. */
#define RELOAD_DUE RUN_DIR "/units.reload"

static int mark_reload_due(void)
{
	return mknod(RELOAD_DUE, S_IFREG | 0600, 0) < 0 && errno != EEXIST ? -errno : 0;
}

/* The lock keeps one process from relying on a drop-in that another has written but systemd has not loaded. */
static int lock_drop_ins(void)
{
	_close_ int fd = open(RUN_DIR "/units.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	return fd < 0 || flock(fd, LOCK_EX) < 0 ? -errno : take_fd(fd);
}

/* The file must survive a power failure, because the unit starts before netd. */
static int write_drop_in(const char *unit)
{
	char dir[PATH_MAX], path[PATH_MAX + sizeof(UNIT_BLOCK_FILE)];
	_close_ int fd = -1;
	struct stat st;

	snprintf(dir, sizeof(dir), UNIT_DIR "%s.d", unit);
	snprintf(path, sizeof(path), "%s/" UNIT_BLOCK_FILE, dir);
	if (stat(path, &st) == 0 && st.st_size == sizeof(drop_in) - 1)
		return 0;
	if (mark_reload_due() < 0)
		return -errno;
	mkdir(dir, 0755);
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
	if (fd < 0)
		return -errno;
	if (write(fd, drop_in, sizeof(drop_in) - 1) != sizeof(drop_in) - 1)
		return -ENOSPC;
	return fsync(fd) < 0 ? -errno : 0;
}

static bool is_listed(const char *dir, char *const *units)
{
	size_t len = strlen(dir) - strlen(UNIT_DIR ".d");

	for (; *units; units++)
		if (strlen(*units) == len && !strncmp(dir + strlen(UNIT_DIR), *units, len))
			return true;
	return false;
}

static void remove_drop_ins_except(char *const *units)
{
	_cleanup_(globfree) glob_t found = {0};

	glob(UNIT_BLOCK_FILES, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *path = found.gl_pathv[i];
		_free_ char *dir = strndup(path, (size_t)(strrchr(path, '/') - path));

		if (!dir || is_listed(dir, units) || mark_reload_due() < 0)
			continue;
		unlink(path);
		rmdir(dir);
	}
}

static int reload(void)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = NULL;
	int r = manager_open(&bus);

	return r < 0 ? r
		     : sd_bus_call_method(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "Reload", NULL, NULL,
					  NULL);
}

static int update_drop_ins(char *const *units, bool only)
{
	_close_ int lock = lock_drop_ins();
	int err = 0, r;

	if (lock < 0)
		return lock;
	if (only)
		remove_drop_ins_except(units);
	for (; *units; units++)
		err = write_drop_in(*units) ?: err;
	if (access(RELOAD_DUE, F_OK) < 0)
		return err;
	r = reload();
	if (r < 0)
		return r;
	unlink(RELOAD_DUE);
	return err;
}

static int stop(const char *unit)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = NULL;
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *call = NULL;
	_cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
	int r = manager_open(&bus);

	if (r >= 0)
		r = sd_bus_message_new_method_call(bus, &call, MANAGER, MANAGER_PATH, MANAGER_IFACE,
						   "StopUnit");
	if (r >= 0)
		r = sd_bus_message_append(call, "ss", unit, "replace");
	if (r >= 0)
		r = manager_run_job(bus, call, &error);
	/* systemd reports the end of the job before it removes the runtime directories, but replies only afterwards. */
	if (r >= 0)
		r = sd_bus_call_method(bus, MANAGER, MANAGER_PATH, "org.freedesktop.DBus.Peer", "Ping", NULL,
				       NULL, NULL);
	return r >= 0 || sd_bus_error_has_name(&error, MANAGER ".NoSuchUnit") ? 0 : r;
}

static int block(char *const *units, bool only)
{
	int err;

	if (sd_booted() <= 0)
		return 0;
	err = update_drop_ins(units, only);
	for (; *units; units++)
		err = stop(*units) ?: err;
	return err;
}

int unit_block(const char *unit)
{
	return block((char *[]){(char *)unit, NULL}, false);
}

int unit_block_only(char *const *units)
{
	return block(units, true);
}
