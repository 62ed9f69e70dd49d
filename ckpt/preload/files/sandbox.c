// SPDX-License-Identifier: GPL-2.0
/* Returns CRIU to the application's mount namespace, where a unit's sandbox would not have let it start. */
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "ckpt/criu/criu.h"
#include "userland/lib/util/cleanup.h"

/* Only CRIU has this function; the shell of a start script loads the library too. */
int criu_get_image_dir(void) __attribute__((weak));

static void __attribute__((constructor)) return_to_sandbox(void)
{
	_close_ int namespace = -1;

	if (!criu_get_image_dir || !getenv(CRIU_RETURNS_ENV))
		return;
	namespace = open("/proc/1/ns/mnt", O_RDONLY | O_CLOEXEC);
	if (setns(namespace, CLONE_NEWNS) < 0) {
		perror("cannot join the application's mount namespace");
		_exit(1);
	}
}
