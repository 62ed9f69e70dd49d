/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Binds a UNIX socket without creating a file at the bound path. getsockname() reports the name that was given to bind(), so
 * another directory serves as the root directory for that call. The caller must therefore have no other threads. This code
 * also runs inside CRIU.
 */
#ifndef SSI_CKPT_BIND_ASIDE_H
#define SSI_CKPT_BIND_ASIDE_H

#include "userland/lib/proto/relay/streams.h"

/* Returns 0 or -errno. */
int unix_bind_name(int sock, const struct streams_name *name);
/* Returns the root of a new file system that is mounted nowhere, or -1. */
int unix_bind_mount_tmpfs(void);
/*
 * Gives a socket a name for getsockname(), but no file at that path. An abstract name must be free. Call this as root, in a child
 * process that has its own umask. Returns 0 or -errno.
 */
int unix_bind_name_only(int sock, const struct streams_name *name);
/*
 * Binds a socket to the path `bound`, which may be relative, within a temporary directory in `above`. The file is `inner` there,
 * and is removed unless `finish` renames or links it. `finish` may be NULL. Both return 0 or -errno.
 */
typedef int unix_bound_fn(void *arg, int temporary, const char *inner);
int unix_bind_aside(int above, int sock, const char *bound, unix_bound_fn *finish, void *arg);

#endif
