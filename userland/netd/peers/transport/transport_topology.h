/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Events from the TIPC topology server. It reports which netd instances are reachable, and reports
 * immediately when one disappears because its process exited or its links exceeded the tolerance. This is
 * only a hint: node failures are declared by lease expiry. Single-threaded.
 */
#ifndef SSI_TRANSPORT_TOPOLOGY_H
#define SSI_TRANSPORT_TOPOLOGY_H

#include <stdint.h>
#include <uv.h>

struct topology;

/* `instance` is the service instance, as in transport_tipc_format_address(). */
typedef void topology_fn(void *arg, uint32_t instance, bool there);
/* Returns 0, or a negative errno if TIPC is unavailable. */
int tipc_topology_subscribe(uv_loop_t *loop, topology_fn *fn, void *arg, struct topology **out);
void tipc_topology_unsubscribe(struct topology *t); /* accepts NULL; freed later by the loop */

#endif
