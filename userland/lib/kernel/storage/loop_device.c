// SPDX-License-Identifier: GPL-2.0
#include "loop_device.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <sys/ioctl.h>

#include "userland/lib/util/cleanup.h"

#define TRIES 64 /* another process may take the free device first */

int loop_device_open(int file, int mode, char device[LOOP_DEVICE_SIZE])
{
	const struct loop_config config = {
		.fd = (__u32)file,
		.info.lo_flags = LO_FLAGS_AUTOCLEAR | (mode == O_RDONLY ? LO_FLAGS_READ_ONLY : 0) |
				 (fcntl(file, F_GETFL) & O_DIRECT ? LO_FLAGS_DIRECT_IO : 0)};
	_close_ int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
	int err = -errno;

	for (int i = 0; control >= 0 && i < TRIES; i++) {
		_close_ int loop = -1;

		snprintf(device, LOOP_DEVICE_SIZE, "/dev/loop%d", ioctl(control, LOOP_CTL_GET_FREE));
		loop = open(device, mode | O_CLOEXEC);
		if (loop >= 0 && ioctl(loop, LOOP_CONFIGURE, &config) == 0)
			return take_fd(loop);
		err = -errno;
	}
	return err;
}
