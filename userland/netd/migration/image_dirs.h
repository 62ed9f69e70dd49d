/* SPDX-License-Identifier: GPL-2.0 */
/* The operations that netd itself performs on migration images. */
#ifndef SSI_MIGRATION_IMAGE_DIRS_H
#define SSI_MIGRATION_IMAGE_DIRS_H

#include <jansson.h>
#include <uv.h>

struct datapath;
struct netd;
struct queued;

/* Mount a dedicated tmpfs for the images at startup, because /run is limited to a tenth of RAM. */
void move_images_mount_tmpfs(void);
/*
 * Remove images that a killed supervisor left in memory. The directory is renamed immediately and deleted
 * in a worker thread.
 */
void move_images_remove_leftovers(uv_loop_t *loop, const char *app);
/* The same for all supervisors that were killed while netd was down. Images contain the secrets of the environment. */
void move_images_remove_orphans(struct netd *n);
/*
 * On the source, once the ports are on hold: save the incomplete TCP handshakes as the first records of the
 * image's queue file.
 */
void move_images_save_half_open_conns(struct datapath *dp, const char *app);
/*
 * Reinject the saved socket queues, if any, when the hold is released. `images` is the image directory, or
 * NULL for that of a migration. `kind` (lib/proto/formats/queued.h) selects one record type, or all if 0. A rollback
 * on the source needs only the pending connections, which the dump had to remove from their listeners.
 */
void move_images_reinject_socket_queues(struct datapath *dp, const char *app, const char *images, int kind);
/* Calls `fn` for each record in the queue file of a migration or restore. */
void move_images_for_each_queued(const char *app, void (*fn)(void *arg, const struct queued *q), void *arg);
/*
 * When a rollback begins, the supervisor may not have saved the queues yet, or may already have deleted the images. The
 * source therefore opens the file before the dump, and reads it after the thaw. The fd is -1 on failure.
 */
int move_images_open_socket_queue_file(const char *app);
/* After the dump: appends a loss if the target could not reinject the whole file. */
void move_images_check_socket_queues(int fd, json_t *losses);
void move_images_reinject_socket_queues_from_fd(struct datapath *dp, const char *app, int fd, int kind);

#endif
