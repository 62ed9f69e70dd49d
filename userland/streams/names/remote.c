// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/remote.h"

#include <fcntl.h>
#include <poll.h>

#include "ckpt/sockets/unix/file_servers.h"

static const json_t *mount_points(void)
{
	static struct pollfd change = {.fd = -1, .events = POLLPRI};
	static json_t *points;

	if (change.fd >= 0 && poll(&change, 1, 0) == 0)
		return points;
	if (change.fd < 0)
		change.fd = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
	json_decref(points);
	return points = file_servers_list();
}

bool remote_mounts_exist(void)
{
	return json_object_size(mount_points());
}

bool path_is_remote(const char *path)
{
	return file_servers_have(mount_points(), path);
}
