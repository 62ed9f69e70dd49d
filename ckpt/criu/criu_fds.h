/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Leads from CRIU's images to the processes and open files that they describe. The caller is in the
 * application's PID namespace. The functions stop at the first error and return 0 or -errno.
 */
#ifndef SSI_CKPT_CRIU_FDS_H
#define SSI_CKPT_CRIU_FDS_H

#include <sys/types.h>

#include "ckpt/criu/criu_rpc.h"
#include "ckpt/proc/fds.h"

int criu_images_for_each_process(int dir, int (*fn)(void *arg, pid_t pid), void *arg);
/* Returns true if a process, a zombie, a group or a session has this number, or if the image is unreadable. */
bool criu_images_use_pid(int dir, pid_t pid);

/* Calls `fn` for each entry of a process's fdinfo image. This function works in any PID namespace. */
int criu_images_for_each_fd(int dir, pid_t pid,
			    int (*fn)(void *arg, pid_t pid, struct protobuf_reader descriptor), void *arg);

/*
 * Calls `fn` once for each wanted entry of files.img that a process has open, with that process's descriptor
 * (only `pid` and `fd` are set) and a temporary duplicate of it.
 */
int criu_images_for_each_open_file(int dir, bool (*wanted)(void *arg, struct protobuf_reader entry),
				   int (*fn)(void *arg, struct protobuf_reader entry,
					     const struct ckpt_process_fd *f, int fd),
				   void *arg);

#endif
