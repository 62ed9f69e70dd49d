/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps this node's files in line with the declared services: their packaged units are blocked, and the logs of
 * deleted services are removed. Each node does that itself, so one that was down or has joined later catches up.
 */
#ifndef SSI_NODE_FILES_H
#define SSI_NODE_FILES_H

#include <jansson.h>

struct ctl_request;
struct netd;

/* Also registers the command `unit-describe`. */
int service_unit_and_log_reconciler_start(struct netd *n);
void service_unit_and_log_reconciler_stop(void);
/* Returns true while a unit is blocked on this node, or the files are about to change. */
bool services_have_proxies(void);
/* Replies with the row of a service, once the proxies of its unit have its state on all nodes. Steals `row`. */
void service_reply_after_proxies(struct ctl_request *r, json_t *row);

#endif
