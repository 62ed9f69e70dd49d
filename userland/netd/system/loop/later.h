/* SPDX-License-Identifier: GPL-2.0 */
/* Calls a function once after a delay. A pending call does not delay netd's shutdown. */
#ifndef SSI_LATER_H
#define SSI_LATER_H

#include <uv.h>

struct later;
typedef void later_fn(void *arg);

/* The result is valid until `fn` is called, and is needed only to cancel the call. */
struct later *deferred_call_schedule(uv_loop_t *loop, uint64_t ms, later_fn *fn, void *arg);
/* *l may be NULL, and is set to NULL. */
void deferred_call_cancel(struct later **l);

#endif
