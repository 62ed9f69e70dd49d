// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/start/node_setup.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "ckpt/root/volume.h"
#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/remove_tree.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/app/run.h"
#include "userland/run/system/paths.h"
#include "userland/run/system/unit_block.h"

/* Applications can share a runtime directory, so their supervisors lock one byte of this file for each directory. */
#define USERS_FILE RUN_DIR "/runtime-directories.lock"

static int users = -1;

static int lock_directory(const char *path, size_t len, int command, short type)
{
	struct flock lock = {
		.l_type = type, .l_start = (off_t)(fnv1a_bytes(FNV1A_START, path, len) >> 2), .l_len = 1};
	int err;

	if (users < 0)
		users = open(USERS_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	do
		err = users < 0 || fcntl(users, command, &lock) < 0 ? -errno : 0;
	while (err == -EINTR);
	return err;
}

/* Sets *path and *mode to entry `i` of a directory option. Returns false after the last one. */
static bool get_directory(const char *option, size_t i, const char **path, int *mode)
{
	return json_unpack(json_array_get(json_object_get(run.opts.settings, option), i), "[s i]", path,
			   mode) == 0;
}

static int make_directories(const char *option)
{
	const char *path;
	int mode, err = 0;

	for (size_t i = 0; !err && get_directory(option, i, &path, &mode); i++)
		if ((err = safe_path_make_owned(path, (mode_t)mode, run.opts.uid, run.opts.gid)) < 0)
			run_say("error: --%s %s: %s; create it on this node", option, path, strerror(-err));
	return err;
}

/* rm gets the parent as an fd, because a user may be able to replace a part of the path. */
static void remove_directory(const char *path)
{
	const char *name;
	char safe[NAME_MAX + 64];
	_close_ int above = safe_path_above(path, &name, false);

	if (above < 0 || faccessat(above, name, F_OK, AT_SYMLINK_NOFOLLOW) < 0 ||
	    unlinkat(above, name, AT_REMOVEDIR) == 0)
		return;
	snprintf(safe, sizeof(safe), "/proc/%d/fd/%d/%s", getpid(), above, name);
	remove_tree(safe);
}

/* A parent may be another application's runtime directory. */
static void lock_with_parents(const char *path, short type)
{
	for (size_t len = 1; path[len - 1]; len++)
		if (!path[len] || path[len] == '/')
			lock_directory(path, len, F_OFD_SETLKW, type);
}

static void lock_runtime_directories(short type)
{
	const char *path;
	int mode;

	for (size_t i = 0; get_directory("runtime-directory", i, &path, &mode); i++)
		lock_with_parents(path, type);
}

void node_release_directories(void)
{
	lock_runtime_directories(F_UNLCK);
}

/*
 * The release comes first, so that one of two applications that exit together gets the exclusive lock. An application that
 * has migrated away still uses the directory of its sockets.
 */
static void remove_runtime_directories(void)
{
	const char *path;
	int mode;

	node_release_directories();
	for (size_t i = 0; get_directory("runtime-directory", i, &path, &mode); i++)
		if (lock_directory(path, strlen(path), F_OFD_SETLK, F_WRLCK) != -EAGAIN &&
		    !streams_holds_below(path))
			remove_directory(path);
	node_release_directories();
}

/* The node's programs keep seeing the files that the volume hides from the service. */
static void mark_hidden_files(const char *unit)
{
	const char *place = run.opts.service && !run.opts.image ? volume_option_place(&run.opts) : nullptr;
	_close_ int dir = place ? safe_path_open(place, false) : -1;

	if (dir < 0 || is_empty_directory_at(dir, "."))
		return;
	if (unit)
		unit_note_mount_point(unit, place);
	data_absent_mark(place);
}

/* The unit is stopped first, because systemd then removes its runtime directories. */
int node_setup(void)
{
	const char *unit = field_string(run.opts.settings, "replaces");
	const int err = unit ? unit_block(unit) : 0;

	if (err < 0) {
		run_say("error: cannot stop and block %s: %s; see: systemctl status %s", unit, strerror(-err),
			unit);
		return err;
	}
	if (run.state ==
	    RUN_STARTING) /* a node that the application has left, or that has crashed, may have files there */
		remove_runtime_directories();
	lock_runtime_directories(F_RDLCK);
	mark_hidden_files(unit);
	return make_directories("directory") ?: make_directories("runtime-directory");
}

void node_mark_packaged_data(void)
{
	for (int i = 0; i < run.opts.n_data; i++)
		data_absent_unmark(run.opts.data[i]);
	if (field_true(run.opts.settings, SETTING_UNIT))
		data_place_mark_packaged(run.opts.data);
}

void node_remove_pid_file(void)
{
	const char *path = field_string(run.opts.settings, "pid-file"), *name;
	_close_ int dir = path ? safe_path_above(path, &name, false) : -1;

	if (dir >= 0)
		unlinkat(dir, name, 0);
}

void node_clean_up(void)
{
	for (int i = 0; i < run.opts.n_data; i++)
		data_absent_unmark(run.opts.data[i]);
	if (field_true(run.opts.settings, SETTING_UNIT))
		node_remove_pid_file();
	remove_runtime_directories();
}
