/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_LEFTOVERS_H
#define SSI_LEFTOVERS_H

/*
 * Implements `netd --cleanup`: removes the kernel state left by an earlier netd and prints each item
 * removed. Refuses to run while netd is running. Returns the exit status: 0 if nothing is left, otherwise
 * 1.
 */
int cleanup_leftover_kernel_state(void);
/* Implements `netd --unload-core`, which leaves the data path in place. Returns the exit status. */
int cleanup_unload_core_module(void);

#endif
