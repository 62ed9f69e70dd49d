/* SPDX-License-Identifier: GPL-2.0 */
/* Internal header of kddm_raft*.c. Used on the event loop thread only. */
#ifndef SSI_KDDM_RAFT_INT_H
#define SSI_KDDM_RAFT_INT_H

#include "kddm_log.h"
#include "kddm_raft.h"
#include "kddm_tell.h"

struct kddm_raft {
	struct raft raft;
	struct kddm_log log;
	/* The original callbacks, which kddm_raft_io.c wraps. */
	int (*io_start)(struct raft_io *io, unsigned int msecs, raft_io_tick_cb tick, raft_io_recv_cb recv);
	raft_io_tick_cb tick;
	raft_io_recv_cb recv;
	struct kddm_tell tell;
	struct { /* the last AppendEntries result that was sent */
		uint64_t to, at_ms;
		struct raft_append_entries_result result;
	} last_result;
	struct { /* the last leader seen */
		raft_term term;
		raft_id by;
		uint64_t heard_ms;
	} led;
	struct { /* the last index that the leader reported as stored */
		raft_id id;
		raft_term term;
		raft_index index;
	} lead_stored;
	struct {
		bool is_requested, wants_snapshot;
		raft_index index;    /* the files with entries up to this one must go; 0: none */
		raft_index examined; /* the snapshot that has not sufficed */
		uint64_t at_ms;	     /* earliest time of the next snapshot */
	} erase;
	bool told;  /* the message being processed is an empty AppendEntries */
	bool leads; /* this node is the leader, in a term that it started */
	struct raft_fsm fsm;
	struct raft_tracer tracer;
	const struct kddm_raft_events *events;
	void *arg;
	bool opened, failed, kicking, changing;
	bool diverged;		 /* the logs have diverged; no more messages are processed */
	uint64_t snapshot_bytes; /* size of the last snapshot */
	char failure[300];
	void (*closed)(void *arg);
	void *closed_arg;
};

/* Convert a libraft error code to a negative errno. */
int kddm_raft_error_to_errno(int rv);
/* Record and log a fatal error, which kddm_raft_failure() then returns. */
__attribute__((format(printf, 2, 3))) void kddm_raft_fail(struct kddm_raft *kr, const char *fmt, ...);

void kddm_raft_set_snapshot_limits(struct kddm_raft *kr);
/* kddm_raft_erase.c: call a few times per second. */
void kddm_raft_erase_tick(struct kddm_raft *kr);
/* kddm_raft_io.c: install the message hooks between libraft and the network. Call before starting. */
void kddm_raft_install_io_hooks(struct kddm_raft *kr);
/* kddm_raft_members.c: call both a few times per second. */
void kddm_raft_settle_configuration(struct kddm_raft *kr);
void kddm_raft_fail_stuck_config_change(struct kddm_raft *kr);
/* Call after anything that may have made this node the leader. Returns 0 or a libraft error code. */
int kddm_raft_update_leader_state(struct kddm_raft *kr);

#endif
