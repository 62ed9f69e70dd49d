/* SPDX-License-Identifier: GPL-2.0 */
/* Tells which paths are on a network or FUSE file system, without asking its server. The root file system does not count. */
#ifndef SSI_CKPT_FILE_SERVERS_H
#define SSI_CKPT_FILE_SERVERS_H

#include <jansson.h>

/* Returns the set of the mount points that process `pid` sees. 0 stands for the caller. */
json_t *file_servers_list(int pid);
/* Does the absolute path lead to or through one of them? */
bool file_servers_have(const json_t *points, int pid, const char *path);

#endif
