/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Periodically checks idle split connections: whether both ends still exist, and whether each node knows
 * where the other end is.
 */
#ifndef SSI_STREAMS_UPKEEP_H
#define SSI_STREAMS_UPKEEP_H

#include <stdint.h>

#include "userland/streams/loopback/tcp/split.h"

/* Scan part of the connection table. The main loop calls this; it returns the time of the next call. */
int64_t upkeep_turn(int64_t now_ms);
/*
 * Probe the remote end on behalf of the local one. The remote node learns the local end's location, and the
 * local end is reset if the remote one is gone.
 */
void upkeep_probe(const struct split_conn *c);
/* Return true if the remote end has sent a packet since a recent call. Otherwise, probe that end. */
bool upkeep_confirm(struct split_conn *c);
/* Probe the connections to a node that may have rebooted. */
void upkeep_probe_node(const char *node);
/* Reset the connections to a node that has failed or left the cluster. */
void upkeep_node_ended(const char *node);

#endif
