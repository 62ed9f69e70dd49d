/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Watches an ssi-streams process that an earlier netd started, and restarts it if it is killed, just like a
 * child of this netd.
 */
#ifndef SSI_NETD_ADOPTED_H
#define SSI_NETD_ADOPTED_H

struct netd;

/* Call at netd startup. Return 0 or -errno. */
int adopted_start(struct netd *n);

#endif
