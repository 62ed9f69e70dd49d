/* SPDX-License-Identifier: GPL-2.0 */
/* Whose localhost an application uses, and whether its local TCP connections bypass the network stack. */
#ifndef SSI_APP_LOCALHOST_H
#define SSI_APP_LOCALHOST_H

#include <jansson.h>

#include "userland/lib/proto/relay/streams_mode.h"
#include "userland/netd/tables/records/objects.h"

struct netd;

/* Returns this node's mode: the one in netd.conf, or else the cluster's. */
enum streams_mode node_localhost_mode(const struct netd *n);
/* Computes app_record.modes from the "flags" in a supervisor's message. */
uint8_t app_localhost_modes_from_supervisor_hello(json_t *hello);
/* Adds the fields "home", "streams", "localhost" and "local_tcp" for `netctl apps`. */
void app_localhost_add_json_fields(const struct netd *n, const struct app_record *v, json_t *to);

#endif
