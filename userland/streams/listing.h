/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the relayed connections for `netctl streams`. A node lists a UNIX connection or pipe if its remote program is an
 * application, and every loopback TCP connection. Two nodes that list one connection have its ends in the same order. Each
 * entry has these keys:
 *   kind   "unix", "pipe" or "tcp"
 *   way    "kernel" or "ssi-streams": which of them relays the data on this node
 *   state  "flows", "moves" (migrating) or "waits" (no path to the other end yet)
 *   since  Unix time
 *   ends   two objects with "node", "app" ("" if unknown), "address" and "sent" (bytes)
 *
 * The first end of a pipe is its writer. If ssi-streams knows the local program as an application, the entry has a "key".
 * Otherwise it has "via", which is this node, and:
 *   - For a UNIX socket, the first end is the remote one and adds "inode" (of the socket held here). The second end adds
 *     "pid" (of the local program, if known).
 *   - A pipe adds "inode", "device", "holder" (the PID of ssi-streams) and "key", which appears twice if the pipe joins two
 *     remote programs.
 *
 * Filters find an endpoint by "held_for" (the remote application), "carrier" (its node) and "number" (its ID, in hex).
 */
#ifndef SSI_STREAMS_LISTING_H
#define SSI_STREAMS_LISTING_H

/* Write a JSON array with one entry per line. Return 0 or -errno. */
int listing_write(int file);

#endif
