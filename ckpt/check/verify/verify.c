// SPDX-License-Identifier: GPL-2.0
/* Compares CRIU's images with the kernel's state, on both the source and the target node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/check/verify/proctree.h"
#include "ckpt/sockets/conns.h"
#include "ckpt/job.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/check/verify/verify.h"
#include "userland/lib/util/cleanup.h"

int ckpt_verify_images_match_processes(enum ckpt_side side, const pid_t *pids, const struct ckpt_fd_list *all,
				       const char *images, enum ckpt_tcp tcp, char error[CKPT_ERROR_MAX])
{
	_cleanup_(proctree_snapshot_free) struct proctree_snapshot kernel = {0};
	_cleanup_(proctree_snapshot_free) struct proctree_snapshot written = {0};
	struct fds_pid_fd_set carried = {0};
	int err;

	if (tcp == CKPT_TCP_MODULE)
		ckpt_conns_plain(images, &carried);
	err = proctree_snapshot_from_kernel(&kernel, pids, all, tcp == CKPT_TCP_IMAGES)
		      ?: proctree_snapshot_from_images(&written, images, &carried, tcp == CKPT_TCP_IMAGES);
	free(carried.names);
	if (err) {
		snprintf(error, CKPT_ERROR_MAX, "cannot verify the images against the processes: %s",
			 strerror(-err));
		return err;
	}
	return side == CKPT_AFTER_DUMP ? proctree_snapshot_verify_nothing_lost(&kernel, &written, error)
				       : proctree_snapshot_verify_nothing_lost(&written, &kernel, error);
}
