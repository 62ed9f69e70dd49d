/* SPDX-License-Identifier: GPL-2.0 */
/* The `explain-local` command, which reports where a connection to localhost is routed and why. */
#ifndef SSI_NETD_HOME_EXPLAIN_H
#define SSI_NETD_HOME_EXPLAIN_H

struct netd;

void home_explain_start(struct netd *n);

#endif
