/* SPDX-License-Identifier: GPL-2.0 */
/*
 * COMPAT(0.6): its relay for UNIX sockets and pipes has no protocol in common with this one. A migration between the releases
 * is therefore refused if it would split such a connection, or separate an application from a socket path.
 */
#ifndef SSI_MIGRATION_OTHER_RELEASE_H
#define SSI_MIGRATION_OTHER_RELEASE_H

#include "userland/netd/apps/operations/steps.h"

struct peer_call;

#define OTHER_RELEASE_REMEDY "choose a node of the same release, or upgrade the nodes of release 0.6 first"

int other_release_start(struct netd *n);

/* On the source, between its own check and that of the target. */
extern const struct operation_step source_other_release;

/* On the target: adds its refusals to the reply to a dry run of move-prepare, and sends it. This steals both objects. */
void other_release_reply(struct netd *n, uint32_t source, json_t *request, json_t *reply,
			 struct peer_call *call);
/* Finds the connections that were opened after that check, which would be restored as closed. */
bool other_release_has_sent_connections(struct netd *n, uint32_t source, const char *images);

#endif
