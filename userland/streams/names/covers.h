/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets the applications of one home on this node share the file system of the directories that cover the node's in /run
 * (ckpt/external/home_names.h). Only their mount namespaces hold it, so it disappears with the last of them.
 */
#ifndef SSI_STREAMS_COVERS_H
#define SSI_STREAMS_COVERS_H

#include <sys/types.h>

/* Handle STREAMS_COVERS. The caller keeps ownership of `own`. Return 0 or -errno. */
int covers_join(const char *app, const char *home, bool is_alone, int own, int *mount);
/* Return a process that sees the covers in this file system, or 0. */
pid_t covers_viewer(dev_t device);
/* The application does not run here. The others need proxy sockets for the files that it has left. */
void covers_leave(const char *app);

#endif
