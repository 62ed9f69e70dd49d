/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Selects the network for the streams of a migration. If both nodes have a `bulk_address` in netd.conf, the source
 * connects to the target's, by SMC-R if both ask for it. When a connection fails, the source takes the next path for
 * the rest of the migration.
 */
#ifndef SSI_MIGRATION_BULK_NETWORK_H
#define SSI_MIGRATION_BULK_NETWORK_H

#include "userland/netd/apps/operations/steps.h"
#include "userland/lib/proto/relay/pace.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/peers/transport/transport.h"

enum bulk_path { BULK_CLUSTER, BULK_TCP, BULK_SMC }; /* in reverse order of preference */

struct move_bulk_network_path {
	enum bulk_path path;
	char address[TRANSPORT_ADDRESS_MAX]; /* the target's bulk address */
	struct pace *pace;		     /* counts and limits all streams */
	const char *transport;		     /* used by the last stream; NULL before the first */
	char why[256];			     /* why the configured path was not used, or "" */
};

struct move_source;

/* Check the configuration and register the call. Returns 0 or -errno. */
int move_bulk_network_init(struct netd *n);
/* Ask the target for its bulk address. */
extern const struct operation_step source_bulk;
/* Like peer_stream_open(). `b` must stay valid until `done` is called. */
void move_bulk_open_stream(struct netd *n, struct move_bulk_network_path *b, uint32_t node, const char *name,
			   json_t *hello, peer_stream_fn *done, void *arg);
/* Add the transport and the network to the result of a migration, and a note about a fallback. */
void move_bulk_add_path_to_result(const struct move_bulk_network_path *b, json_t *result);

#endif
