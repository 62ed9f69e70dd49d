/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tracks which commits each follower knows of. A follower learns of a commit from the leader's next
 * message, and only for entries that it had stored when that message arrived. Followers that lag are
 * notified with an empty AppendEntries, which a leader may send at any time. They therefore need not wait
 * for a heartbeat, and the log does not grow. No I/O; servers are identified by Raft ID.
 */
#ifndef SSI_KDDM_TELL_H
#define SSI_KDDM_TELL_H

#include <stddef.h>
#include <stdint.h>

#include "userland/netd/tables/engine/nodes.h"

struct kddm_tell {
	uint64_t term;	/* term in which this node is the leader; 0 if it is not */
	uint64_t floor; /* entries above this index belong to this term */
	size_t n;
	struct kddm_told {
		uint64_t id;
		uint64_t stored; /* last index that the server acknowledged */
		uint64_t knows;	 /* last index that the server knows to be committed */
	} server[NODES_MAX + 1];
};

/*
 * Set the term in which this node is the leader (0 if it is not) and its last log index. Call before the
 * other functions; repeated calls are harmless.
 */
void kddm_tell_term(struct kddm_tell *t, uint64_t term, uint64_t last_index);
/* Record that an AppendEntries with entries prev + 1 to prev + n was sent. */
void kddm_tell_sent(struct kddm_tell *t, uint64_t id, uint64_t prev, uint64_t n, uint64_t commit);
/*
 * Record a server's reply. It rejected the message that follows entry `refused` or, if that is 0, has
 * stored all entries up to `last`.
 *
 * Returns false if the server rejected an entry that it has acknowledged. A follower does not lose entries
 * within a term (a node that lost its log has a new ID), so either the reply is stale, from a closed
 * connection, or the log lost its tail together with the mark (member_disk.c). Such a reply must not reach
 * libraft, which would assume more entries in flight than were ever sent and stop sending to that server.
 */
bool kddm_tell_stored(struct kddm_tell *t, uint64_t id, uint64_t term, uint64_t refused, uint64_t last);
/* Record that the server will detect the commit up to `index` itself, or with the next heartbeat. */
void kddm_tell_assume_known(struct kddm_tell *t, uint64_t id, uint64_t index);
/* Returns true if the server must be notified now of the commits up to *index, and records it as notified. */
bool kddm_tell_due(struct kddm_tell *t, uint64_t id, uint64_t commit, uint64_t *index);

#endif
