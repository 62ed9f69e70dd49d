/* SPDX-License-Identifier: GPL-2.0 */
/*
 * In-memory storage of one set: a hash table for lookup and a skip list for iteration in key order. Only
 * the state machine (kddm_fsm.c) modifies a set.
 */
#ifndef SSI_KDDM_SET_H
#define SSI_KDDM_SET_H

#include "kddm.h"

struct kddm_entry;

struct kddm_observer {
	const struct kddm_observer_ops *linker;
	void *arg;
	struct kddm_observer *next;
};

struct kddm_set {
	const struct kddm_set_descriptor *type;
	struct kddm_observer *links; /* in the order of registration */
	size_t count;
	uint32_t seed; /* PRNG state for skip list heights */
	size_t n_buckets;
	struct kddm_entry **bucket;
	struct kddm_entry *head;
};

struct kddm_set *kddm_set_alloc(const struct kddm_set_descriptor *type);
void kddm_set_free(struct kddm_set *set);
void kddm_set_clear(struct kddm_set *set);

/*
 * Allocate an object that is not in a set yet; the data is copied. Aborts when out of memory, because a
 * replica that skipped an entry would be inconsistent.
 */
struct kddm_object *kddm_object_new(const struct kddm_set_descriptor *type, const void *key, size_t key_len,
				    const void *value, size_t value_len);
void kddm_object_free(struct kddm_object *obj);

/* Insert `obj`. Returns the object that it replaced, which the caller then owns, or NULL. */
struct kddm_object *kddm_set_insert(struct kddm_set *set, struct kddm_object *obj);
/* Remove an object and return it. The caller then owns it. */
struct kddm_object *kddm_set_detach_object(struct kddm_set *set, const void *key, size_t key_len);

#endif
