/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The commands that concern the whole cluster. They run on the event loop thread. Call these functions when n->ctl,
 * n->kddm, n->member and n->peers are set, and before member_rejoin_cluster_at_startup(). They return 0 or -errno.
 */
#ifndef SSI_NETD_CLUSTER_CMD_H
#define SSI_NETD_CLUSTER_CMD_H

struct netd;

int membership_commands_register(struct netd *n);
int cluster_setting_commands_register(struct netd *n);
int cluster_status_commands_register(struct netd *n);
int cluster_key_commands_register(struct netd *n);

#endif
