/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the abstract names with which the jobs of peer_plan.h recreate connections. Only one socket can be bound to such a name,
 * but the accepted ends inherit it from their listener. The jobs use the name itself before CRIU binds it. If it is in use, as by
 * a listener that ssi-streams holds, they use an alias (userland/streams/names/aliases.h). Without aliases the name is lost, which
 * the check of a migration reports.
 */
#ifndef SSI_CKPT_PEER_ABSTRACT_H
#define SSI_CKPT_PEER_ABSTRACT_H

#include "ckpt/sockets/unix/peer_plan.h"

/* Each claim has a socket that is bound to its name, until peer_claims_release(). */
struct peer_claims {
	struct peer_claim *all;
	size_t n, size;
};

/* Each function replaces `name` with the one to use. An end that binds its name may do so only if `may_occupy`. */
void peer_claim_for_end(struct peer_claims *c, struct peer_name *name, int type, bool may_occupy);
/* Returns the socket on which `server` must listen, which is borrowed, or -1 if the name is lost. */
int peer_claim_for_listener(struct peer_claims *c, struct peer_name *name, int type,
			    const struct unix_peer_credentials *server);
void peer_claims_release(struct peer_claims *c);

#endif
