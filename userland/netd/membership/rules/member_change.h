/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Computes the next Raft configuration change from the current members, without side effects. The leader
 * calls member_next_change() after each change until no more are needed.
 */
#ifndef SSI_MEMBER_CHANGE_H
#define SSI_MEMBER_CHANGE_H

#include "userland/netd/tables/engine/nodes.h"

/* A spare is in the Raft configuration but does not receive log entries yet. */
enum member_role { MEMBER_SPARE, MEMBER_STANDBY, MEMBER_VOTER };

struct member_server {
	uint64_t raft_id;
	enum member_role role;
};

enum member_change_kind { MEMBER_NO_CHANGE, MEMBER_ADD, MEMBER_ASSIGN, MEMBER_REMOVE };

struct member_change {
	enum member_change_kind kind;
	uint64_t raft_id;
	enum member_role role;
	char address[NODES_NAME_SIZE]; /* for MEMBER_ADD only */
};

/* `self` is the leader's Raft ID. The leader never removes or demotes itself. */
struct member_change member_next_change(struct kddm_set *nodes, const struct member_server *servers,
					size_t n_servers, uint64_t self, unsigned int max_voters);

#endif
