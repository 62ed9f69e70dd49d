/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checkpoint and restore (the `checkpoint` and `restart` commands). Checkpoints are saved as DIR/1, DIR/2 …
 * on a node's disk and can be restored on any node that has the directory. They include connections only
 * with --keep-connections.
 */
#ifndef SSI_CHECKPOINT_H
#define SSI_CHECKPOINT_H

struct json_t;
struct kddm_batch;
struct supervisor;
struct netd;

/* checkpoint.c */
int checkpoint_start(struct netd *n);
/* checkpoint_keep.c */
/*
 * True if a checkpoint or restore of the application is in progress on this node. If not, ports held for
 * such an operation are released.
 */
bool checkpoint_busy(struct netd *n, const char *app);
/* True if the application is running on this node, which makes connections kept for its restore obsolete. */
bool checkpoint_kept_obsolete(struct netd *n, const char *app);

/* restore.c */
/* The subsystem `services` sets these. `desc` is the checkpoint's description of the application. */
extern struct restore_service_hooks {
	/* Returns an error, or makes `desc` that of an instance. */
	struct json_t *(*prepare)(struct netd *n, struct json_t *desc);
	/* Adds the writes that give the restored application to its service. Returns 0 or -errno. */
	int (*adopt)(struct netd *n, struct json_t *desc, struct kddm_batch *b);
} restore_service_hooks;

int restore_start(struct netd *n);
/*
 * Handle the hello of a supervisor that waits for images. Returns false if the supervisor does not belong
 * to a restore.
 */
bool restore_hello(struct netd *n, struct supervisor *k);

#endif
