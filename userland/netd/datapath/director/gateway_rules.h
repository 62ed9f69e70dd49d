/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Pure functions that select the probes for one gateway and evaluate those that came back. A lost probe
 * counts against the gateway only if its control arrived, so a gateway that is down or filters the test is
 * never blamed. Routed probes take the path of the clients' packets. Echo requests decide only if the gateway
 * routes nothing back to the segment, because a layer 3 switch does not forward its own packets in hardware.
 */
#ifndef SSI_GATEWAY_RULES_H
#define SSI_GATEWAY_RULES_H

/* Initially all zero. Sets of probes consist of the values of enum gateway_probe_kind. */
struct gateway_record {
	unsigned int arrived;  /* the probes that came back in the last trial */
	unsigned int failures; /* failed trials since the last pass */
};

/* Returns the probes of the next trial. */
unsigned int gateway_probes_due(const struct gateway_record *r);
/* Records a trial. Returns true if the gateway is in doubt, so that the next trial must follow at once. */
bool gateway_record_trial(struct gateway_record *r, unsigned int arrived);

#endif
