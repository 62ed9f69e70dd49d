/* SPDX-License-Identifier: GPL-2.0 */
/* Node-local services that receive datagrams on loopback, such as DNS, syslog and StatsD. */
#ifndef SSI_MIGRATION_LOOPBACK_SERVICES_H
#define SSI_MIGRATION_LOOPBACK_SERVICES_H

#include <jansson.h>

struct netd;
struct prepare_request;

/*
 * True if a local socket receives datagrams sent to "ADDRESS:PORT" or "[ADDRESS]:PORT". Also true if
 * `where` cannot be parsed.
 */
bool loopback_udp_port_is_taken(const char *where);
/*
 * Remove the services that the application can still reach on its home node from the ckpt_list_target_requirements() list in a
 * "move-prepare" request. In the mode follow, these are all but those in bpf/loopback/loopback_call.h. In the
 * mode auto, a service is known to be the home node's only if that node is the source, or if the service is an
 * application with the same home.
 */
void loopback_omit_relayed_from_requirements(struct netd *n, const struct prepare_request *request);

#endif
