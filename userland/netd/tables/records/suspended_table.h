/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated table `suspended`: copies of what the applications of a dead node have owned. The node may only be
 * unreachable, and its applications are then frozen. The state machine maintains this invariant:
 *
 *   The copy of an application exists only while nobody has taken its name, its instance of a service, one of its
 *   listening ports, its data or its volume.
 *
 * A node that returns takes the ownership of that copy with a compare-and-set, which puts all objects back. The copies
 * never keep anybody from taking an object.
 *
 * The table `successors` makes one exception, because a start can still fail after it has taken the name. While that table
 * has the application's name, the run that it announces may hold the name in APP_STARTING, and the instance and the ports
 * may change their node. A node that returns takes all of these back. A successor may therefore execute only after its node
 * has seen that it owns the name and that the copy is gone.
 */
#ifndef SSI_SUSPENDED_TABLE_H
#define SSI_SUSPENDED_TABLE_H

#include "objects.h"

/* The key is one byte with the enum object_type, followed by the original key. The original value follows this header. */
struct suspended_record {
	uint32_t node;
	uint32_t generation;	/* of the cluster; the log of an earlier one may lack a replacement */
	uint64_t since_ms;	/* Unix time */
	char app[APP_NAME_MAX]; /* "" for a block of source ports, which all applications of the node use */
};
static_assert(sizeof(struct suspended_record) == 80);

/* Follows the copy of an application while signals wait for it. */
struct suspended_signals {
	uint64_t mask; /* bit 0 is signal 1 */
	char mark[8];
};

/* The key is the name of a suspended application. The record ends with the suspension. */
struct successor_record {
	uint64_t since_ms; /* of the successor's app_record; 0 while only the instance is assigned */
};

extern const struct kddm_set_descriptor suspended_type, successors_type;

static inline enum object_type suspended_origin(const struct kddm_object *obj)
{
	return (enum object_type) * (const uint8_t *)obj->key;
}

/* Stores an empty object that stays. Nothing reads it, but every replay of a stored log must produce it. */
void suspended_exclude_old_nodes(struct kddm *k);

/* Returns the object as it was in its table. Its key is not aligned. */
struct kddm_object suspended_original(const struct kddm_object *obj);
/* Returns true, with its key, if this is the copy of a port's claim. */
bool suspended_port(const struct kddm_object *obj, struct port_claim_key *key);
/* Returns the node for which an object is reserved, or 0. */
uint32_t suspended_node(const struct replicated_tables *sets, enum object_type type, const void *key,
			size_t key_len);
/* Returns the copy of an application, or NULL. `out` may be NULL. */
const struct kddm_object *suspended_find_app(const struct replicated_tables *sets, const char *name,
					     struct app_record *out);

/* Returns the mask of the signals that wait for the application whose copy is `app`. */
uint64_t suspended_signals(const struct kddm_object *app);

/* These take the copy of an application, and return 0 or -errno. Only its own node may resume an application. */
[[nodiscard]] int suspended_batch_add_resume(struct kddm_batch *b, const struct replicated_tables *sets,
					     const struct kddm_object *app);
[[nodiscard]] int suspended_batch_add_release(struct kddm_batch *b, const struct replicated_tables *sets,
					      const struct kddm_object *app);
/* Replaces the mask, which must be 0 again before the application is resumed. */
[[nodiscard]] int suspended_batch_add_signals(struct kddm_batch *b, const struct replicated_tables *sets,
					      const struct kddm_object *app, uint64_t mask);
/* Must precede the successor's writes in the batch. */
[[nodiscard]] int suspended_batch_add_successor(struct kddm_batch *b, const struct replicated_tables *sets,
						const char *name, uint64_t since_ms);

#endif
