// SPDX-License-Identifier: GPL-2.0
/* Detects whether the root process of the images is a child subreaper. See preload/adopt.c. */
#include "ckpt/criu/adopt.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "userland/lib/util/cleanup.h"

enum core_field { CORE_TASK = 3 };
enum task_field { TASK_ADOPTS = 18 };

int adopt_mark(const char *images, pid_t root)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader core;
	char image[32], pid[16];
	int err;

	snprintf(image, sizeof(image), "core-%d.img", root);
	snprintf(pid, sizeof(pid), "%d", root);
	err = dir < 0 ? -errno : criu_image_load_single_entry(dir, image, CRIU_IMAGE_CORE, &data, &core);
	if (err || !protobuf_get_field(protobuf_get_field(core, CORE_TASK).bytes, TASK_ADOPTS).value)
		return err;
	return symlinkat(pid, dir, ADOPT_LINK) < 0 ? -errno : 0;
}
