/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What is held here, for people: UNIX connections whose HOME half is ours, and TCP connections over the loopback with an end here. So the
 * first are told by one node, the others by the nodes of both ends, with the same addresses in the same order.
 *
 *	{"kind": "unix" or "tcp", "way": who carries it here, "kernel" or "ssi-streams", "state": "flows", "moves", "waits", "since": Unix time, "ends": [end, end]}
 *	end: {"node", "app": "" where that is not known, "address", "sent": bytes}, of a UNIX socket also
 *	     {"pid": of the program, if known, "inode": of the application's socket that we have}
 *
 *	{"kind": "pipe", the same, "key": it comes twice if both applications have left, "inode", "device", "holder": our pid}
 *
 * Of a UNIX socket and a pipe also {"held_for": the application, "number": of the half, in hex}, by which filters find it.
 *
 * waits: for a way to the other end. Of a UNIX connection the first end is the application's, of a pipe who writes.
 */
#ifndef SSI_STREAMS_LISTING_H
#define SSI_STREAMS_LISTING_H

/* Writes a JSON array, each entry in a line of its own. 0 or -errno. */
int listing_write(int file);

#endif
