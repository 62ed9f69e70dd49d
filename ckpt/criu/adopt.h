/* SPDX-License-Identifier: GPL-2.0 */
/* Interface between ckpt/criu/adopt.c and ckpt/preload/adopt.c, which runs inside CRIU. */
#ifndef SSI_CKPT_ADOPT_H
#define SSI_CKPT_ADOPT_H

#include <sys/types.h>

#define ADOPT_ENV "SSI_ADOPTS" /* environment variable with the path of ADOPT_LINK */
/* Symlink in the image directory. It holds the root process's PID if that process is a child subreaper. */
#define ADOPT_LINK "adopts"

/*
 * Before a restore, creates ADOPT_LINK if `root`, the root process of the images, is a child subreaper.
 * CRIU then reparents its orphans to it. Returns 0 or -errno.
 */
int adopt_mark(const char *images, pid_t root);

#endif
