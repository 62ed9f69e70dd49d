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

extern const struct kddm_set_descriptor suspended_type;

static inline enum object_type suspended_origin(const struct kddm_object *obj)
{
	return (enum object_type) * (const uint8_t *)obj->key;
}

/* For a rule after which an older node would replay the log with another result. Stores an object that stays. */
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

/* These take the copy of an application, and return 0 or -errno. Only its own node may resume an application. */
int suspended_batch_add_resume(struct kddm_batch *b, const struct replicated_tables *sets,
			       const struct kddm_object *app);
int suspended_batch_add_release(struct kddm_batch *b, const struct replicated_tables *sets,
				const struct kddm_object *app);

#endif
