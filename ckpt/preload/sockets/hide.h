/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_HIDE_H
#define SSI_CKPT_PRELOAD_HIDE_H

#include <sys/types.h>

/* Returns the PID if `dir` is /proc/PID followed by `rest`, and 0 otherwise. */
pid_t proc_dir_fd_to_pid(int dir, const char *rest);

/*
 * If CRIU is opening the fdinfo of an epoll set, returns a file with the entries that CRIU migrates.
 * Otherwise returns -1.
 */
int open_filtered_epoll_fdinfo(int dir, const char *path);

#endif
