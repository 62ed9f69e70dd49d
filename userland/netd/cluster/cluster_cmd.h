/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The commands that concern the whole cluster. They run on the event loop thread. Call these functions when n->ctl,
 * n->kddm, n->member and n->peers are set, and before member_rejoin_cluster_at_startup(). They return 0 or -errno.
 */
#ifndef SSI_NETD_CLUSTER_CMD_H
#define SSI_NETD_CLUSTER_CMD_H

#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"

struct netd;

int membership_commands_register(struct netd *n);
int cluster_setting_commands_register(struct netd *n);
int cluster_status_commands_register(struct netd *n);
int cluster_key_commands_register(struct netd *n);

/*
 * Calls `fn` when the removal of a node has reached the state `awaited` or a later one, or after some seconds. It is not
 * called once netd has stopped its subsystems.
 */
void cluster_await_revocation(struct netd *n, enum member_revocation awaited, void (*fn)(void *arg),
			      void *arg);
/* The same for a request, which fails if the key is still about to change. */
void cluster_run_with_new_key(struct netd *n, struct ctl_request *r, json_t *args,
			      void (*run)(void *netd, struct ctl_request *r, json_t *args));

#endif
