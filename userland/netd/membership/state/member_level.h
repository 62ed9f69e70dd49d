/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells what the nodes can do. Each node's feature level is replicated, so the level of a node that is down is
 * known too.
 *
 * An older node rejects the writes to a table that it does not know. Such a table (kddm_set_descriptor.level) may
 * therefore be written only if member_all_have_feature_level(), and older nodes are refused while it has objects.
 */
#ifndef SSI_MEMBER_LEVEL_H
#define SSI_MEMBER_LEVEL_H

#include "userland/netd/membership/member.h"
#include "userland/netd/tables/engine/feature_level.h"

struct ctl_request;

unsigned int member_node_feature_level(struct member *m, uint32_t node);

static inline bool member_node_has_feature_level(struct member *m, uint32_t node, enum feature_level level)
{
	return member_node_feature_level(m, node) >= level;
}

/* Covers every node that has not left. */
bool member_all_have_feature_level(struct member *m, enum feature_level level);
/*
 * Returns true if all nodes have the level. Otherwise fails the request with the nodes to upgrade. `feature`
 * completes the sentence "all nodes must be upgraded before the cluster can use ...".
 */
bool member_require_feature_level(struct member *m, struct ctl_request *r, enum feature_level level,
				  const char *feature);

/*
 * Refuses the nodes below `level` for another reason than a table, until the next call. `cause` is a clause such as
 * "service web has the option --shadow". Every node must derive the same level from the tables.
 */
void member_need_feature_level(struct member *m, unsigned int level, const char *cause);

#endif
