/* SPDX-License-Identifier: GPL-2.0 */
/* The state of this node and its cluster, for `netctl status`. Runs on the event loop thread. */
#ifndef SSI_CTL_STATUS_H
#define SSI_CTL_STATUS_H

#include <jansson.h>

struct netd;

/* Build the status object. Returns a new reference. */
json_t *ctl_status_object(struct netd *n);

#endif
