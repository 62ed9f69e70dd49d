/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Deletes stale conntrack entries. When a connection migrates back to a node, its sequence numbers are far
 * ahead of that node's entry, and conntrack would mark its packets as invalid. Event loop thread only.
 */
#ifndef SSI_CONNTRACK_H
#define SSI_CONNTRACK_H

#include <stdbool.h>
#include <stdint.h>

#include "ipaddr.h"

/*
 * Deletes the entries of `vip` for which `forget` returns true, given the local port. Returns their number
 * or -errno.
 */
int conntrack_forget(const struct ipaddr *vip, bool (*forget)(void *arg, uint8_t proto, uint16_t port),
		     void *arg);

#endif
