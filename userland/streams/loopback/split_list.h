/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The JSON file of STREAMS_PART and STREAMS_MEET, which lists an application's loopback connections:
 *   [{"own": "127.0.0.1:40000", "other": "[::1]:5432", "node": node of the other end}, ...]
 *
 * An entry without "other" is a UDP socket. Its "home" is the application's home node, whose localhost
 * the socket belongs to. Its "node" is the source node of the migration.
 */
#ifndef SSI_STREAMS_SPLIT_LIST_H
#define SSI_STREAMS_SPLIT_LIST_H

#include <jansson.h>

#include "userland/lib/loaders/loopback.h"

/* Return a new reference, or NULL with *err set to -E2BIG, -EINVAL or -EIO. */
json_t *split_list_read(int file, int *err);
/* Return 0 or -errno. */
int split_list_write(int file, json_t *list);
/* Parse only the "own" address of an entry. Return 0 or -EINVAL. */
int split_list_end(json_t *entry, struct loopback_end *out);
/* Parse an entry as the direction from "own" to "other". Return 0 or -EINVAL. */
int split_list_pair(json_t *entry, struct loopback_pair *out);

#endif
