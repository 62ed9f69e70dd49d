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
/* Accepts NULL. The thread then frees the address space in the background. */
void address_space_release_reference(struct keeper *k);

#endif
