/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The files that a container runtime provides, such as /etc/hosts. They are ordinary files in the writable
 * layer, so the program can change them, and its changes migrate.
 */
#ifndef SSI_CKPT_ROOT_PROVIDED_H
#define SSI_CKPT_ROOT_PROVIDED_H

/* A program without an image gets its /etc/hostname and /etc/hosts as mounts from this directory. */
#define HOST_NAME_FILES "/run/netssi" HOST_NAME_DIR
#define HOST_NAME_DIR	"/host-names"

/*
 * `root` is the overlay, before anything is mounted in it. Unless the layer `is_new`, only the files that
 * describe the node are written, and only if the program has not changed them. Returns 0 or -errno.
 */
int rootfs_write_runtime_etc_files(int root, bool is_new);
/* A restored socket has its path below IMAGE_ROOT as its address. This makes that address valid in the image too. */
void rootfs_link_node_path(int root);

#endif
