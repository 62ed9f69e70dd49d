// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/remote.h"

#include <fcntl.h>
#include <poll.h>

#include "ckpt/sockets/unix/file_servers.h"
#include "userland/streams/loop.h"

constexpr int64_t TABLE_MS = 10;

static const json_t *mount_points(void)
{
	static struct pollfd change = {.fd = -1, .events = POLLPRI};
	static json_t *points;

	if (change.fd >= 0 && poll(&change, 1, 0) == 0)
		return points;
	if (change.fd < 0)
		change.fd = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
	json_decref(points);
	return points = file_servers_list(0);
}

bool remote_mounts_exist(void)
{
	return json_object_size(mount_points());
}

bool path_is_remote(const char *path)
{
	return file_servers_have(mount_points(), 0, path);
}

/* An open mount table would keep the namespace and its volumes in use, so it is read again after a short time. */
static const json_t *mount_points_of(int pid)
{
	static json_t *by_pid;
	static int64_t until_ms;
	char key[sizeof("-2147483648")];

	if (loop_now() >= until_ms) {
		json_decref(by_pid);
		by_pid = json_object();
		until_ms = loop_now() + TABLE_MS;
	}
	snprintf(key, sizeof(key), "%d", pid);
	if (!json_object_get(by_pid, key))
		json_object_set_new(by_pid, key, file_servers_list(pid));
	return json_object_get(by_pid, key);
}

bool path_is_remote_for(int pid, const char *path)
{
	return path_is_remote(path) || file_servers_have(mount_points_of(pid), pid, path);
}
