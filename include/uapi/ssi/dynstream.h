/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * dynstream: two programs of one machine that talk TCP to each other do so past the network stack.
 *
 * What one of them sends lies in the receive queue of the other when the call returns, and both
 * sockets are as if segments had travelled: so TCP can go on at any moment, with the next byte, and
 * does for whatever is not the simple case.  See kmod/dynstream/README.md for what that is.
 *
 * Nothing happens before control groups are named, in each network namespace by itself.  A
 * connection takes the short way when the sockets of both ends were made in named ones, or below them;
 * a socket that was there before its group was named, and connected or listening, never sends by it.
 *
 * ADD     names a control group, or changes its SPIN.  Those that are gone are forgotten.
 * REMOVE  when it returns, no data of its sockets takes the short way any more, and none is on it.
 *         Their connections go on, and take it again after the next ADD.  0 for one that is not named.
 * GET     how often it was taken and why not, since the namespace began.
 *
 * Requests need CAP_NET_ADMIN, as root of the machine.  The module is in use, and stays, as long as a
 * program has a socket that connected or listened while its control group was named.
 */
#ifndef _UAPI_SSI_DYNSTREAM_H
#define _UAPI_SSI_DYNSTREAM_H

#define SSI_DYNSTREAM_FAMILY  "dynstream"
#define SSI_DYNSTREAM_VERSION 2 /* raised when a meaning changes; additions leave it */

#define SSI_DYNSTREAM_SPIN_MAX 2000 /* microseconds */

enum ssi_dynstream_cmd {
	SSI_DYNSTREAM_CMD_UNSPEC,
	SSI_DYNSTREAM_CMD_ADD,	  /* GROUP [SPIN] */
	SSI_DYNSTREAM_CMD_REMOVE, /* GROUP */
	SSI_DYNSTREAM_CMD_GET,	  /* answers COUNTS */
};

enum ssi_dynstream_attr {
	SSI_DYNSTREAM_A_UNSPEC,
	SSI_DYNSTREAM_A_PAD,
	SSI_DYNSTREAM_A_GROUP,	/* u64: the id of a control group, the inode of its directory */
	SSI_DYNSTREAM_A_COUNTS, /* nest of u64: attribute = enum ssi_dynstream_way + 1 */
	SSI_DYNSTREAM_A_SPIN,	/* u32: microseconds that who has sent looks for an answer before it sleeps */
	__SSI_DYNSTREAM_A_MAX,
};
#define SSI_DYNSTREAM_A_MAX (__SSI_DYNSTREAM_A_MAX - 1)

/* Which way a call that sends has taken: the short one, or TCP's and why. Calls to other machines are not counted. */
#define SSI_DYNSTREAM_WAY_LIST(W)                                                                      \
	W(SHORT, "short", "past the network stack")                                                    \
	W(CALL, "call", "the call asks for more: urgent data, zero copy, more to come")                \
	W(SOCKET, "socket", "a socket has TLS, a filter, timestamps, a rate or a BPF program")         \
	W(ROUTE, "route", "the route does not end on this node, or the port is moving")                \
	W(WATCHED, "watched", "a firewall, capture, trace, tc program or the module dip sees packets") \
	W(PEER, "peer", "the other end is not here, or in no application that takes the short way")    \
	W(BUSY, "busy", "segments are on their way, a half is closed, or an end is at work")           \
	W(FULL, "full", "the other end has no room")

enum ssi_dynstream_way {
#define SSI_DYNSTREAM_WAY_ENUM(name, word, help) SSI_DYNSTREAM_##name,
	SSI_DYNSTREAM_WAY_LIST(SSI_DYNSTREAM_WAY_ENUM)
#undef SSI_DYNSTREAM_WAY_ENUM
		SSI_DYNSTREAM_WAYS,
};

#endif
