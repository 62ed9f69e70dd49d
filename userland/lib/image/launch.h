/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts a program in an image's root, by way of ssi-init.
 *
 * The image could name /proc/self/exe as the program or its interpreter, and would then hold a file of the
 * node (CVE-2019-5736). The process that enters the root is therefore always ssi-init, which is static,
 * executed from a read-only mount. The function is inline because ssi-init links no library.
 */
#ifndef SSI_IMAGE_LAUNCH_H
#define SSI_IMAGE_LAUNCH_H

#include <fcntl.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

#define IMAGE_WORKDIR_ENV "SSI_IMAGE_WORKDIR" /* the working directory within the root */
#define IMAGE_LAUNCHER	  "ssi-launch"	      /* as argv[0], makes ssi-init enter the root and become CMD */

/* `init` is the path of ssi-init, and `argv` has its usual arguments. Returns only after printing an error. */
static inline void image_launch(const char *init, char **argv)
{
	struct mount_attr attr = {.attr_set = MOUNT_ATTR_RDONLY};
	int fd = open_tree(AT_FDCWD, init, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);

	argv[0] = (char *)IMAGE_LAUNCHER;
	if (fd >= 0 && mount_setattr(fd, "", AT_EMPTY_PATH, &attr, sizeof(attr)) == 0)
		execveat(fd, "", argv, environ, AT_EMPTY_PATH);
	perror("ssi-run: error: cannot execute ssi-init from a read-only mount");
}

#endif
