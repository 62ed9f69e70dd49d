/* SPDX-License-Identifier: GPL-2.0 */
/* Runs the operator's probes and policy as child processes, so that they cannot delay a lease renewal. */
#ifndef SSI_PLACE_CHILD_H
#define SSI_PLACE_CHILD_H

#include <uv.h>

#define CHILD_MS 2000 /* after this time, the child's process group is killed */

/*
 * `output` is the program's standard output, which the callback may modify. `failure` is NULL, or completes
 * a sentence whose subject is the program.
 */
typedef void child_done_fn(void *arg, char *output, const char *failure);
/* `argument` and `input` may be NULL. Calls `done` exactly once, possibly before it returns. */
void child_run(uv_loop_t *loop, const char *program, const char *argument, const char *input,
	       child_done_fn *done, void *arg);

#endif
