/* SPDX-License-Identifier: GPL-2.0 */
/* Gives the restored UNIX listeners the PIDs that they report to their clients. Both functions return 0 or -errno. */
#ifndef SSI_CKPT_PRELOAD_LISTENERS_H
#define SSI_CKPT_PRELOAD_LISTENERS_H

#include "ckpt/sockets/unix/peer_plan.h"

/* Replaces listen() in the process that restores the socket. */
int listener_start_as_creator(const struct peercred_restore_plan *plan,
			      const struct peercred_restore_job *job, int sock);
/* The tracer calls this when all processes are complete. */
int listeners_return_to_creators(int images, char error[CKPT_ERROR_MAX]);

#endif
