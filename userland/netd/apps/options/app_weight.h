/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_APP_WEIGHT_H
#define SSI_APP_WEIGHT_H

struct netd;

/* Register the `weight` command, which sets a backend's share of the clients of a load-balanced port. */
void app_weight_start(struct netd *n);
/* Send the current weight to the local supervisor of `name`, if there is one, for its next restart. */
void app_weight_settle(struct netd *n, const char *name);

#endif
