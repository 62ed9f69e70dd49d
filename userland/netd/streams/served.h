/* SPDX-License-Identifier: GPL-2.0 */
/* Answers the peer request "localhost" (message_list.h): this node's mode, and its server for a local name. */
#ifndef SSI_NETD_SERVED_H
#define SSI_NETD_SERVED_H

#include <jansson.h>
#include <stdint.h>

struct netd;

#define SERVED_REQUEST "localhost"
#define SERVED_MS      5000

int localhost_query_handler_register(struct netd *n);
/* Does the node that gave this answer relay connections? */
bool localhost_reply_has_relay_enabled(json_t *answer);

#endif
