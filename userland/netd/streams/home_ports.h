/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the localhost ports that are bound on each node, so that ssi-streams can refuse them on the other nodes of a home.
 * The port claims would miss the programs that are not applications. A port is a key of bpf/loopback/loopback_bind.h.
 */
#ifndef SSI_NETD_HOME_PORTS_H
#define SSI_NETD_HOME_PORTS_H

#include <jansson.h>

struct netd;

/* Returns {APP: [port]} for this node. The application "" stands for all other programs. */
json_t *home_ports_scan(void);
/* Returns the ports of this home in the lists of the other nodes (socket_lists.h). */
json_t *home_ports_elsewhere(struct netd *n, const char *home);

#endif
