/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The connections that a server has not accepted follow it only after the migration. By then, the clients on the target node
 * connect to it directly, and Linux cannot put a connection ahead of others. Such a migration is therefore refused.
 */
#ifndef SSI_STREAMS_BACKLOG_H
#define SSI_STREAMS_BACKLOG_H

#include <stdint.h>

struct streams_name;

/* A call from `node` has entered the backlog of the socket `name`. */
void backlog_note_call(const struct streams_name *name, const char *node);
/* May the backlog of the listening socket with this inode and name contain a call from `node`? */
bool backlog_may_have_call(uint32_t inode, const struct streams_name *name, const char *node);

#endif
