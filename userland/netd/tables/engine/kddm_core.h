/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The request core between the public API (kddm.h) and the consensus engine: forwarding to the leader,
 * retries, outcomes, and waiting until nodes have applied an entry. Time and I/O go through struct
 * kddm_io_callbacks, so a simulation can run many instances. Single-threaded. `done` callbacks run only in
 * kddm_run_done_callbacks().
 */
#ifndef SSI_KDDM_CORE_H
#define SSI_KDDM_CORE_H

#include "kddm.h"
#include "kddm_fsm.h"

#define KDDM_UNSENT_MS	  2000 /* not sent for this long (no leader): -EAGAIN */
#define KDDM_UNKNOWN_MS	  8000 /* sent, but no outcome for this long: -ETIMEDOUT */
#define KDDM_INFLIGHT_MAX 8    /* entries proposed and not yet committed */

#define KDDM_LEADER_UNNUMBERED UINT32_MAX

struct kddm_io_callbacks {
	uint64_t (*now_ms)(void *arg); /* monotonic */
	/*
	 * Returns the leader's node number, or 0 if unknown. If this node is the leader and kddm_set_local_node_identity()
	 * has not given it a number, returns KDDM_LEADER_UNNUMBERED.
	 */
	uint32_t (*leader)(void *arg);
	/* Returns false if this node's lease has expired; nothing is forwarded then. */
	bool (*has_quorum)(void *arg);
	/* Forward requests to the leader. A negative result means that they were certainly not sent. */
	int (*forward)(void *arg, uint32_t leader, const void *entry, size_t len);
	/*
	 * Leader only: append a copy of the entry to the log. kddm_on_proposal_done() is called when the entry has
	 * committed or failed.
	 */
	int (*propose)(void *arg, const void *entry, size_t len);
	/* ask_applied asks `node` to report when it has applied `index`; tell_applied sends that report. */
	int (*ask_applied)(void *arg, uint32_t node, uint64_t index, uint64_t id);
	int (*tell_applied)(void *arg, uint32_t node, uint64_t id);
};

struct kddm *kddm_new(const struct kddm_io_callbacks *env, void *env_arg);
void kddm_free(struct kddm *k);
uint64_t kddm_now_ms(struct kddm *k); /* the clock of struct kddm_io_callbacks */
/* Empty all sets and notify the apply callbacks. Used when this machine has left its cluster. */
void kddm_clear_all_sets(struct kddm *k);
struct kddm_fsm *kddm_get_state_machine(struct kddm *k);
struct kddm_set *kddm_get_nodes_table(struct kddm *k);

/* After this call, no more sets can be registered. */
void kddm_close_set_registration(struct kddm *k);
/*
 * Set the node number and incarnation used in requests. Incarnation 0 means that this node is not a live
 * member; all pending requests then fail with -ENOTCONN or -ETIMEDOUT.
 */
void kddm_set_local_node_identity(struct kddm *k, uint32_t node, uint64_t incarnation);

/*
 * Submit a membership operation on the leader. These operations are idempotent and need no request ID.
 * `done` is as in kddm_batch_submit().
 */
void kddm_submit_membership_op(struct kddm *k, uint8_t kind, const struct node_info *info, kddm_done_fn *done,
			       void *arg);

/*
 * Leadership was lost or won. Cancel the pending membership operations from the earlier term, except joins,
 * for which a new node is waiting.
 */
void kddm_on_leadership_changed(struct kddm *k);

/* Events. */
int kddm_on_forwarded_requests(struct kddm *k, uint32_t from, const void *entry,
			       size_t len);	   /* on the leader */
void kddm_on_proposal_done(struct kddm *k);	   /* a proposed entry has committed or failed */
void kddm_resend_pending_requests(struct kddm *k); /* the leader or the link to it has changed */
int kddm_apply_log_entry(struct kddm *k, uint64_t index, const void *data, size_t len);
int kddm_restore_snapshot(struct kddm *k, const void *data, size_t len);
void kddm_on_applied_index_query(struct kddm *k, uint32_t from, uint64_t index, uint64_t id);
void kddm_on_applied_index_report(struct kddm *k, uint32_t from, uint64_t id);

void kddm_send_queued_requests(struct kddm *k);	    /* before the loop sleeps: send the queued requests */
void kddm_run_done_callbacks(struct kddm *k);	    /* run `done` callbacks */
void kddm_tick(struct kddm *k);			    /* call about every 50 ms */
bool kddm_has_no_pending_proposals(struct kddm *k); /* leader: nothing to propose, nothing in flight */

#endif
