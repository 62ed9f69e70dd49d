/* SPDX-License-Identifier: GPL-2.0 */
/* Node-local services that receive datagrams on loopback, such as DNS, syslog and StatsD. */
#ifndef SSI_NETD_MOVE_SERVICE_H
#define SSI_NETD_MOVE_SERVICE_H

#include <jansson.h>
#include <stdbool.h>

/*
 * True if a local socket receives datagrams sent to "ADDRESS:PORT" or "[ADDRESS]:PORT". Also true if
 * `where` cannot be parsed.
 */
bool service_taken(const char *where);
/*
 * With ssi-streams, only the services listed in bpf/loopback/loopback_call.h are node-local. Remove all
 * others from the ckpt_files() list.
 */
void service_keep_own(json_t *files);

#endif
