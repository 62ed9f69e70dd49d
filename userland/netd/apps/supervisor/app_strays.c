// SPDX-License-Identifier: GPL-2.0
/* The kernel reports no change of a process's cgroup, but fanotify reports the write that makes it. */
#include "app_strays.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/fanotify.h>

#include "app_cgroup.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/cgroup_strays.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/paths.h"

#define SETTLE_MS 100  /* limits the rate of searches */
#define BLIND_MS  5000 /* between searches without fanotify */

static struct {
	uv_loop_t *loop;
	uv_poll_t poll;
	int fd;
	struct later *due;
} strays = {.fd = -1};

static void search(void *arg)
{
	unsigned int count = app_cgroup_any_is_populated() ? cgroup_return_strays(cgroup_root(), NETD_CGROUP)
							   : 0;

	if (count)
		log_notice("moved %u processes back into the cgroups of their applications", count);
	strays.due = strays.fd < 0 ? deferred_call_schedule(strays.loop, BLIND_MS, search, nullptr) : nullptr;
}

/* An event without a file means that events were lost. */
static bool may_have_left(int fd)
{
	char path[PATH_MAX] = "";

	return fd < 0 || readlink(fd_path(fd).text, path, sizeof(path) - 1) < 0 ||
	       (strstr(path, "/cgroup.procs") && !strstr(path, "/" NETD_CGROUP "/"));
}

static void on_writes(uv_poll_t *poll, int status, int events)
{
	struct fanotify_event_metadata all[64];
	ssize_t len = read(strays.fd, all, sizeof(all));

	for (struct fanotify_event_metadata *e = all; FAN_EVENT_OK(e, len); e = FAN_EVENT_NEXT(e, len)) {
		_close_ int fd = e->fd;

		if (!strays.due && may_have_left(fd))
			strays.due = deferred_call_schedule(strays.loop, SETTLE_MS, search, nullptr);
	}
}

void app_cgroup_start_returning_escaped_pids(uv_loop_t *loop)
{
	_close_ int fd = fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY | O_CLOEXEC);

	strays.loop = loop;
	strays.due = deferred_call_schedule(loop, 0, search, nullptr);
	if (fanotify_mark(fd, FAN_MARK_ADD | FAN_MARK_FILESYSTEM, FAN_MODIFY, AT_FDCWD, cgroup_root() ?: "") <
		    0 ||
	    uv_poll_init(loop, &strays.poll, fd) < 0)
		return;
	strays.fd = take_fd(fd);
	uv_poll_start(&strays.poll, UV_READABLE, on_writes);
	uv_unref((uv_handle_t *)&strays.poll);
}

void app_cgroup_stop_returning_escaped_pids(void)
{
	deferred_call_cancel(&strays.due);
	if (strays.fd >= 0)
		uv_close((uv_handle_t *)&strays.poll, nullptr);
	close_fd(&strays.fd);
}
