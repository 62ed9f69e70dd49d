/* SPDX-License-Identifier: GPL-2.0 */
/* Tells which paths are on a network or FUSE file system, without asking its server. The root file system does not count. */
#ifndef SSI_CKPT_FILE_SERVERS_H
#define SSI_CKPT_FILE_SERVERS_H

#include <jansson.h>

/* Returns the set of the mount points. */
json_t *file_servers_list(void);
/* Does the absolute path lead to or through one of them? */
bool file_servers_have(const json_t *points, const char *path);

#endif
