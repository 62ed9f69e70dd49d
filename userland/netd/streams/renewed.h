/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Revokes the connections of ssi-streams when a node leaves or a cluster key expires. Those connections
 * outlive netd and would otherwise stay open. ssi-streams is told to reconnect through netd, which rejects
 * peers that are no longer authorized.
 */
#ifndef SSI_NETD_RENEWED_H
#define SSI_NETD_RENEWED_H

struct netd;

void relay_revocation_start_periodic_check(struct netd *n);
/* Call after starting a new ssi-streams, so that the current state is sent again. */
void relay_revocation_mark_unsent(void);
/* Call before ssi-streams gets a connection. It takes the first state that it hears for that of its connections. */
void relay_revocation_send_if_changed(struct netd *n);

#endif
