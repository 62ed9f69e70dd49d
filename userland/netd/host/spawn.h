/* SPDX-License-Identifier: GPL-2.0 */
/* Starts helper programs whose exit status netd does not need. */
#ifndef SSI_SPAWN_H
#define SSI_SPAWN_H

#include <uv.h>

/*
 * Runs `argv` in a new session with `input` as its stdin, and with netd's stderr as its stdout and stderr.
 * The child is reaped, but does not delay netd's shutdown. Returns 0 or -errno.
 */
int spawn_detached(uv_loop_t *loop, char **argv, int input);

#endif
