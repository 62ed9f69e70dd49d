// SPDX-License-Identifier: GPL-2.0
/*
 * Compares a leader's messages with the local log; see kddm_history.h. Two entries with the same index and
 * term are identical.
 */
#include "kddm_history.h"

/*
 * Look up an entry's term in libraft's trail, which records runs of entries per term. Returns 0 if the
 * entry is not in the log.
 */
static raft_term term_at(const struct raft_trail *t, raft_index index)
{
	if (index && index == t->snapshot.index)
		return t->snapshot.term;
	if (index <= t->offset)
		return 0;
	for (unsigned int i = t->front; i != t->back; i = (i + 1) % t->size)
		if (index <= t->records[i].index)
			return t->records[i].term;
	return 0;
}

/*
 * libraft lowers its commit index to the last entry of a shorter message, so also take the applied index
 * into account.
 */
static raft_index committed_index(const struct raft *raft)
{
	return raft->commit_index > raft->last_applied ? raft->commit_index : raft->last_applied;
}

static bool differs(const struct raft *raft, raft_index index, raft_term term)
{
	raft_term ours = index <= committed_index(raft) ? term_at(&raft->trail, index) : 0;

	return ours && ours != term;
}

static raft_index entries_conflict(const struct raft *raft, const struct raft_append_entries *a)
{
	if (differs(raft, a->prev_log_index, a->prev_log_term))
		return a->prev_log_index;
	for (unsigned int i = 0; i < a->n_entries && a->prev_log_index + i < committed_index(raft); i++)
		if (differs(raft, a->prev_log_index + 1 + i, a->entries[i].term))
			return a->prev_log_index + 1 + i;
	return 0;
}

raft_index kddm_history_conflict(const struct raft *raft, const struct raft_message *m)
{
	const struct raft_install_snapshot *s = &m->install_snapshot;

	/* A leader of an older term may have entries that were never committed, so ignore its messages. */
	if (m->type == RAFT_APPEND_ENTRIES && m->append_entries.term >= raft->current_term)
		return entries_conflict(raft, &m->append_entries);
	if (m->type == RAFT_INSTALL_SNAPSHOT && s->term >= raft->current_term &&
	    differs(raft, s->last_index, s->last_term))
		return s->last_index;
	return 0;
}

raft_index kddm_history_find_change(const struct raft_message *m, raft_term *term)
{
	const struct raft_append_entries *a = &m->append_entries;

	for (unsigned int i = m->type == RAFT_APPEND_ENTRIES ? a->n_entries : 0; i--;)
		if (a->entries[i].type == RAFT_CHANGE) {
			*term = a->entries[i].term;
			return a->prev_log_index + 1 + i;
		}
	return 0;
}

void kddm_history_correct_change(struct raft *raft, raft_index index, raft_term term)
{
	if (raft->configuration_committed_index < index && raft->configuration_uncommitted_index < index &&
	    term_at(&raft->trail, index) == term)
		raft->configuration_uncommitted_index = index;
}
