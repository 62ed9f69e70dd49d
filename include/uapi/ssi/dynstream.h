/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * The generic netlink interface of the dynstream module's TCP bypass, which lets TCP connections between
 * programs on one machine skip the network stack.
 *
 * When a send call returns, the data is in the peer's receive queue, and both sockets are updated as if
 * segments had been exchanged. Regular TCP can therefore take over at any byte, and it handles everything
 * except the simple case described in kmod/dynstream/README.md.
 *
 * The bypass is enabled for individual cgroups, separately in each network namespace. A connection uses it
 * if both sockets were created in or below registered cgroups. A socket that was connected or listening
 * before its cgroup was registered never sends through the bypass.
 *
 * ADD     Registers a cgroup or changes its SPIN. Entries of deleted cgroups are removed.
 * REMOVE  Unregisters a cgroup, and succeeds if it is not registered. On return, no data of its
 *         sockets is in the bypass. They continue over regular TCP until the next ADD.
 * GET     Returns how many sends in the namespace used the bypass, and why the others did not.
 *
 * Requests need CAP_NET_ADMIN in the initial user namespace. The module cannot be unloaded while a program
 * has a socket that connected or listened while its cgroup was registered.
 */
#ifndef _UAPI_SSI_DYNSTREAM_H
#define _UAPI_SSI_DYNSTREAM_H

#define SSI_DYNSTREAM_FAMILY  "dynstream"
#define SSI_DYNSTREAM_VERSION 2 /* raised for incompatible changes, not for additions */

#define SSI_DYNSTREAM_SPIN_MAX 2000 /* microseconds */

enum ssi_dynstream_cmd {
	SSI_DYNSTREAM_CMD_UNSPEC,
	SSI_DYNSTREAM_CMD_ADD,	  /* GROUP [SPIN] */
	SSI_DYNSTREAM_CMD_REMOVE, /* GROUP */
	SSI_DYNSTREAM_CMD_GET,	  /* replies with COUNTS */
};

enum ssi_dynstream_attr {
	SSI_DYNSTREAM_A_UNSPEC,
	SSI_DYNSTREAM_A_PAD,
	SSI_DYNSTREAM_A_GROUP,	/* u64: cgroup ID, which is the inode number of its directory */
	SSI_DYNSTREAM_A_COUNTS, /* nested u64, type = enum ssi_dynstream_way + 1 */
	SSI_DYNSTREAM_A_SPIN,	/* u32: microseconds that a sender busy-polls for a reply before sleeping */
	__SSI_DYNSTREAM_A_MAX,
};
#define SSI_DYNSTREAM_A_MAX (__SSI_DYNSTREAM_A_MAX - 1)

/*
 * The path of a send call: the bypass (SHORT), or regular TCP for one of these reasons. Sends to other
 * machines are not counted.
 */
#define SSI_DYNSTREAM_WAY_LIST(W)                                                                  \
	W(SHORT, "short", "bypassed the network stack")                                            \
	W(CALL, "call", "the call uses urgent data, zero copy, MSG_MORE or the like")              \
	W(SOCKET, "socket", "a socket has TLS, a filter, timestamps, pacing or a BPF program")     \
	W(ROUTE, "route", "the route does not end on this node, or the port is migrating")         \
	W(WATCHED, "watched", "a firewall, capture, trace, tc program or security policy applies") \
	W(PEER, "peer", "the peer is remote or its application does not use the TCP bypass")       \
	W(BUSY, "busy", "segments are in flight, or a socket is half-closed or locked")            \
	W(FULL, "full", "the peer's receive buffer is full")

enum ssi_dynstream_way {
#define SSI_DYNSTREAM_WAY_ENUM(name, word, help) SSI_DYNSTREAM_##name,
	SSI_DYNSTREAM_WAY_LIST(SSI_DYNSTREAM_WAY_ENUM)
#undef SSI_DYNSTREAM_WAY_ENUM
		SSI_DYNSTREAM_WAYS,
};

#endif
