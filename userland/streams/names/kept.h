/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The files that this node keeps for an application that runs elsewhere: the symlinks to its sockets, and the files of the
 * sockets that it has closed. Each is removed when the application removes its own, or exits.
 */
#ifndef SSI_STREAMS_KEPT_H
#define SSI_STREAMS_KEPT_H

#include "userland/lib/proto/relay/streams.h"

/* Take charge of the file that is at `path` now. */
void kept_add(const char *app, const char *home, const char *path);
/* Is the file at `path` one of these? */
bool kept_has(const char *app, const char *path);
/* Handle STREAMS_KEEPS_LINK. */
bool kept_take_link(const char *app, const char *home, const struct streams_name *name);
/* Remove the files that are no longer listed or needed. */
void kept_update(void);
/* Apply the outcome of a migration. */
void kept_decide(const char *app, enum streams_op op);
/* The application has exited. NULL stands for all applications. */
void kept_ended(const char *app);

#endif
