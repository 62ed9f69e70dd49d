/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Removes the files and directories that exist on this node only for the sake of an application's sockets:
 * the mount points of proxy sockets, and the parent directories that a restore has created for a server.
 */
#ifndef SSI_STREAMS_MOUNT_POINTS_H
#define SSI_STREAMS_MOUNT_POINTS_H

#include "userland/lib/proto/relay/streams.h"

/* A socket or proxy socket with this name is gone. Remove its mount point and directories, if unused. */
void mount_points_vacate(const struct streams_name *name);
/* Remove the mount points in /run that no application covers any more. */
void mount_points_sweep(void);

#endif
