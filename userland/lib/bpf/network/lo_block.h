/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Blocks an application's loopback TCP traffic during checkpoint and restore.
 *
 * The two ends of a connection within one application are dumped and restored one after the other. A packet
 * sent in between (queued data, an ACK or a probe) would be known to one end only, or would trigger a
 * reset. Such packets are dropped, and TCP retransmits them later. Connections to the VIP do not need this,
 * because their packets are queued until the application runs. Only one application can be blocked at a
 * time.
 *
 * With LO_BLOCK_BOTH, a frozen socket also cannot send to a program outside the application. Otherwise the
 * peer would acknowledge data that the checkpoint does not record as sent. The restored socket would reject
 * those ACKs, and both ends would stall forever.
 */
#ifndef SSI_LO_BLOCK_H
#define SSI_LO_BLOCK_H

#include "bpf/migrate/lo_block_mode.h"

/* Attaches the filter to `cgroup`, a path relative to `mount`, until lo_block_end(). Returns 0 or -errno. */
int lo_block_begin(const char *mount, const char *cgroup, bool on);
void lo_block_end(void);
/*
 * Returns an fd for lo_block_set(), which other processes can also use, or -1 before lo_block_begin(). The fd
 * is valid until lo_block_end().
 */
int lo_block_fd(void);
int lo_block_set(int fd, enum lo_block_mode way);

#endif
