/* SPDX-License-Identifier: GPL-2.0 */
/* Saves and recreates single System V IPC objects in the caller's IPC namespace. */
#ifndef SSI_IPC_OBJECT_H
#define SSI_IPC_OBJECT_H

#include "ipc_file.h"

extern const char *const ipc_kind_names[IPC_KINDS]; /* "shm", "sem", "msg" */

/*
 * Writes the object h->id of kind h->kind without changing it, and completes *h. Returns 0 or -errno:
 * -EINVAL or -EIDRM if it does not exist, and -EAGAIN if a queue changed meanwhile.
 */
int ipc_object_save(struct ipc_header *h, struct ipc_writer *w);

/*
 * Creates the object, with its saved identifier unless `new_id` is set. Returns the identifier, or -errno
 * after removing the incomplete object: -EEXIST if the key is taken, -EBUSY if the identifier is.
 */
int ipc_object_load(const struct ipc_file *f, bool new_id);

#endif
