/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets ssi-streams reuse an answer to `stream-port` for as long as netd would repeat it. The answer comes with the read end of
 * a pipe, which becomes ready as soon as a table that decides it changes, or netd exits. The tc program cannot test
 * a pipe, so netd also stores a new generation in a BPF map (bpf/loopback/loopback_syn.h).
 */
#ifndef SSI_NETD_ROUTE_LEASE_H
#define SSI_NETD_ROUTE_LEASE_H

struct netd;

/* Return 0 or -errno. */
int route_lease_start(struct netd *n);
/* Return the descriptor for an answer from the present tables, or -1. The caller does not own it. */
int route_lease_fd(void);
/* Take ownership of that map, which comes with a query. `fd` may be -1. */
void route_lease_set_map(int fd);
void route_lease_revoke(void);

#endif
