/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated table `shadows`, keyed by the name of the application. No record has an owner, and a round writes no log
 * entry. The primary node writes the record of a running application. The state machine maintains these invariants:
 *
 *   A record exists only for the run of the application that it names. An exit and a stop remove it, so a crash is never
 *   undone. A migration clears both places, but its switchover puts one on a third node back (move_batch_transfer_name()).
 *   The death of a node clears the places on that node. The death of the primary node makes the record an orphan.
 *   An orphan follows again if its suspended application resumes. It enters SHADOW_RESUMES if the node of `usable` takes
 *   the name for the same run, and is removed if anybody else takes the name. The application can resume in that state too.
 */
#ifndef SSI_SHADOW_TABLE_H
#define SSI_SHADOW_TABLE_H

#include "objects.h"

enum shadow_state : uint32_t {
	SHADOW_FOLLOWS = 1, /* the application runs on `app.node` */
	SHADOW_ORPHANED, /* that node was declared dead; the node of `usable` takes over, or removes the record */
	SHADOW_RESUMES, /* the node of `usable` has taken the name, and restores the application */
};

struct shadow_place {
	uint64_t id;	 /* unique and below 2^63, chosen by the primary node */
	uint32_t node;	 /* 0: there is no such shadow */
	uint32_t age_ms; /* of `usable` in SHADOW_RESUMES: the age of its round when the name was taken, or 0 */
};

struct shadow_record {
	struct shadow_place usable;  /* has a complete round; its own node may clear the place */
	struct shadow_place filling; /* has none yet, and then replaces `usable` */
	uint64_t bytes;		     /* the memory that a shadow needs, for placement */
	uint64_t interval_ms, max_age_ms;
	enum shadow_state state;
	uint32_t generation; /* of the cluster; a record from before `netctl recover` may have missed an exit */
	char problem[256];   /* why there is no shadow, or why it has had no round for three intervals */
	struct app_record app; /* the state machine keeps this copy current in SHADOW_FOLLOWS */
};
static_assert(sizeof(struct shadow_record) == 1144);

#define SHADOW_STAYS "the shadow cannot be replaced: " /* begins a problem that need not affect the rounds */
#define SHADOW_FAILS "the last round cannot resume: "  /* begins a problem that makes the shadow unusable */

extern const struct kddm_set_descriptor shadows_type;

/* Returns NULL if there is no record. The value is a struct shadow_record. */
static inline const struct kddm_object *shadow_find(const struct replicated_tables *sets, const char *app)
{
	return kddm_find_object(sets->shadows, app, __builtin_strlen(app));
}

static inline const struct shadow_record *shadow_record_of(const struct replicated_tables *sets,
							   const char *app)
{
	const struct kddm_object *obj = shadow_find(sets, app);

	return obj ? (const struct shadow_record *)obj->value : nullptr;
}

static inline bool shadow_has_failed_check(const struct shadow_record *v)
{
	return !__builtin_strncmp(v->problem, SHADOW_FAILS, sizeof(SHADOW_FAILS) - 1);
}

/* Returns the place that gets the rounds. */
static inline struct shadow_place shadow_newest_place(const struct shadow_record *v)
{
	return v->filling.node ? v->filling : v->usable;
}

#endif
