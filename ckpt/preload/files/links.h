/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_PRELOAD_LINKS_H
#define SSI_PRELOAD_LINKS_H

/* Returns the flags for an openat() call, with which CRIU may be opening the file of an inotify watch. */
int inotify_watched_symlink_open_flags(int dir, const char *path, int flags);

#endif
