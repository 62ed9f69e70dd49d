/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Delays opening a newly claimed port. Until the port's default responder has applied the claim, it would
 * reset connections accepted here, so this node queues the port's packets. Event loop thread only.
 */
#ifndef SSI_DATAPATH_OPENING_H
#define SSI_DATAPATH_OPENING_H

#include "userland/netd/tables/records/objects.h"

struct datapath;

/* Called before a claim for `app` is submitted. */
void datapath_port_delay_open_on_claim_submit(struct datapath *dp, const struct port_claim_key *k,
					      const char *app);
/* Called when the claim was committed or has failed. */
void datapath_port_end_open_delay_unless_waiting(struct datapath *dp, const struct port_claim_key *k);
/* Returns true if the claim is not committed yet or the default responder may not have applied it. */
bool datapath_port_open_is_pending(const struct datapath *dp, const struct port_claim_key *k);
/* Returns the node that refuses connections to the port while it is unclaimed, or 0 if that is this node. */
uint32_t datapath_port_remote_responder(struct datapath *dp, const struct port_claim_key *k);

#endif
