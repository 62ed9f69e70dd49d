/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The partners of an application are those with which it has local connections, directly or through other applications.
 * A client that connects for each request usually has none at a given moment. The applications on a server's node that
 * have its home are therefore its possible partners, if only local programs can reach one of its sockets.
 */
#ifndef SSI_PLACE_PARTNERS_H
#define SSI_PLACE_PARTNERS_H

#include <jansson.h>

struct netd;

static constexpr unsigned int PARTNERS_POLL_MS = 20; /* while the migration of a partner ends */

enum partner_tie { PARTNERS_CONNECTED, PARTNERS_POSSIBLE };

/* Returns the table for the other functions. `connections` is the result of connections_list(), and may be NULL. */
json_t *partners_from_connections(struct netd *n, json_t *connections);
/* Returns an object whose keys are `app` and then its partners, the connected ones first. */
json_t *partners_of(json_t *table, const char *app, enum partner_tie tie);
/* Returns an object whose keys are the nodes of the outside programs to which `app` is connected. It is borrowed, or NULL. */
json_t *partners_outside_nodes(json_t *table, const char *app);
/* Two ends of a connection should not migrate at the same time. */
bool partners_any_is_migrating(struct netd *n, json_t *table, const char *app);

#endif
