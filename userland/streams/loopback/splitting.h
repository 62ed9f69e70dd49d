/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Handles the supervisor's requests (lib/proto/relay/streams.h) when an application with loopback connections
 * migrates to or from this node.
 */
#ifndef SSI_STREAMS_SPLITTING_H
#define SSI_STREAMS_SPLITTING_H

#include <stdint.h>

#include "userland/lib/proto/relay/streams.h"

/*
 * Register the connections listed in file. op is STREAMS_PART on the source node and STREAMS_MEET on the
 * target node, where `marks` is the `inode` of the request. Return 0, or -errno with no state changed.
 */
int splitting_begin(const char *app, enum streams_op op, int file, bool marks);
/*
 * Apply the outcome of a migration. op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. node is the target node
 * for _WENT, or NULL if unknown.
 */
void splitting_over(const char *app, enum streams_op op, const char *node);
/* Do the work that splitting_over() deferred. Return the time of the next call. */
int64_t splitting_turn(int64_t now_ms);

#endif
