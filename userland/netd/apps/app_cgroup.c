// SPDX-License-Identifier: GPL-2.0
/*
 * Cleans up the cgroup of an application whose supervisor was killed. This is needed only without systemd,
 * which removes empty scopes itself. The processes may still be exiting, so removal is retried for a while.
 * The cgroup is kept if a new supervisor appears.
 */
#include "app_cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "apps.h"
#include "supervisors.h"
#include "userland/lib/proto/app_scope.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/supervisor.h"
#include "userland/lib/util/log.h"
#include "userland/lib/kernel/cgroup_root.h"

#define RETRY_MS 50
#define TRIES	 200

struct drop {
	uv_timer_t timer;
	struct netd *netd;
	char name[APP_NAME_MAX];
	int tries;
};

void app_cgroup_path(const char *name, char out[PATH_MAX])
{
	snprintf(out, PATH_MAX, "%.3000s/" NETD_CGROUP "/%s", cgroup_root() ?: "", app_scope(name).name);
}

static void drop_free(uv_handle_t *h)
{
	free(h->data);
}

static void try_remove_cgroup(uv_timer_t *t)
{
	struct drop *d = t->data;
	const char *root = cgroup_root();
	char dir[PATH_MAX + 128];

	if (d->netd->apps && root && !supervisors_find(apps_supervisors(d->netd->apps), d->name)) {
		snprintf(dir, sizeof(dir), "%s/" NETD_CGROUP "/%s/" SUPERVISOR_FROZEN_GROUP, root,
			 app_scope(d->name).name);
		rmdir(dir);
		app_cgroup_path(d->name, dir);
		if (rmdir(dir) < 0 && errno == EBUSY && ++d->tries < TRIES)
			return;
	}
	uv_close((uv_handle_t *)t, drop_free);
}

static int write_cgroup_file(const char *name, const char *file, const char *text)
{
	const char *root = cgroup_root();
	char path[PATH_MAX + 128];
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "%s/" NETD_CGROUP "/%s/%s", root ?: "", app_scope(name).name, file);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	return fd < 0 || write(fd, text, 1) != 1 ? -errno : 0;
}

/*
 * Freeze the cgroup until every process has SIGKILL pending. Otherwise, if CRIU died first, the processes
 * that it had stopped would briefly resume.
 */
void app_cgroup_kill(const char *name)
{
	int err;

	write_cgroup_file(name, "cgroup.freeze", "1");
	err = write_cgroup_file(name, "cgroup.kill", "1");
	write_cgroup_file(name, "cgroup.freeze", "0");
	if (err < 0)
		log_err("cannot kill application %s: %s", name, strerror(-err));
}

void app_cgroup_drop(struct netd *n, const char *name)
{
	struct drop *d = sd_booted() > 0 ? NULL : calloc(1, sizeof(*d));

	if (!d)
		return;
	d->netd = n;
	snprintf(d->name, sizeof(d->name), "%s", name);
	uv_timer_init(n->loop, &d->timer);
	d->timer.data = d;
	uv_timer_start(&d->timer, try_remove_cgroup, 0, RETRY_MS);
	uv_unref((uv_handle_t *)&d->timer);
}
