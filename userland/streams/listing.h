/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the relayed connections for `netctl streams`. A UNIX connection is listed only by the node that has
 * its HOME proxy endpoint. A loopback TCP connection is listed by the nodes of both ends, with the same
 * addresses in the same order. Each entry has these keys:
 *   kind   "unix", "pipe" or "tcp"
 *   way    "kernel" or "ssi-streams": which of them relays the data on this node
 *   state  "flows", "moves" (migrating) or "waits" (no path to the other end yet)
 *   since  Unix time
 *   ends   two objects with "node", "app" ("" if unknown), "address" and "sent" (bytes)
 *
 * For a UNIX socket, the first end is the application's and adds "inode" (of the application's socket held
 * here). The second end adds "pid" (of the peer program, if known).
 *
 * For a pipe, the first end is the writer. The entry adds "inode", "device", "holder" (the PID of
 * ssi-streams) and "key", which appears twice if the applications at both ends have migrated.
 *
 * UNIX sockets and pipes also have "held_for" (the application) and "number" (of the proxy endpoint, in
 * hex), which filters use to find them.
 */
#ifndef SSI_STREAMS_LISTING_H
#define SSI_STREAMS_LISTING_H

/* Write a JSON array with one entry per line. Return 0 or -errno. */
int listing_write(int file);

#endif
