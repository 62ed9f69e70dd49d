/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated state machine: the sets, the members, and the outcomes of requests that may still be
 * resent. It is deterministic, so the same entries give the same state on every node. It does no I/O and
 * reads no clock; timestamps are part of the entries.
 *
 * Requests are applied exactly once. A request's ID is {node, incarnation, seq}. Its outcome is kept until
 * the origin acknowledges it through `low`, up to KDDM_WINDOW outcomes per node. A request from an
 * incarnation that is not up is refused.
 */
#ifndef SSI_KDDM_FSM_H
#define SSI_KDDM_FSM_H

#include <stdint.h>

#include "kddm.h"
#include "kddm_op.h"
#include "nodes.h"

#define KDDM_TYPES_MAX 64
#define KDDM_WINDOW    1024 /* unacknowledged outcomes per node */

struct kddm_request_outcome {
	uint64_t seq;
	uint64_t index;
	uint32_t n_ops;
	uint8_t *errors; /* positive errno of each operation; NULL: all 0 */
};

struct kddm_node_request_outcomes { /* for one incarnation of a node, ordered by seq */
	uint64_t incarnation;
	uint64_t low;
	size_t n, size;
	struct kddm_request_outcome *of;
};

struct kddm_fsm_callbacks {
	/*
	 * Called when the outcome of a request is known locally. `errors` is as in struct kddm_request_outcome.
	 * Status -ENOTCONN means that the request was refused because its incarnation is not up.
	 */
	void (*outcome)(void *arg, uint32_t node, uint64_t incarnation, uint64_t seq, uint64_t index,
			int status, size_t n_ops, const uint8_t *errors);
	void (*entry_done)(void *arg, uint64_t index);
};

struct kddm_fsm {
	struct kddm *kddm;		      /* passed to on_death */
	struct kddm_set *set[KDDM_TYPES_MAX]; /* indexed by type ID */
	struct kddm_set *nodes;
	const struct kddm_set_descriptor *suspending; /* the set with on_suspension, or NULL */
	struct kddm_node_request_outcomes *outcomes;  /* indexed by node number, NODES_MAX + 1 elements */
	uint64_t index;				      /* index of the last applied entry */
	uint64_t applied_ops;
	struct kddm_change *changes; /* changes made by the request being applied */
	size_t n_changes, changes_size;
	const struct kddm_fsm_callbacks *events;
	void *events_arg;
};

void kddm_fsm_init(struct kddm_fsm *f, struct kddm *kddm, const struct kddm_fsm_callbacks *events, void *arg);
void kddm_fsm_destroy(struct kddm_fsm *f);
int kddm_fsm_register_set(struct kddm_fsm *f, const struct kddm_set_descriptor *type, struct kddm_set **out);

/* Returns -EPROTO, with the state unchanged, if the entry is malformed. */
int kddm_fsm_apply(struct kddm_fsm *f, uint64_t index, const void *data, size_t len);

/* Returns the outcome of a request if it is still stored, else NULL. */
const struct kddm_request_outcome *kddm_fsm_find_request_outcome(struct kddm_fsm *f, uint32_t node,
								 uint64_t incarnation, uint64_t seq);

/*
 * Serialize the whole state (appended to `out`), or restore it. A damaged snapshot gives -EPROTO and leaves
 * the state unchanged.
 */
void kddm_fsm_snapshot(struct kddm_fsm *f, struct kddm_buf *out);
int kddm_fsm_restore(struct kddm_fsm *f, const void *data, size_t len);
void kddm_fsm_reset_and_notify(struct kddm_fsm *f); /* empty the state and notify the apply callbacks */
/* Returns a hash of the state, for comparing replicas. */
uint64_t kddm_fsm_digest(struct kddm_fsm *f);

/* For nodes.c and on_death: change an object as part of the entry being applied. */
void kddm_fsm_put(struct kddm_fsm *f, struct kddm_set *set, const void *key, size_t key_len,
		  const void *value, size_t value_len, uint32_t owner);
int kddm_fsm_remove(struct kddm_fsm *f, struct kddm_set *set, const void *key, size_t key_len);
/* Remove all objects that the node owns, or call on_death for sets that define it. */
void kddm_fsm_apply_node_death(struct kddm_fsm *f, uint32_t node);
/* nodes.c: apply one membership operation. Returns 0 or a negative errno. */
int nodes_apply_membership_op(struct kddm_fsm *f, uint8_t kind, const struct node_info *info);

#endif
