/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Cluster management commands (init, join, leave, token, nodes, sets, status, version) and the "node"
 * events for `netctl watch`.
 */
#ifndef SSI_CTL_CLUSTER_H
#define SSI_CTL_CLUSTER_H

struct netd;

/*
 * Call after member_new(), when n->ctl, n->kddm, n->member and n->peers are set, and before member_boot().
 * Returns 0 or -errno.
 */
int ctl_cluster_start(struct netd *n);

/* Register the `key rotate` command. */
int ctl_key_start(struct netd *n);

#endif
