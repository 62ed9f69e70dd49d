// SPDX-License-Identifier: GPL-2.0
/*
 * Acts on the cgroups of applications without involving their supervisors.
 */
#include "app_cgroup.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "supervisors.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/log.h"
#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/values.h"
#include "userland/netd/system/loop/later.h"

#define RETRY_MS 50
#define TRIES	 200

struct drop {
	struct netd *netd;
	char name[APP_NAME_MAX];
	int tries;
};

void app_cgroup_path(const char *name, char out[PATH_MAX])
{
	snprintf(out, PATH_MAX, "%.3000s/" NETD_CGROUP "/%s", cgroup_root() ?: "", app_scope(name).name);
}

/* Returns -1 without the memory controller. */
static long long charged_anonymous(const char *dir)
{
	const long long resident = value_read("anon ", -1, "%s/memory.stat", dir);

	return resident < 0 ? -1 : resident + value_read("", 0, "%s/memory.swap.current", dir);
}

uint64_t app_cgroup_anonymous_bytes(const char *name)
{
	char dir[PATH_MAX], path[PATH_MAX + 16];
	_fclose_ FILE *procs = nullptr;
	long long bytes;
	int pid;

	app_cgroup_path(name, dir);
	bytes = charged_anonymous(dir);
	if (bytes >= 0)
		return (uint64_t)bytes;
	snprintf(path, sizeof(path), "%s/cgroup.procs", dir);
	procs = fopen(path, "re");
	for (bytes = 0; procs && fscanf(procs, "%d", &pid) == 1;)
		bytes += (procfs_status(pid, "RssAnon", 0, 0) + procfs_status(pid, "VmSwap", 0, 0)) << 10;
	return (uint64_t)bytes;
}

static void try_remove_cgroup(void *arg)
{
	struct drop *d = arg;
	const char *root = cgroup_root();
	char dir[PATH_MAX + 128];

	if (d->netd->apps && root &&
	    !supervisors_find_by_app_name(apps_get_supervisor_connections(d->netd->apps), d->name)) {
		snprintf(dir, sizeof(dir), "%s/" NETD_CGROUP "/%s/" SUPERVISOR_FROZEN_GROUP, root,
			 app_scope(d->name).name);
		rmdir(dir);
		app_cgroup_path(d->name, dir);
		if (rmdir(dir) < 0 && errno == EBUSY && ++d->tries < TRIES) {
			deferred_call_schedule(d->netd->loop, RETRY_MS, try_remove_cgroup, d);
			return;
		}
	}
	free(d);
}

/*
 * Freeze the cgroup until every process has SIGKILL pending. Otherwise, if CRIU died first, the processes
 * that it had stopped would briefly resume.
 */
static void kill_scope(const char *dir)
{
	int err;

	cgroup_write(dir, "cgroup.freeze", "1");
	err = cgroup_write(dir, "cgroup.kill", "1");
	if (err < 0)
		log_err("cannot kill the processes of %s: %s", dir, strerror(-err));
	else
		cgroup_write(dir, "cgroup.freeze", "0");
}

void app_cgroup_kill(const char *name)
{
	char dir[PATH_MAX];

	app_cgroup_path(name, dir);
	kill_scope(dir);
}

bool app_cgroup_contains_pid(const char *name, pid_t pid)
{
	_procfs_ struct procfs groups = procfs_open(pid, "cgroup");

	while (pid > 0 && procfs_next_line(&groups))
		if (!strncmp(groups.line, "0::", 3) && strstr(groups.line, app_scope(name).name))
			return true;
	return false;
}

bool app_cgroup_any_is_populated(void)
{
	char slice[PATH_MAX];

	snprintf(slice, sizeof(slice), "%.3000s/" NETD_CGROUP, cgroup_root() ?: "");
	return cgroup_shows(slice, "cgroup.events", "populated 1");
}

static void each_scope(void (*fn)(const char *dir))
{
	char pattern[PATH_MAX];
	glob_t scopes;

	snprintf(pattern, sizeof(pattern), "%.3000s/" NETD_CGROUP "/*.scope", cgroup_root() ?: "");
	if (glob(pattern, GLOB_NOSORT, nullptr, &scopes) != 0)
		return;
	for (size_t i = 0; i < scopes.gl_pathc; i++)
		fn(scopes.gl_pathv[i]);
	globfree(&scopes);
}

static void freeze_scope(const char *dir)
{
	cgroup_write(dir, "cgroup.freeze", "1");
}

void app_cgroup_freeze_all(void)
{
	each_scope(freeze_scope);
}

void app_cgroup_thaw(const char *name)
{
	char dir[PATH_MAX];

	app_cgroup_path(name, dir);
	cgroup_write(dir, "cgroup.freeze", "0");
}

bool app_cgroup_is_frozen(const char *name)
{
	char dir[PATH_MAX];

	app_cgroup_path(name, dir);
	return cgroup_shows(dir, "cgroup.freeze", "1");
}

static void kill_if_frozen(const char *dir)
{
	if (cgroup_shows(dir, "cgroup.freeze", "1"))
		kill_scope(dir);
}

void app_cgroup_kill_all_frozen(void)
{
	each_scope(kill_if_frozen);
}

/*
 * systemd removes empty scopes itself. Without it, the processes may still be exiting, so removal is retried
 * for a while. The cgroup is kept if a new supervisor appears.
 */
void app_cgroup_remove_when_empty(struct netd *n, const char *name)
{
	struct drop *d = sd_booted() > 0 ? nullptr : must(calloc(1, sizeof(*d)));

	if (!d)
		return;
	d->netd = n;
	snprintf(d->name, sizeof(d->name), "%s", name);
	deferred_call_schedule(n->loop, 0, try_remove_cgroup, d);
}
