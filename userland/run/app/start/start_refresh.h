/* SPDX-License-Identifier: GPL-2.0 */
/* systemd reads EnvironmentFile= before each command, so a command of --pre can set variables for the later ones. */
#ifndef SSI_RUN_START_REFRESH_H
#define SSI_RUN_START_REFRESH_H

#include "userland/run/app/options/opts.h"

/* Brings the start record up to date, and returns 0 or -errno. NULL unless this supervisor starts a unit with such files. */
extern int (*start_refresh)(struct run_opts *o);

/* Answers INIT_WANTS_RECORD. Returns 0 or -errno. */
int start_refresh_answer(int their_fd);

#endif
