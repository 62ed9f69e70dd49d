/* SPDX-License-Identifier: GPL-2.0 */
/*
 * KDDM: replicated tables ("sets") of typed objects. The terms come from Kerrighed's Kernel Distributed
 * Data Manager.
 *
 * A set maps keys to objects and is identical on every node, because it is changed only by Raft log
 * entries, which all nodes apply in the same order. Reads are local and never block. Writes are batches of
 * operations: any node submits one, the leader appends it, a quorum commits it and all nodes apply it.
 *
 *   kddm_find_object()             reads the local copy
 *   kddm_put(), kddm_remove()      write or delete an object that has the expected version
 *   kddm_put_and_take_ownership()  also makes a node the owner, and raises the object's epoch
 *   kddm_add_observer()            registers apply callbacks, which mirror a set into kernel tables
 *
 * Each object has an owner node (0: none). The entry that declares a node dead removes every object that
 * the node owned, at the same log position on all nodes. A set can override this with `on_death`.
 *
 * To add a set:
 *
 *	struct lamp { uint32_t on; };
 *	static const struct kddm_set_descriptor lamps_type = {.id = 50, .name = "lamps",
 *						    .key_len = sizeof(uint32_t)};
 *
 *	kddm_set_register(k, &lamps_type, &lamps);
 *	...
 *	b = kddm_batch_new(k, false);
 *	kddm_require(b, kddm_put_and_take_ownership(b, lamps, &id, sizeof(id), &lamp, sizeof(lamp), KDDM_ABSENT, self));
 *	kddm_batch_submit(b, on_done, arg);     (exactly one of the racing nodes gets 0)
 *
 * Everything runs on the libuv loop thread, without locks. Object pointers are valid until control returns
 * to the loop.
 */
#ifndef SSI_KDDM_H
#define SSI_KDDM_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "feature_level.h"

#define KDDM_KEY_MAX   128
#define KDDM_VALUE_MAX 8192
#define KDDM_BATCH_MAX 8192 /* operations per log entry */

/* Special values for the expected version. */
#define KDDM_ANY    UINT64_MAX /* any version, or no object */
#define KDDM_ABSENT 0	       /* the object must not exist */

struct kddm;
struct kddm_set;
struct kddm_batch;

struct kddm_object {
	const void *key;
	size_t key_len;
	const void *value; /* 8-byte aligned */
	size_t value_len;
	uint64_t version; /* log index of the last change, never 0 */
	uint64_t epoch;	  /* raised by each change of owner; fences previous owners */
	uint32_t owner;	  /* node number or 0 */
};

/* Describes a set. Must have static storage and be the same on every node. */
struct kddm_set_descriptor {
	uint16_t id; /* used on the wire; never reuse an ID */
	const char *name;
	size_t key_len;	   /* fixed key length, or 0 for variable */
	size_t value_room; /* a shorter value is followed by zeros up to this size, so that records can grow */
	enum feature_level
		level; /* what a node needs to store the set, or 0; see membership/state/member_level.h */
	/*
	 * Called on every node when the entry that declares `node` dead is applied: for each object that
	 * the node owns or, with `on_death_any`, for every object. Must be deterministic and may write only
	 * with kddm_rule_put() and kddm_rule_remove(). If NULL, the dead node's objects are removed.
	 */
	void (*on_death)(struct kddm *k, const struct kddm_object *obj, uint32_t node);
	bool on_death_any;
	/*
	 * Optional validation, called before submitting and again when applying. A rejected value gives
	 * -EINVAL.
	 */
	bool (*valid)(const void *key, size_t key_len, const void *value, size_t value_len);
	/*
	 * These rules are restricted like on_death. Only one set may have the first, which precedes on_death if the
	 * operation has NODE_SUSPENDS. The second follows each put or removal in any set; `old` or `obj` may be NULL.
	 * A removed object stays readable until the rule returns.
	 */
	void (*on_suspension)(struct kddm *k, uint32_t node, uint32_t generation, uint64_t now_ms);
	void (*on_any_change)(struct kddm *k, uint16_t type, const struct kddm_object *old,
			      const struct kddm_object *obj);
};

/* Returns -EBUSY if called after kddm_close_set_registration(). */
int kddm_set_register(struct kddm *k, const struct kddm_set_descriptor *type, struct kddm_set **out);

/* Returns the set with this ID, or NULL if none is registered. Lets on_death read other sets. */
struct kddm_set *kddm_find_set_by_id(struct kddm *k, uint16_t id);
/*
 * Iterate over the sets: returns the first set with an ID >= *id and advances *id past it, or NULL at the
 * end.
 */
struct kddm_set *kddm_next_set(struct kddm *k, uint16_t *id);
const struct kddm_set_descriptor *kddm_get_set_descriptor(const struct kddm_set *set);

/*
 * Reads see the local copy, which may lag. A fenced owner may still see itself as the owner, but its writes
 * conditional on a version or epoch will fail.
 */
/*
 * Copy the value into `value`. Returns its length, -ENOENT, or -EMSGSIZE if it is longer than `size`.
 * `version` may be NULL.
 */
ssize_t kddm_copy_value(struct kddm_set *set, const void *key, size_t key_len, void *value, size_t size,
			uint64_t *version);
/* Returns NULL if there is no such object. */
const struct kddm_object *kddm_find_object(struct kddm_set *set, const void *key, size_t key_len);
const struct kddm_object *kddm_first_object(struct kddm_set *set);
const struct kddm_object *kddm_next_object(struct kddm_set *set, const struct kddm_object *obj);
size_t kddm_count_objects(const struct kddm_set *set);

#define kddm_for_each(set, obj) for (obj = kddm_first_object(set); obj; obj = kddm_next_object(set, obj))

/*
 * Apply callbacks (a "linker"). They run after the change is in the local set; `remove` gets the old
 * object. `reset` means that a snapshot replaced the whole set, which must be read again. The callbacks
 * must not write to any set.
 */
struct kddm_observer_ops {
	void (*insert)(void *arg, const struct kddm_object *obj);
	void (*update)(void *arg, const struct kddm_object *old, const struct kddm_object *obj);
	void (*remove)(void *arg, const struct kddm_object *old);
	void (*reset)(void *arg);
	/* Called after the last change of an entry, so that all its changes can be published together. */
	void (*entry_done)(void *arg, uint64_t index);
};
/* `linker` must outlive the set. Existing objects are reported as inserts. */
int kddm_add_observer(struct kddm_set *set, const struct kddm_observer_ops *linker, void *arg);

/*
 * Writes. An atomic batch is applied completely or not at all; in other batches each operation is
 * independent. `done` is called exactly once, from the loop, when the outcome is known and applied locally.
 * After a leader change the request is resent with the same ID, and it is never applied twice.
 *
 * status:    0           committed and applied locally; see each operation's result
 *            -EAGAIN     no quorum within the time limit; certainly not applied
 *            -ETIMEDOUT  outcome unknown (the quorum or the node was lost meanwhile)
 *            -ENOTCONN   this node is not a cluster member
 *            other       see kddm_require()
 * op result: 0, -EEXIST (KDDM_ABSENT expected), -ENOENT, -ESTALE (version differs),
 *            -ECANCELED (another operation of the atomic batch failed), -EINVAL,
 *            -EHOSTDOWN (a new owner that is not up)
 *
 * Concurrent batches are not ordered. To order operations, put them in one batch or wait for `done`.
 */
struct kddm_batch_result {
	int status;
	/*
	 * Log index of the entry. Do not use it as the next expected version, because a later operation in
	 * the same entry may have changed the object; read the version from the set.
	 */
	uint64_t index;
	size_t n_ops;
	const int *op; /* result of each operation */
};
/* Returns the status if it is not 0, else the first operation error other than -ECANCELED, else 0. */
int kddm_result_error(const struct kddm_batch_result *r);
typedef void kddm_done_fn(void *arg, const struct kddm_batch_result *result);

struct kddm_batch *kddm_batch_new(struct kddm *k, bool atomic);
void kddm_batch_free(struct kddm_batch *b); /* only for a batch that was not submitted */
/* Add an operation; the data is copied. Returns 0, -E2BIG or -EINVAL. */
[[nodiscard]] int kddm_put(struct kddm_batch *b, struct kddm_set *set, const void *key, size_t key_len,
			   const void *value, size_t value_len, uint64_t expect);
[[nodiscard]] int kddm_put_and_take_ownership(struct kddm_batch *b, struct kddm_set *set, const void *key,
					      size_t key_len, const void *value, size_t value_len,
					      uint64_t expect, uint32_t owner);
[[nodiscard]] int kddm_remove(struct kddm_batch *b, struct kddm_set *set, const void *key, size_t key_len,
			      uint64_t expect);
/*
 * Takes the result of adding an operation, for a caller that cannot handle an error. After an error the batch is
 * not written at all, and `done` gets that error as its status.
 */
void kddm_require(struct kddm_batch *b, int added);
/* Takes ownership of the batch. `done` may be NULL. */
void kddm_batch_submit(struct kddm_batch *b, kddm_done_fn *done, void *arg);

/* For use inside the rules of a set only. Sets are visited in ID order, and later visits see these changes. */
int kddm_rule_put(struct kddm *k, uint16_t type, const void *key, size_t key_len, const void *value,
		  size_t value_len, uint32_t owner);
int kddm_rule_remove(struct kddm *k, uint16_t type, const void *key, size_t key_len);

/*
 * A committed entry is not yet applied everywhere. Call `done` when all `nodes` have applied entry `index`
 * and run their apply callbacks. If `n` is 0, wait for all live members with NODE_SERVES, or for all live
 * members if none has that flag. The status is 0, or -ETIMEDOUT after `timeout_ms`. Nodes that are declared
 * dead meanwhile are no longer waited for.
 */
void kddm_wait_applied_on_nodes(struct kddm *k, uint64_t index, const uint32_t *nodes, size_t n,
				unsigned int timeout_ms, void (*done)(void *arg, int status), void *arg);

#endif
