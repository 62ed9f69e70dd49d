/* SPDX-License-Identifier: GPL-2.0 */
/* Loads bpf/migrate/deadlines.bpf.c, which reports the remaining time of interrupted system calls. */
#ifndef SSI_DEADLINES_H
#define SSI_DEADLINES_H

/*
 * Records deadlines until the calling process exits. Returns the ID of the iterator program, or 0 if the
 * kernel cannot load it.
 */
unsigned int deadlines_watch(void);

#endif
