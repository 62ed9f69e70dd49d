/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Detects diverged logs. Every entry that this node has committed must be at the same position in every
 * leader's log. If it is not, most voters have lost acknowledged entries, or two separate clusters are
 * mistaking each other for one. libraft detects only some of these cases, and then double-frees the
 * message's entries. This code does no I/O.
 */
#ifndef SSI_KDDM_HISTORY_H
#define SSI_KDDM_HISTORY_H

#include <raft.h>

/*
 * Returns the index of the first entry in a leader's message that contradicts an entry committed here, or 0
 * if there is none. Only entries whose term is still known are compared.
 */
raft_index kddm_history_conflict(const struct raft *raft, const struct raft_message *m);
/* Returns the index of the last configuration among the entries of a message, and its term. Returns 0 if there is none. */
raft_index kddm_history_find_change(const struct raft_message *m, raft_term *term);
/*
 * Call after libraft has processed that message. It records the index of the first new entry as that of the configuration,
 * so it would neither commit the configuration nor undo it with its entry.
 */
void kddm_history_correct_change(struct raft *raft, raft_index index, raft_term term);

#endif
