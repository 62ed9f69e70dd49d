/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets a new server take over the path of a socket that is still open on another node. The new server's node notices that
 * another list has the path, and adds a claim to the member "takeovers" of the application's list: {PATH: [rank, socket, user,
 * group]}. The rank exceeds that of all known claims to the path, which orders them without a clock. `socket` is the inode that
 * the home node has at the path, or 0. The user and group own the new file.
 *
 * The old server's node then replaces its file, so that only the new server lists the path, and the claim ends. A new server on
 * the home node needs no claim, because it removes the file of a held socket (edits.h).
 */
#ifndef SSI_STREAMS_TAKEOVERS_H
#define SSI_STREAMS_TAKEOVERS_H

#include <jansson.h>
#include <sys/types.h>

#include "userland/streams/names/visitors.h"

#define TAKEOVERS "takeovers"

/* The application has reported `list`, which is about to replace its previous one. Add its claims. */
void takeovers_claim(const struct visitor *v, json_t *list);
/* End the claims that have no rival, and replace the files of the applications on this node that have lost a path. */
void takeovers_apply(void);
/* Replace the file of the application's socket. `claim` is NULL if a program of the home node has already replaced its copy. */
void takeover_yield(struct visitor *v, const char *path, const json_t *claim);
/* Return the inode of the socket that the home node has at the path for another server, or 0. */
uint32_t takeover_rival_at_home(const struct visitor *v, const char *path);
/* On the home node: return the inode of the file that the claim entitles an application to replace, or 0. */
ino_t takeover_file_at_home(const char *path, const json_t *claim);

#endif
