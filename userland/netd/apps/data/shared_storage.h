/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Proves with a probe file that two nodes have the same directory or file. The type of the file system cannot show that,
 * because one of the nodes may be the file server, or each may mount another export. Inode numbers agree on cloned machines.
 */
#ifndef SSI_SHARED_STORAGE_H
#define SSI_SHARED_STORAGE_H

#include <jansson.h>
#include <stdint.h>

struct netd;

/*
 * `verdicts` is borrowed, and has a value for each path:
 *
 *   true    `node` has the same one. Where no probe can be created, that includes a regular file with the same inode and ctime.
 *   false   It has another one, or none.
 *   a text  Nothing could be proved for this reason, such as a read-only or hung file system.
 */
typedef void shared_storage_fn(void *arg, json_t *verdicts);
/* `paths` is a borrowed array of absolute paths. Calls `done` once, later and within 20 s, unless netd stops. */
void shared_storage_prove(struct netd *n, uint32_t node, json_t *paths, shared_storage_fn *done, void *arg);

int shared_storage_register_handlers(struct netd *n);

#endif
