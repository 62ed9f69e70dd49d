// SPDX-License-Identifier: GPL-2.0
#include "userland/run/fence/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "userland/lib/util/log.h"

#define MAGIC_CLOSE "V" /* without it, the timer keeps running after close() */

static struct {
	int fd;
	char path[64];
	unsigned int timeout_s;
} device = {.fd = -1};

static void disarm(void)
{
	struct watchdog_info info;

	if (device.fd < 0)
		return;
	/* A mistyped path may name a disk, which must not be written to. */
	if (ioctl(device.fd, WDIOC_GETSUPPORT, &info) == 0 && write(device.fd, MAGIC_CLOSE, 1) < 0)
		log_warn("cannot disarm %s: %s; the machine may be reset", device.path, strerror(errno));
	close(device.fd);
	device.fd = -1;
	device.timeout_s = 0;
}

static int set_timeout(unsigned int timeout_s)
{
	int actual = (int)timeout_s;

	if (ioctl(device.fd, WDIOC_SETTIMEOUT, &actual) < 0)
		return errno == EINVAL ? -ERANGE : -errno;
	if (actual <= 0 || actual > (int)timeout_s)
		return -ERANGE;
	device.timeout_s = timeout_s;
	return 0;
}

int watchdog_configure(const char *path, unsigned int timeout_s)
{
	int err;

	if (strcmp(path, device.path) || !timeout_s)
		disarm();
	snprintf(device.path, sizeof(device.path), "%s", path);
	if (!*path || (timeout_s && timeout_s == device.timeout_s))
		return 0;
	if (!timeout_s)
		return -ERANGE;
	if (device.fd < 0 && (device.fd = open(path, O_WRONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY)) < 0)
		return -errno;
	err = set_timeout(timeout_s);
	if (err < 0)
		disarm();
	return err;
}

unsigned int watchdog_timeout_s(void)
{
	return device.timeout_s;
}

void watchdog_ping(void)
{
	if (device.fd >= 0)
		ioctl(device.fd, WDIOC_KEEPALIVE, 0);
}
