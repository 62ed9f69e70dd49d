/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A UNIX socket reports the name that was given to bind(). That is not the path of its file after a rename, in a chroot, or if
 * it contains a symlink. CRIU gets the path, followed by its NUL and the socket's inode on the source. The kernel ignores
 * these bytes, and the preloaded bind() finds the name through them (ckpt/preload/sockets/paths.h).
 */
#ifndef SSI_CKPT_BOUND_NAMES_H
#define SSI_CKPT_BOUND_NAMES_H

#include <stdint.h>

#include "userland/lib/proto/relay/streams.h"

/* Reads the name of a socket from the records in the directory `images`. Returns false if it has none. */
bool unix_bound_name_read(int images, uint32_t inode, char name[STREAMS_NAME_MAX]);

#endif
