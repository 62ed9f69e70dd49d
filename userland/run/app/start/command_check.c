// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/start/command_check.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/start_record.h"

#define DEFAULT_PATH "/bin:/usr/bin" /* that of execvp() */

/* Returns 0, ENOENT or EACCES. The volume is not mounted yet, and root may have less access to a share than the user. */
static int check_file(int cwd, const char *path)
{
	struct stat st;

	if (volume_option_covers(&run.opts, *path == '/' ? path : run.opts.cwd))
		return 0;
	if (fstatat(cwd, path, &st, 0) < 0)
		return errno == ENOENT || errno == ENOTDIR ? ENOENT : 0;
	return S_ISREG(st.st_mode) && st.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH) ? 0 : EACCES;
}

static int search_path(int cwd, const char *program)
{
	_free_ char *dirs = must(strdup(start_record_getenv("PATH") ?: DEFAULT_PATH));
	char path[PATH_MAX];
	int result = ENOENT;

	for (char *rest = dirs, *dir; result && (dir = strsep(&rest, ":"));) {
		int err;

		snprintf(path, sizeof(path), "%s/%s", *dir ? dir : ".", program);
		err = check_file(cwd, path);
		result = err == ENOENT ? result : err;
	}
	return result;
}

/* The program may get another root or other mounts, or an earlier command may create it. */
static bool has_node_view(const struct run_opts *o)
{
	return !o->image && !json_object_get(o->settings, "pre") && !field_true(o->settings, SETTING_UNIT) &&
	       !field_true(o->settings, SETTING_SANDBOX);
}

int command_check(void)
{
	const struct run_opts *o = &run.opts;
	const bool enters = (o->again || o->image_options.workdir) && !volume_option_covers(o, o->cwd);
	_close_ int cwd = -1;
	int err;

	if (!has_node_view(o))
		return 0;
	cwd = open(enters ? o->cwd : ".", O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (cwd < 0 && errno != ENOENT)
		return 0;
	if (cwd < 0) {
		run_say("error: cannot start %s in %s: %s; create the directory on this node", o->name,
			o->cwd, strerror(ENOENT));
		return RUN_EXIT;
	}
	err = strchr(*o->cmd, '/') ? check_file(cwd, *o->cmd) : search_path(cwd, *o->cmd);
	if (!err)
		return 0;
	run_say("error: cannot run '%s': %s; check its name, PATH and permissions", *o->cmd, strerror(err));
	return err == ENOENT ? 127 : 126;
}
