/* SPDX-License-Identifier: GPL-2.0 */
/* Tells which paths the event loop must not look up, because their file system depends on a server that may hang. */
#ifndef SSI_STREAMS_REMOTE_H
#define SSI_STREAMS_REMOTE_H

bool remote_mounts_exist(void);
/* Does the absolute path lead to or through such a file system? The root file system does not count. */
bool path_is_remote(const char *path);
/* The same for a path that is looked up in the root directory of a process, which can have other mounts and symlinks. */
bool path_is_remote_for(int pid, const char *path);

#endif
