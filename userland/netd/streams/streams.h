/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Sets up the relay connections (carriers) for local connections whose ends are on two nodes. ssi-streams
 * transfers the data; see README.md.
 */
#ifndef SSI_NETD_STREAMS_H
#define SSI_NETD_STREAMS_H

struct netd;

int streams_start(struct netd *n);
/* Start ssi-streams on this node unless it is already running, for example before a migration. */
void streams_wake(struct netd *n);
/* Send this node's state to a running ssi-streams. Return an fd on which it replies, or -errno. */
int streams_notify(struct netd *n);
/* Notify ssi-streams that this node has left its cluster. */
void streams_leave(void);
bool streams_is_running(void);

#endif
