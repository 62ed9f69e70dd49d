/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Mounts the root that `image_root` describes (lib/image/root.h). Call these functions in the application's
 * mount namespace, so that all mounts and loop devices disappear with it. They do nothing for an application
 * without an image, and return 0, or -errno with a message in `error`.
 */
#ifndef SSI_CKPT_ROOT_MOUNT_H
#define SSI_CKPT_ROOT_MOUNT_H

#include <sys/types.h>

#include "ckpt/error.h"

#define ROOT_PARTS "/run/netssi/image"	 /* a tmpfs with the parts of the root */
#define ROOT_LOWER ROOT_PARTS "/lower"	 /* the mounted EROFS file */
#define ROOT_READY ROOT_PARTS "/mounted" /* a directory that exists once the root is complete */

/* The supervisor's sockets for sd_notify() and libnetssi. Entrypoints often change all of /run. */
#define ROOT_NOTIFY "/dev/notify"
#define ROOT_NOTICE "/dev/netssi"

/* The contents of an image's EROFS file. */
#define ROOT_FILES  "rootfs"
#define ROOT_CONFIG "config.json" /* the OCI image configuration */

/* Mounts the parts that do not depend on migrated directories. A restore does this before the freeze. */
int rootfs_mount_data_independent_parts(char error[CKPT_ERROR_MAX]);
/* Mounts the application's volume, and assembles the root once the data directories are in place. */
int rootfs_mount_volume_and_assemble_root(char error[CKPT_ERROR_MAX]);
/*
 * Completes the root of a program that is PID 1 of a nested PID namespace. `program` is its PID in the outer
 * one, or 0 for the caller. With `nofollow`, the symlinks in /proc stay disabled until
 * ckpt_set_mounts_nosymfollow(false).
 */
int rootfs_mount_proc(pid_t program, bool nofollow, char error[CKPT_ERROR_MAX]);

/* Returns an fd for a read-only mount of an EROFS file that is attached nowhere, or -errno. */
int rootfs_mount_image_detached(const char *file);

#endif
