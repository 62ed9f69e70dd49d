/* SPDX-License-Identifier: GPL-2.0 */
/* Runs the operator's probes and policy as child processes, so that they cannot delay a lease renewal. */
#ifndef SSI_PLACE_CHILD_H
#define SSI_PLACE_CHILD_H

#include "userland/netd/system/loop/spawn.h"

#define CHILD_MS 2000 /* after this time, the child's process group is killed */

/* `argument` and `input` may be NULL. Calls `done` exactly once, possibly before it returns. */
void placement_spawn_operator_program(uv_loop_t *loop, const char *program, const char *argument,
				      const char *input,
				      void (*done)(void *arg, const struct spawn_result *result), void *arg);

#endif
