/* SPDX-License-Identifier: GPL-2.0 */
/* Loads bpf/loopback/loopback_bind.bpf.c, which applies to all programs of the node until this process exits. */
#ifndef SSI_BIND_GUARD_H
#define SSI_BIND_GUARD_H

#include <stdint.h>

/* The arguments are the fds of the maps in loopback.bpf.c. Returns 0 or -errno. */
int bind_guard_load(int guests, int declared_ports);
void bind_guard_end(void);
/* Adds or removes a key of loopback_bind.h. The first one attaches the programs. Returns 0 or -errno. */
int bind_guard_set(uint64_t key, bool on);

#endif
