/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides whether a dump may use the fast path for TCP connections (ckpt/fastpath/fastpath.h). Each node
 * that may restore the images must agree, and so must the source. A node agrees if its present CRIU has passed
 * the trial (check/criu_trial.h).
 */
#ifndef SSI_MIGRATION_FASTPATH_AGREEMENT_H
#define SSI_MIGRATION_FASTPATH_AGREEMENT_H

#include <jansson.h>
#include <stdint.h>

struct netd;
struct step_runner;

#define MOVE_FASTPATH_ANY_NODE 0 /* the target of a checkpoint */

int move_tcp_fastpath_init(struct netd *n);
/*
 * A step's request, as in steps.h. *allowed is true if the application has enough connections. It is cleared
 * unless all nodes agree, and the step never fails.
 */
bool move_tcp_fastpath_negotiate(struct step_runner *s, bool *allowed, uint32_t target);

#endif
