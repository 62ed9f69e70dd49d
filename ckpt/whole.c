// SPDX-License-Identifier: GPL-2.0
/* Compares CRIU's images with the kernel's state, on both the source and the target node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/census.h"
#include "ckpt/conns.h"
#include "ckpt/job.h"
#include "ckpt/sockets.h"
#include "ckpt/whole.h"
#include "userland/lib/cleanup.h"

int ckpt_whole(enum ckpt_side side, const pid_t *pids, const struct ckpt_open *all, const char *images,
	       enum ckpt_tcp tcp, char error[CKPT_ERROR_MAX])
{
	_cleanup_(census_free) struct census kernel = {0};
	_cleanup_(census_free) struct census written = {0};
	struct fds_set carried = {0};
	int err;

	if (tcp == CKPT_TCP_APART)
		ckpt_conns_plain(images, &carried);
	err = census_of_kernel(&kernel, pids, all, tcp == CKPT_TCP_IMAGES)
		      ?: census_of_images(&written, images, &carried, tcp == CKPT_TCP_IMAGES);
	free(carried.names);
	if (err) {
		snprintf(error, CKPT_ERROR_MAX, "cannot verify the images against the processes: %s",
			 strerror(-err));
		return err;
	}
	return side == CKPT_LEAVES ? census_compare(&kernel, &written, error)
				   : census_compare(&written, &kernel, error);
}
