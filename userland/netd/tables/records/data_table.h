/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated table `data`, which has one record for each `--data` directory. The record decides which
 * node has the current copy. It changes first, and each node then makes its disk agree with its entry in the
 * record (apps/data/data_settle.c), so a crash at any point leaves a task that the node repeats.
 *
 * Records have no owner node and outlive the failure of any node. They refer to nodes by name, because a
 * node's disk survives when the node leaves the cluster and joins again.
 */
#ifndef SSI_DATA_TABLE_H
#define SSI_DATA_TABLE_H

#include <limits.h>

#include "objects.h"

#define DATA_NAMES 4
#define DATA_NODES 16

/* The content of the path DIR on one node. */
enum data_state : uint8_t {
	DATA_ABSENT,	/* no copy of this directory */
	DATA_CURRENT,	/* the current copy */
	DATA_ARRIVED,	/* the current copy, whose swap may be unfinished */
	DATA_PRESUMED,	/* the current copy, according to a link that was made without the table */
	DATA_RETURNING, /* the current copy, which may still be at DIR.moved */
	DATA_STALE,	/* a superseded copy, which has to become DIR.moved */
};

/* A copy that a migration or restore brings to the node. It may already have been swapped with DIR. */
enum data_incoming : uint8_t { INCOMING_NONE, INCOMING_PENDING, INCOMING_REJECTED };

/* The superseded copy at DIR.moved. */
enum data_old : uint8_t { OLD_NONE, OLD_KEPT, OLD_PRUNED };

struct data_dir_node_entry {
	char node[NODE_NAME_MAX]; /* "": the entry is free */
	enum data_state state;
	enum data_incoming incoming;
	enum data_old old;
	uint8_t given_up, pad[4]; /* the superseded copy has changes that its successor lacks */
	uint64_t identity; /* of the directory when it was last current here; see data_place_identity() */
	uint64_t old_generation;
	uint64_t old_ms; /* Unix time at which the old copy was superseded */
};

struct data_dir_record_key {
	uint64_t hash; /* of the first node and path, so that two records for one directory collide */
	uint64_t serial;
};

struct data_dir_record {
	/* The owner, followed by the applications that used the directory before it. */
	char names[DATA_NAMES][APP_NAME_MAX];
	char first[APP_NAME_MAX];     /* the earliest of them, which later ones never displace */
	uint64_t generation;	      /* raised whenever another copy becomes the current one */
	uint64_t since_ms;	      /* Unix time of that change */
	uint64_t used_ms[DATA_NAMES]; /* of each name's last start; equal for the directories of one start */
	uint8_t idle, pad[7];	      /* `idle`: the owner has since been started without data directories */
	struct data_dir_node_entry entries[DATA_NODES];
	char path[PATH_MAX]; /* stored only up to the NUL */
};
static_assert(sizeof(struct data_dir_record) == 6008);

extern const struct kddm_set_descriptor data_type;

/* ---- data_table.c: results are valid until control returns to the loop ---- */

/* Returns the name of the node with the current copy of `app`'s directory `dir`, or NULL if it is unknown. */
const char *data_table_node_with_current_copy(const struct replicated_tables *sets, const char *app,
					      const char *dir);

/* These return NULL if there is no such record. */
const struct kddm_object *data_table_find_app_dir(const struct replicated_tables *sets, const char *app,
						  const char *dir);
/* Returns the record that `app` has used last. */
const struct kddm_object *data_table_find_last_used_by_app(const struct replicated_tables *sets,
							   const char *app);

/* Adds a write of `v` that is conditional on `obj`, which is NULL for a new record. */
[[nodiscard]] int data_table_batch_add_put(struct kddm_batch *b, const struct replicated_tables *sets,
					   const struct kddm_object *obj, const struct data_dir_record *v);

static inline const struct data_dir_record *data_record_of_object(const struct kddm_object *obj)
{
	return (const struct data_dir_record *)obj->value;
}

#endif
