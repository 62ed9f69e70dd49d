/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Flow exceptions: connections that stay on their node regardless of who owns their port (replicated table
 * `flows`). Event loop thread only.
 */
#ifndef SSI_DATAPATH_FLOWS_H
#define SSI_DATAPATH_FLOWS_H

#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/tables/records/objects.h"

struct datapath;

/* Builds the key of a TCP connection on a VIP. Returns false for any other socket. */
bool datapath_flow_key_from_socket(struct datapath *dp, const struct sockdiag_sock *s,
				   struct tcp_flow_exception_key *k);
/*
 * Adds an exception that keeps the connection on this node to a batch. `held` means that a process has it
 * open. Returns 1 if added, 0 if it exists or the table is full, or -errno.
 */
int datapath_add_flow_exception_to_batch(struct datapath *dp, struct kddm_batch *b,
					 const struct tcp_flow_exception_key *k, const char *app, bool held);
/* Returns true if `n` more exceptions fit into the table. */
bool datapath_flow_exceptions_have_space(const struct datapath *dp, size_t n);
/* Returns true if the port has exceptions on any node. */
bool datapath_port_has_flow_exceptions(const struct datapath *dp, const struct port_claim_key *k);

#endif
