/* SPDX-License-Identifier: GPL-2.0 */
/* Removes the writable layers of container images that a killed supervisor or a crash has left behind. */
#ifndef SSI_LAYER_SWEEP_H
#define SSI_LAYER_SWEEP_H

#include <uv.h>

/* Starts a sweep in a worker thread, or another one after the current sweep. */
void layer_sweep(uv_loop_t *loop);

#endif
