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

/* The lock keeps one process from relying on a drop-in that another has written but systemd has not loaded. */
static int lock_drop_ins(void)
{
	_close_ int fd = open(RUN_DIR "/units.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	return fd < 0 || flock(fd, LOCK_EX) < 0 ? -errno : take_fd(fd);
}

/* Returns 1 if the file is new. It must survive a power failure, because the unit starts before netd. */
static int write_drop_in(const char *unit)
{
	char dir[PATH_MAX], path[PATH_MAX + sizeof(UNIT_BLOCK_FILE)];
	_close_ int fd = -1;
	struct stat st;

	snprintf(dir, sizeof(dir), UNIT_DIR "%s.d", unit);
	snprintf(path, sizeof(path), "%s/" UNIT_BLOCK_FILE, dir);
	if (stat(path, &st) == 0 && st.st_size == sizeof(drop_in) - 1)
		return 0;
	mkdir(dir, 0755);
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
	if (fd < 0)
		return -errno;
	if (write(fd, drop_in, sizeof(drop_in) - 1) != sizeof(drop_in) - 1)
		return -ENOSPC;
	return fsync(fd) < 0 ? -errno : 1;
}

static bool is_listed(const char *dir, char *const *units)
{
	size_t len = strlen(dir) - strlen(UNIT_DIR ".d");

	for (; *units; units++)
		if (strlen(*units) == len && !strncmp(dir + strlen(UNIT_DIR), *units, len))
			return true;
	return false;
}

/* Returns true if a file was removed. */
static bool remove_drop_ins_except(char *const *units)
{
	_cleanup_(globfree) glob_t found = {0};
	bool removed = false;

	glob(UNIT_BLOCK_FILES, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *path = found.gl_pathv[i];
		_free_ char *dir = strndup(path, (size_t)(strrchr(path, '/') - path));

		if (!dir || is_listed(dir, units) || unlink(path) < 0)
			continue;
		rmdir(dir);
		removed = true;
	}
	return removed;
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
	bool changed = lock >= 0 && only && remove_drop_ins_except(units);
	int err = lock < 0 ? lock : 0;

	for (; lock >= 0 && *units; units++) {
		int r = write_drop_in(*units);

		changed |= r > 0;
		err = r < 0 ? r : err;
	}
	if (changed) {
		int r = reload();

		err = r < 0 ? r : err;
	}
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
