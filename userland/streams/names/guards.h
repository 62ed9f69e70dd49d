/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Refuses the programs of other homes at the sockets of this node's visitors. bpf/loopback/unix_access.bpf.c does that for
 * every way to a socket, but needs BPF LSM. These guards only match the listed names.
 */
#ifndef SSI_STREAMS_GUARDS_H
#define SSI_STREAMS_GUARDS_H

void guards_update(void);

#endif
