/* SPDX-License-Identifier: GPL-2.0 */
/* The `explain` command, which shows how a packet would be steered and why. Runs on the event loop thread. */
#ifndef SSI_EXPLAIN_H
#define SSI_EXPLAIN_H

struct netd;

int explain_start(struct netd *n); /* call after datapath_start() */

#endif
