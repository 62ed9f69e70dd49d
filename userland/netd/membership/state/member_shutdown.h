/* SPDX-License-Identifier: GPL-2.0 */
/*
 * While the cluster is shut down, no application starts. The mark is the setting "shutdown" in `conf`. It lists the
 * boots of up to 16 nodes that were running, so that the leader can tell when they have booted again.
 */
#ifndef SSI_MEMBER_SHUTDOWN_H
#define SSI_MEMBER_SHUTDOWN_H

#include "userland/netd/membership/member.h"

#define MEMBER_SHUTDOWN_KEY "shutdown"

bool member_cluster_is_shut_down(struct member *m);
void member_set_cluster_shutdown(struct member *m, bool on, struct json_t *note, member_done_fn *done,
				 void *arg);
/* Returns true if the mark is set and should be cleared. */
bool member_should_clear_cluster_shutdown(struct member *m);

#endif
