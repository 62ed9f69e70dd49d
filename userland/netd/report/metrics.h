/* SPDX-License-Identifier: GPL-2.0 */
/*
 * This node's metrics in the Prometheus text format, served over HTTP at the address in netd.conf (`metrics
 * = ADDR:PORT`). The endpoint is disabled if no address is set. It exposes the same data as `netctl
 * status`, `nodes` and `stats`. Runs on the event loop thread.
 */
#ifndef SSI_METRICS_H
#define SSI_METRICS_H

#include <stddef.h>

struct netd;

/*
 * Start the endpoint and set n->metrics. A failure to listen is logged and does not prevent netd from
 * starting.
 */
int metrics_start(struct netd *n);
void metrics_stop(struct netd *n);

/* Returns the metrics as a malloc()ed string. */
char *metrics_text(struct netd *n, size_t *len);

#endif
