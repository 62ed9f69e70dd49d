/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated table `nodes`: the cluster members, keyed by node number (uint32_t). It is changed only by
 * the idempotent membership operations, whose rules (nodes.c) are part of the deterministic state machine.
 *
 * A node's number is tied to its name and survives failure, return and even leaving, because the data path
 * tables contain these numbers. `incarnation` identifies one run of the node: its boot, plus a counter that
 * is raised when the node is declared dead while still running.
 */
#ifndef SSI_NODES_H
#define SSI_NODES_H

#include <stdint.h>

#include "kddm.h"

#define NODES_TYPE_ID	1
#define NODES_NAME_SIZE 64 /* including the NUL */
#define NODES_MAX	1023

enum node_state : uint8_t { NODE_JOINING = 1, NODE_UP, NODE_DEAD, NODE_LEFT };

#define NODE_WITNESS 0x01 /* only votes: no data path, no applications */
#define NODE_SERVES  0x02 /* its data path is ready, so it can be the default responder for ports */
#define NODE_AWAY    0x04 /* its netd was stopped on purpose and holds an extended lease */
/* Only in KDDM_OP_NODE_DEAD, whose `lease_ms` then has the cluster's generation; see suspended_table.h. */
#define NODE_SUSPENDS 0x08

struct node_info {
	uint32_t number;
	enum node_state state;
	uint8_t flags;	/* NODE_* */
	uint8_t mac[6]; /* not set by any release */
	uint64_t raft_id;
	uint64_t incarnation;
	uint64_t joined_ms;  /* Unix time */
	uint64_t changed_ms; /* Unix time of the last state change */
	uint32_t lease_ms;   /* longest lease that may be granted; 0: the cluster's lease time */
	uint32_t ipv4;	     /* network byte order; 0 if none */
	uint8_t ipv6[16];
	char name[NODES_NAME_SIZE];
	char address[NODES_NAME_SIZE]; /* transport address, see transport.h */
};
static_assert(sizeof(struct node_info) == 200);

extern const struct kddm_set_descriptor nodes_type;

/* Return NULL if there is no such node. The pointer is valid until control returns to the event loop. */
const struct node_info *nodes_find_by_number(struct kddm_set *nodes, uint32_t number);
const struct node_info *nodes_find_by_name(struct kddm_set *nodes, const char *name);
const struct node_info *nodes_find_by_raft_id(struct kddm_set *nodes, uint64_t raft_id);
const char *node_state_to_string(enum node_state state);
/* Returns true if the node is part of the data path: it is up and not a witness. */
bool node_is_in_datapath(const struct node_info *info);
/* A valid name has at most 63 characters: a letter or digit, followed by letters, digits, '-', '.' or '_'. */
int node_name_is_valid(const char *name);

#endif
