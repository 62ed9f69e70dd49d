/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The commands that concern the whole cluster. They run on the event loop thread. Call these functions when n->ctl,
 * n->kddm, n->member and n->peers are set, and before member_boot(). They return 0 or -errno.
 */
#ifndef SSI_NETD_CLUSTER_CMD_H
#define SSI_NETD_CLUSTER_CMD_H

struct netd;

int membership_commands_start(struct netd *n);
int setting_commands_start(struct netd *n);
int overview_commands_start(struct netd *n);
int key_commands_start(struct netd *n);

#endif
