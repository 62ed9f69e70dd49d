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
 * With HUSH_BOTH, a frozen socket also cannot send to a program outside the application. Otherwise the peer
 * would acknowledge data that the checkpoint does not record as sent. The restored socket would reject
 * those ACKs, and both ends would stall forever.
 */
#ifndef SSI_HUSH_H
#define SSI_HUSH_H

#include <stdbool.h>

#include "bpf/hush_way.h"

/* Attaches the filter to `cgroup`, a path relative to `mount`, until hush_end(). Returns 0 or -errno. */
int hush_begin(const char *mount, const char *cgroup, bool on);
void hush_end(void);
/*
 * Returns an fd for hush_set(), which other processes can also use, or -1 before hush_begin(). The fd is
 * valid until hush_end().
 */
int hush_fd(void);
int hush_set(int fd, enum hush_way way);

#endif
