/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps an address space after its process has exited or called exec, so that its page tables can still be scanned.
 * The kernel holds a reference while a write to /proc/PID/mem is in progress. A thread of the tracker begins such a
 * write from a buffer whose page fault is not resolved. The death of the tracker releases all address spaces.
 */
#ifndef SSI_CKPT_MEMORY_KEEPER_H
#define SSI_CKPT_MEMORY_KEEPER_H

#include <sys/types.h>

/* Returns NULL on failure. Calls must not overlap. */
struct keeper *address_space_hold_reference(pid_t pid);
/*
 * The thread cannot leave the kernel to obey a stop signal or a freeze of the tracker. It repeats its page fault without
 * sleeping instead, even after the tracker has continued. Returns the replacement of such a keeper, or else `k`, which
 * may be NULL. Calls must not overlap with those of the function above.
 */
struct keeper *address_space_renew_if_busy(struct keeper *k);
/* Accepts NULL. The thread then frees the address space in the background. */
void address_space_release_reference(struct keeper *k);

#endif
