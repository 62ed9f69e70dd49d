/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Detects memory that was remapped to a new address without being marked soft-dirty; see
 * bpf/migrate/remapped.bpf.c. Watches one PID namespace at a time. Not thread-safe.
 */
#ifndef SSI_REMAPPED_H
#define SSI_REMAPPED_H

#include <stdint.h>
#include <sys/types.h>

/*
 * Starts watching the PID namespace of `pid`, unless it is already watched. Returns 0, or -errno if the
 * kernel lacks support.
 */
int remapped_watch(pid_t pid);

/*
 * Returns a timestamp for remapped_since(). It is slightly in the past, because events are recorded with a
 * short delay.
 */
uint64_t remapped_now(void);
/*
 * Returns true if the process `inner` (PID in the watched namespace; 0 for any) has remapped memory since
 * `then`, or if it was not watched for that whole period.
 */
bool remapped_since(pid_t inner, uint64_t then);

#endif
