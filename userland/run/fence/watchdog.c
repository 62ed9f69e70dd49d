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
	unsigned int limit_s;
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
	device.limit_s = 0;
}

/* Some devices, such as iTCO, reset the machine only when their timer expires for the second time. */
static int timeouts_until_reset(void)
{
	struct watchdog_info info = {0};

	ioctl(device.fd, WDIOC_GETSUPPORT, &info);
	return strncmp((char *)info.identity, "Software Watchdog", sizeof(info.identity)) ? 2 : 1;
}

static int set_timeout(unsigned int limit_s)
{
	const int wanted = (int)limit_s / timeouts_until_reset();
	int actual = wanted;

	if (!wanted)
		return -ERANGE;
	if (ioctl(device.fd, WDIOC_SETTIMEOUT, &actual) < 0)
		return errno == EINVAL ? -ERANGE : -errno;
	if (actual <= 0 || actual > wanted)
		return -ERANGE;
	device.limit_s = limit_s;
	return 0;
}

int watchdog_configure(const char *path, unsigned int limit_s)
{
	int err;

	if (strcmp(path, device.path) || !limit_s)
		disarm();
	snprintf(device.path, sizeof(device.path), "%s", path);
	if (!*path || (limit_s && limit_s == device.limit_s))
		return 0;
	if (!limit_s)
		return -ERANGE;
	if (device.fd < 0 && (device.fd = open(path, O_WRONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY)) < 0)
		return -errno;
	err = set_timeout(limit_s);
	if (err < 0)
		disarm();
	return err;
}

unsigned int watchdog_reset_s(void)
{
	return device.limit_s;
}

void watchdog_ping(void)
{
	if (device.fd >= 0)
		ioctl(device.fd, WDIOC_KEEPALIVE, 0);
}
