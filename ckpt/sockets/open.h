/* SPDX-License-Identifier: GPL-2.0 */
/* The fd list that ckpt_open_sockets_read() returns. */
#ifndef SSI_CKPT_OPEN_H
#define SSI_CKPT_OPEN_H

#include "ckpt/proc/fds.h"
#include "ckpt/sockets/sockets.h"

struct ckpt_open {
	struct ckpt_fd *fd;
	size_t n;
};

void open_each(const struct ckpt_open *all, void (*fn)(void *arg, const struct ckpt_fd *f), void *arg);

#endif
