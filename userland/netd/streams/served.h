/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The peer request "localhost" {home?}, which describes a node's localhost. The answer is {"mode", "names"?}.
 * "names" is present if the request names a home. Its keys are the names that the node serves, such as
 * "localhost:5432", "localhost:8125/udp" and "/run/x.sock". On nodes other than that home, the names of
 * applications with that home are omitted, because they belong to the home's localhost. "datagrams"
 * accompanies "names" and lists the UNIX datagram sockets; an abstract name starts with '@'.
 *
 * A migration adds "target" to the request. The names of applications with that home are omitted too, because
 * the target reaches the same servers through ssi-streams.
 */
#ifndef SSI_NETD_SERVED_H
#define SSI_NETD_SERVED_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct netd;

#define SERVED_REQUEST "localhost"
#define SERVED_MS      5000
#define SERVED_PORT    "localhost:%u%s" /* the second argument is "" or "/udp" */

int localhost_query_handler_register(struct netd *n);
/* Does the node that gave this answer relay connections? */
bool localhost_reply_has_relay_enabled(json_t *answer);

#endif
