/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connections between an application and other programs on the source node, which a migration would split
 * across nodes. The supervisor lists them as refusals with an extra field "with" that names the peer. They
 * survive the migration, because ssi-streams relays them.
 */
#ifndef SSI_MIGRATION_SPLIT_CONNECTIONS_H
#define SSI_MIGRATION_SPLIT_CONNECTIONS_H

#include <jansson.h>

/*
 * Report the connections that are not relayed yet as preserved: add one note each, in the refusal format
 * {"reason","fd","path","pid","remedy"}.
 */
void move_note_conns_to_local_programs(json_t *split_conns, json_t *notes);

#endif
