/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The interface between netd and the consensus engine (libraft on libuv). The log and snapshots are stored
 * in `dir`. All calls run on the event loop thread.
 */
#ifndef SSI_KDDM_RAFT_H
#define SSI_KDDM_RAFT_H

#include <raft.h>
#include <raft/uv.h>
#include <stdint.h>

#include "userland/netd/tables/engine/kddm_op.h"

struct kddm_raft;

struct kddm_raft_events {
	int (*apply)(void *arg, uint64_t index, const void *data, size_t len);
	int (*restore)(void *arg, const void *data, size_t len);
	void (*snapshot)(void *arg, struct kddm_buf *out);
	void (*proposed)(void *arg); /* one kddm_raft_propose() has committed or failed */
	/*
	 * Leader: a server rejects the entries after `stored`, although it had acknowledged that entry.
	 * Called repeatedly while this lasts; a single call may stem from a stale reply.
	 */
	void (*forgot)(void *arg, uint64_t id, uint64_t stored);
	/*
	 * Send to m->server_id at m->server_address. The message must be copied or sent before returning.
	 * It may be lost.
	 */
	void (*send)(void *arg, const struct raft_message *m);
	/* Optional. A message without entries has arrived from the leader. Must not call the engine. */
	void (*heartbeat)(void *arg);
};

#define KDDM_SEGMENT_BYTES (4u << 20) /* size of a log segment file */

struct kddm_raft_config {
	uv_loop_t *loop;
	const char *dir;
	uint64_t id;
	const char *address;
	unsigned int heartbeat_ms, election_ms;
	bool recover; /* the log's voters are lost: restart as the only voter */
	const struct kddm_raft_events *events;
	void *arg;
};

/*
 * Returns 0, or a negative errno after logging the reason. -EILSEQ means that the log is damaged and must
 * not be used again. With `bootstrap`, an empty log becomes a single-node cluster. *out must be NULL
 * initially; if it is set after a failure, it may only be queried for the failure and stopped.
 */
int kddm_raft_start(const struct kddm_raft_config *c, bool bootstrap, struct kddm_raft **out);
/*
 * Stop the engine. Nothing is sent after this call, and no messages may be passed in. `closed` is called
 * when everything is released.
 */
void kddm_raft_stop(struct kddm_raft *kr, void (*closed)(void *arg), void *arg);
/*
 * Sends heartbeats and checks the timeouts. The engine has no timer of its own, so the caller does this
 * about every `heartbeat_ms`, and on the leader at least three times per election timeout.
 */
void kddm_raft_tick(struct kddm_raft *kr);

bool kddm_raft_leads(struct kddm_raft *kr);
uint64_t kddm_raft_leader(struct kddm_raft *kr); /* Raft ID, or 0 */
uint64_t kddm_raft_term(struct kddm_raft *kr);
uint64_t kddm_raft_last_index(struct kddm_raft *kr);
/*
 * Returns the term of the last entry. Of two logs, the one with the later term is more up to date,
 * regardless of length.
 */
uint64_t kddm_raft_last_term(const struct kddm_raft *kr);
uint64_t kddm_raft_commit_index(struct kddm_raft *kr);
uint64_t kddm_raft_applied(struct kddm_raft *kr);
/* Returns RAFT_VOTER, RAFT_STANDBY or RAFT_SPARE, or -1 if the server is not in the configuration. */
int kddm_raft_role(struct kddm_raft *kr, uint64_t id);
const struct raft_configuration *kddm_raft_members(struct kddm_raft *kr);
/* Returns the error message if the engine has failed (disk error, corrupt log), else NULL. */
const char *kddm_raft_failure(struct kddm_raft *kr);
/* Returns true if writes are pending. *done receives the number of completed writes. */
bool kddm_raft_writes(const struct kddm_raft *kr, uint64_t *done);
/* Returns true if libraft rejected the last proposal because too few voters reported free disk space. */
bool kddm_raft_refused(const struct kddm_raft *kr);
void kddm_raft_set_election_ms(struct kddm_raft *kr, unsigned int ms);
/* Returns the time since the last message from another server acting as leader. */
uint64_t kddm_raft_leaderless_ms(struct kddm_raft *kr);
/*
 * Returns true if a write failed. The engine no longer sends or receives, and must be stopped within a
 * second.
 */
bool kddm_raft_broken(struct kddm_raft *kr);
/* Returns true if the log is damaged and must not be used again. */
bool kddm_raft_damaged(const struct kddm_raft *kr);
/*
 * Returns true if the engine has halted because a leader's log contradicts entries committed here
 * (kddm_history.h).
 */
bool kddm_raft_diverged(const struct kddm_raft *kr);

/* Deliver a message from m->server_id at m->server_address. The engine takes ownership of its contents. */
void kddm_raft_receive(struct kddm_raft *kr, struct raft_message *m);
int kddm_raft_propose(struct kddm_raft *kr, const void *data, size_t len);
/* Leader, once per loop iteration: notify followers of new commits immediately. */
void kddm_raft_notify_commits(struct kddm_raft *kr);
/*
 * Early commit detection. With two or three voters, the leader and one follower are a majority. A follower
 * that has stored an entry and knows that the leader has stored it too therefore knows that it is committed
 * before the leader does. This saves a round trip to the leader.
 */
/*
 * Leader: returns the last entry of the current term on its own disk, to be reported to server `id`.
 * Returns 0 if there is none or if the two servers are not a majority.
 */
uint64_t kddm_raft_stored(const struct kddm_raft *kr, uint64_t id);
/*
 * Record that the result of kddm_raft_stored() was sent to server `id`, which then needs no AppendEntries
 * for that commit.
 */
void kddm_raft_stored_told(struct kddm_raft *kr, uint64_t id, uint64_t index);
/* Follower: record that server `id`, the leader in `term`, has stored all entries up to `index`. */
void kddm_raft_leader_stored(struct kddm_raft *kr, uint64_t id, uint64_t term, uint64_t index);
/* Once per loop iteration: apply the entries that this node knows to be committed. */
void kddm_raft_settle(struct kddm_raft *kr);
/*
 * Append a barrier entry to commit the entries of earlier terms. Returns false if none was appended, for
 * example because one is in progress.
 */
bool kddm_raft_barrier(struct kddm_raft *kr);
/* Within seconds, removes from the disk the values that the entries applied so far have replaced or deleted. */
void kddm_raft_erase_old_values(struct kddm_raft *kr);

/*
 * Configuration changes. Only one can be in progress; otherwise these return -EBUSY. `done` gets 0 or a
 * negative errno.
 */
typedef void kddm_raft_done_fn(void *arg, int status);
int kddm_raft_add(struct kddm_raft *kr, uint64_t id, const char *address, kddm_raft_done_fn *done, void *arg);
int kddm_raft_assign(struct kddm_raft *kr, uint64_t id, int role, kddm_raft_done_fn *done, void *arg);
int kddm_raft_remove(struct kddm_raft *kr, uint64_t id, kddm_raft_done_fn *done, void *arg);
/*
 * Transfer leadership to another voter. If this returns 0, `done` is called whether or not the transfer
 * succeeds.
 */
int kddm_raft_transfer(struct kddm_raft *kr, kddm_raft_done_fn *done, void *arg);

#endif
