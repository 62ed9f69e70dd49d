/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Volumes, as seen by the other subsystems. A function that takes `app` looks at the supervisor on this node, and does
 * nothing for an application without a volume.
 */
#ifndef SSI_VOLUMES_H
#define SSI_VOLUMES_H

#include <jansson.h>

#include "userland/netd/tables/records/volume_table.h"

struct ctl_request;
struct netd;

int volumes_start(struct netd *n);
void volumes_stop(void);

/* ---- starts and migrations ---- */

/* Return the name of the application's volume and its mount point, or NULL. */
const char *volumes_volume_name_for_app(struct netd *n, const char *app);
const char *volumes_mount_point_of_app(struct netd *n, const char *app);

enum volume_need {
	VOLUME_TO_START,   /* claimed, writable on this node, and not mounted */
	VOLUME_TO_LEAVE,   /* mirrored on the target of the migration */
	VOLUME_TO_RESTORE, /* writable on the target, although the source can still roll back */
	VOLUME_TO_RESUME,  /* owned by the target */
};
/* `error` is NULL or a borrowed answer_error(). */
typedef void volumes_ready_fn(void *arg, json_t *error);
/* Returns false if there is nothing to wait for. Otherwise calls `done` later, unless netd shuts down. */
bool volumes_await_ready(struct netd *n, const char *app, enum volume_need need, volumes_ready_fn *done,
			 void *arg);

/* Lets the target split the mirror, because the source of the migration `id` has finished writing. */
void volumes_allow_mirror_split(struct netd *n, const char *app, uint64_t id);

/* These add the volume to the switchover of a migration, and to its reversal. They return 0 or -errno. */
int volumes_batch_add_switchover(struct kddm_batch *b, struct netd *n, const char *app);
int volumes_batch_add_switchover_undo(struct kddm_batch *b, struct netd *n, const char *app);

/* ---- placement ---- */

#define VOLUME_PROBE_OP		   "volume-probe"
#define VOLUME_PROBE_MS		   30000
#define VOLUME_ASSUMED_BYTES_PER_S 100000000 /* a gigabit network */
/* The request asks whether a node has room for a copy. `device` and `from` may be "". */
json_t *volumes_build_space_probe_request(const char *name, const struct volume_table_record *v,
					  const char *device, const char *from);
/* Returns true if an application that starts on `node` can get the volume. */
bool volumes_is_available_on_node(struct netd *n, const struct volume_table_record *v, uint32_t node);

/* ---- reports ---- */

/* Returns the rows of `netctl volumes`. */
json_t *volumes_to_json(struct netd *n);
/* Returns {"volume","outside"} for each volume that has data outside. */
json_t *volumes_list_unprotected(struct netd *n);
/* Appends the targets of the links that leave the volume to the array, unless it has them. */
void volumes_add_link_targets(struct netd *n, const char *volume, json_t *paths);
/* Returns {"node","driver","usable"} for each node whose DRBD is not the tested one and can affect a volume. */
json_t *volumes_list_untested_drivers(struct netd *n);
void volumes_append_status_warnings(struct netd *n, json_t *list);
/* Returns a warning if a migration to `target` would give up the mirror of the application's volume, or NULL. */
json_t *volumes_mirror_replacement_warning(struct netd *n, const char *app, uint32_t target);
/* Returns true if this node has the device of a volume, or is still changing one. */
bool volumes_any_is_attached(void);
/* Returns true if this node has a volume mounted. */
bool volumes_any_is_mounted(struct netd *n);
/* Fails the request and returns true if a volume depends on `node`. */
bool volumes_refuse_leave_if_node_needed(struct netd *n, struct ctl_request *r, uint32_t node);

#endif
