/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The steps of a migration that concern the setting `streams`: whether local connections can be relayed, and
 * which localhost names will lead to another server.
 */
#ifndef SSI_MIGRATION_LOCALHOST_RELAY_H
#define SSI_MIGRATION_LOCALHOST_RELAY_H

#include "userland/netd/apps/operations/steps.h"

struct move_source;

/* The localhost_reply of three nodes. Each is NULL if the node gave none. */
struct move_localhost_server_replies {
	json_t *target, *source, *home;
	json_t *open; /* as in struct open_servers */
};

/* Before the checks: query the three nodes. */
extern const struct operation_step source_localhost_target, source_localhost_source, source_localhost_home;
/* After the check of the source: find the servers on other nodes that the application is connected to. */
extern const struct operation_step source_localhost_open;
/* Before the freeze: wait until ssi-streams runs on both nodes. */
extern const struct operation_step source_streams_here, source_streams_there;

/* Can the application's connections to local programs be relayed from the target? */
bool move_localhost_can_relay_conns(const struct move_source *s);
/* Returns the target's datagram sockets in the format of node_names_set(), or NULL. The caller frees them. */
char *move_localhost_target_sockets(const struct move_source *s);
/* Add a note for the names that lead to another server after the migration. `notes` may be NULL. */
void move_localhost_note_names_changing_server(const struct move_source *s, json_t *notes);
void move_localhost_server_replies_free(struct move_localhost_server_replies *l);

#endif
