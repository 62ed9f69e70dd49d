/* SPDX-License-Identifier: GPL-2.0 */
/*
 * An alias is the abstract name of a proxy socket that no mount can put in the server's place. That holds for an abstract
 * name, which all programs of a node share, and for a path whose directory is missing or is a data directory. BPF programs
 * replace the name in the calls of one application, or in those of the home node's own programs.
 */
#ifndef SSI_STREAMS_ALIASES_H
#define SSI_STREAMS_ALIASES_H

#include "userland/lib/proto/relay/streams.h"

/* Create the aliases that the view calls for, and remove the others. */
void aliases_update(void);
/* Must no file be created at this path? `server` is the application that has the socket, or "". */
bool alias_is_needed_for(const char *path, const char *server);
/* Bind a socket so that it appears to have an abstract name that another socket has. Return the alias, which is empty on failure. */
struct streams_name alias_bind(int sock, const struct streams_name *name);
/* Handle STREAMS_ALIAS, for a socket that the caller binds itself. */
bool alias_add(const char *digits, const struct streams_name *name);

#endif
