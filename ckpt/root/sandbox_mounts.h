/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Replays `app_sandbox` (lib/kernel/sandbox.h). Call these functions in the application's mount namespace. They do
 * nothing without a sandbox, and return 0, or -errno with a message in `error`.
 */
#ifndef SSI_CKPT_SANDBOX_MOUNTS_H
#define SSI_CKPT_SANDBOX_MOUNTS_H

#include "ckpt/error.h"

/* Creates the mounts. Call it when the data directories and /dev/shm are in place, and before CRIU opens files. */
int sandbox_bind_mounts(char error[CKPT_ERROR_MAX]);
/* Applies the attributes. A restore does this last, because CRIU creates files and maps programs. */
int sandbox_apply_mount_attrs(char error[CKPT_ERROR_MAX]);

/* Returns a new fd for the directory `dir`, through which `path` can be created although it is sealed, or -1. */
int sandbox_reopen_dir_writable(int dir, const char *path);
/* Returns a new path that reaches the same file even if it is in the covered run directory. */
char *sandbox_path_on_node(const char *path);
/* Opens the directory that the node has at `path`, even if the sandbox hides or seals it. Returns an fd or -1. */
int sandbox_open_host_dir(const char *path);

#endif
