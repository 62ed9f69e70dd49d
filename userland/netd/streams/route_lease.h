/*
 * Lets ssi-streams reuse an answer to `stream-port` for as long as netd would repeat it. The answer comes with the read end of
 * a pipe, which becomes ready as soon as a table that decides it changes, or netd exits.
 */
#ifndef SSI_NETD_ROUTE_LEASE_H
#define SSI_NETD_ROUTE_LEASE_H

struct netd;

/* Return 0 or -errno. */
int route_lease_start(struct netd *n);
/* Return the descriptor for an answer from the present tables, or -1. The caller does not own it. */
int route_lease_fd(void);
void route_lease_revoke(void);

#endif
