/* SPDX-License-Identifier: GPL-2.0 */
/* The `stats` command, which shows packet counters by verdict and by port. Runs on the event loop thread. */
#ifndef SSI_STATS_H
#define SSI_STATS_H

#include <jansson.h>

struct netd;

int stats_start(struct netd *n); /* call after datapath_start() */

/* Return this node's counters in the command's format, as new references. */
json_t *stats_reasons(struct netd *n);
json_t *stats_ports(struct netd *n);

#endif
