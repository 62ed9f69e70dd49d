/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The JSON file of STREAMS_PART and STREAMS_MEET, which lists an application's loopback connections:
 *   [{"own": "127.0.0.1:40000", "other": "[::1]:5432", "node": node of the other end}, ...]
 *
 * A connection that the application has not accepted has "pending": "handshake" or "queued". Its "record"
 * (lib/proto/formats/queued_text.h) has the state from which pending.c recreates it.
 *
 * An entry {"listener": PORT} is a TCP listener.
 *
 * An entry with "own" but without "other" is a UDP socket. Its "home" is the application's home node, whose
 * localhost the socket belongs to. Its "node" is the source node of the migration.
 *
 * An entry with "peer" instead of "own" is another program's UDP socket, which the application may still have
 * to answer. It has the same "home", and its "node" is the socket's location. "same_home" is true if the socket
 * is known to use that home's localhost.
 */
#ifndef SSI_STREAMS_SPLIT_LIST_H
#define SSI_STREAMS_SPLIT_LIST_H

#include <jansson.h>

#include "userland/lib/bpf/network/loopback.h"

#define SPLIT_LIST_MAX 4096 /* entries */

/* Return a new reference, or NULL with *err set to -E2BIG, -EINVAL or -EIO. */
json_t *split_list_read(int file, int *err);
/* Return 0 or -errno. */
[[nodiscard]] int split_list_write(int file, json_t *list);
/* Parse only the "own" address of an entry. Return 0 or -EINVAL. */
int split_list_end(json_t *entry, struct loopback_end *out);
/* The same for the "peer" address. */
int split_list_peer(json_t *entry, struct loopback_end *out);
/* Parse an entry as the direction from "own" to "other". Return 0 or -EINVAL. */
int split_list_pair(json_t *entry, struct loopback_pair *out);
/* Return a new entry for the direction from "own" to "other". */
json_t *split_list_entry(const struct loopback_pair *p);
/* Return the address as a new JSON string. */
json_t *split_list_address(const struct loopback_end *e);

#endif
