/* SPDX-License-Identifier: GPL-2.0 */
/* Concludes from the verdicts of all nodes what becomes of a client's packet. Event loop thread only. */
#ifndef SSI_EXPLAIN_OUTCOME_H
#define SSI_EXPLAIN_OUTCOME_H

#include <jansson.h>

struct dip_flow;
struct dip_tables;
struct flow_arg;
struct netd;
struct sockdiag;

/* A socket in TIME_WAIT does not count, because the next packet of its client opens a new connection. */
bool explain_has_connection(struct sockdiag *diag, const struct flow_arg *q);
/* On the node that accepts a packet: adds "socket", "expected" and "responder" to its reply, for explain_outcome(). */
void explain_outcome_look_up(struct netd *n, const struct flow_arg *q, const struct dip_tables *t,
			     const struct dip_flow *f, json_t *reply);
/*
 * Returns {"outcome", "effect"}. `replies` has those of all nodes, and `node` names the decisive one or is "". Removes the
 * fields above, and corrects the verdict of a node that drops the packet or its own refusal after the steering decision.
 */
json_t *explain_outcome(struct netd *n, const struct flow_arg *q, json_t *replies, const char *node);

#endif
