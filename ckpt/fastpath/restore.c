// SPDX-License-Identifier: GPL-2.0
/*
 * The restore worker's steps of the fast path. The processes create their own sockets; see preload/install.c.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "ckpt/fastpath/fastpath.h"
#include "ckpt/fastpath/image.h"
#include "ckpt/fastpath/repair.h"

/* A worker runs one restore. The image stays mapped, so that the activation cannot fail to read it. */
static struct fastpath_image image;
static int progress = -1; /* FASTPATH_CONNECTED or FASTPATH_CLOSED */
static bool connects;

int fastpath_restore_begin(const char *dir, bool connected, char error[CKPT_ERROR_MAX])
{
	int err = fastpath_image_open(&image, dir);
	char path[PATH_MAX];

	if (err == -ENOENT)
		return 0;
	if (!err && !fastpath_image_valid(&image))
		err = -EBADMSG;
	connects = connected;
	snprintf(path, sizeof(path), "%s/%s", dir, connected ? FASTPATH_CONNECTED : FASTPATH_CLOSED);
	if (!err && (progress = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0)
		err = -errno;
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot load the image of the TCP connections: %s",
			 strerror(-err));
	return err;
}

int fastpath_restore_check(char error[CKPT_ERROR_MAX])
{
	off_t processes = 0;
	struct stat st;

	for (size_t i = 0; i < fastpath_count(&image, FASTPATH_FD); i++)
		processes += !i || image.fd[i].pid != image.fd[i - 1].pid;
	if (!processes || (fstat(progress, &st) == 0 && st.st_size == processes))
		return 0;
	snprintf(error, CKPT_ERROR_MAX,
		 "this version of CRIU did not let netssi restore the TCP connections; see `netctl check`");
	return -ENOTSUP;
}

void fastpath_activate(void)
{
	LENDER(l);

	for (size_t i = 0; connects && i < fastpath_count(&image, FASTPATH_CONNECTION); i++) {
		const struct fastpath_connection *c = &image.connection[i];
		_close_ int fd = lender_get(&l, image.fd[c->first].pid, image.fd[c->first].fd);

		if (fd >= 0) /* otherwise the process has been killed */
			repair_end(fd, &c->state);
	}
}
