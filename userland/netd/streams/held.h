/* SPDX-License-Identifier: GPL-2.0 */
/*
 * `netctl streams` lists the connections between migrated applications and programs on the nodes that they
 * left. On each node, ssi-streams lists the connections that it relays (userland/streams/listing.h).
 * held.c serves that list to peers, and held_cmd.c merges the lists of all nodes.
 */
#ifndef SSI_NETD_HELD_H
#define SSI_NETD_HELD_H

#include <jansson.h>
#include <stdint.h>

struct netd;

#define HELD_CLOSES \
	"closes" /* the state of a TCP connection in which a closed socket still has data to deliver */

int relay_query_handlers_register(struct netd *n); /* call after datapath_start() */
void relay_list_command_register(struct netd *n);

/* `done` owns the list, which is that of `netctl streams`. It gets NULL if the list is not available. */
typedef void held_list_fn(void *arg, json_t *list);
/* Lists the connections that `node` knows, or those of all nodes if it is 0. */
void relay_list_connections(struct netd *n, uint32_t node, held_list_fn *done, void *arg);

/*
 * Annotate the entries from ssi-streams. Each gets a "key" that is the same on every node, and its
 * endpoints are put in the same order. Each local endpoint gets "program" and, if it belongs to an
 * application, "app", with "stayed": true if ssi-streams did not know that application. Thread-safe; scans
 * the kernel's sockets and /proc. TCP connections that are finished on `node`, which is this node, are removed.
 */
void relay_annotate_endpoint_owners(json_t *entries, const char *node);

/* For pipes: set "pid" in each local endpoint to a process that has it open. */
void relay_annotate_pipe_pids(json_t *entries);

#endif
