/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The file operations of shared_storage.h, in the order in which the two nodes run them. Each may block. It
 * replaces the value of every path in `paths`, and the next step takes that result.
 *
 * A probe is an empty file with a random name. No node has looked that name up before, so no cache can answer for it.
 * It is created as near to the top of the mount as both nodes can see it, because a program may watch its own directory.
 */
#ifndef SSI_STORAGE_PROBE_H
#define SSI_STORAGE_PROBE_H

#include <jansson.h>

/* On the other node. A value becomes {"depth", "stamp"?}, or a verdict if the path cannot be reached. */
void storage_probe_locate(json_t *paths);
/* On this node. Such an object becomes {"probe", "below"}, or a verdict if no probe can be created. */
void storage_probe_place(json_t *paths);
/* On the other node. Such an object becomes a verdict. */
void storage_probe_look(json_t *paths);
/* On this node, with the result of storage_probe_place(). */
void storage_probe_remove(json_t *paths);

#endif
