/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Rules that decide whether a loopback connection or datagram is handled on this node.
 *
 * In the mode auto, an application shares the localhost of the node where it runs, and only ports without a
 * local listener lead to its home node. In the mode follow, it uses only its home node's localhost, and
 * local programs cannot reach its listeners, unless those listen on the wildcard address.
 */
#ifndef SSI_LOOPBACK_CALL_H
#define SSI_LOOPBACK_CALL_H

#include <linux/types.h>
#include <stdbool.h>

/*
 * In this file, `home` is a number that identifies a remote home node. It is 0 if the home is this node, as
 * it is for every program that is not a netssi application. Flags may be added to the number.
 */
#define LOOPBACK_HOME_NUMBER 0xffff
#define LOOPBACK_HOME_AUTO   0x10000 /* the application also uses this node's localhost */
#define LOOPBACK_HOME_LOCAL  0x20000 /* struct loopback_way only: this node's rules accept the connection */
#define LOOPBACK_HOME_LISTEN 0x40000 /* the application has --listen, so no socket has all addresses */

static inline bool loopback_same_home(__u32 a, __u32 b)
{
	return !((a ^ b) & LOOPBACK_HOME_NUMBER);
}

/* Does a program with this home use this node's localhost? */
static inline bool loopback_uses_node(__u32 home)
{
	return !(home & LOOPBACK_HOME_NUMBER) || home & LOOPBACK_HOME_AUTO;
}

/* Do two programs on this node see each other's loopback sockets? */
static inline bool loopback_shared(__u32 a, __u32 b)
{
	return loopback_same_home(a, b) || (loopback_uses_node(a) && loopback_uses_node(b));
}

struct loopback_listener {
	bool is;
	bool all; /* bound to the wildcard address, not only to loopback */
	__u32 home;
};

/* Services that stay node-local in the mode follow: DNS, NTP, chrony, syslog and, for UDP only, StatsD. */
static inline bool loopback_is_node_service(__u16 port, bool datagrams)
{
	return port == 53 || port == 123 || port == 323 || port == 514 || (port == 8125 && datagrams);
}

/*
 * Return true if the connection is handled locally as usual, false if the responsible node must be looked
 * up.
 */
static inline bool loopback_connect_is_local(__u32 home, __u16 port, struct loopback_listener l)
{
	if (!loopback_uses_node(home) && loopback_is_node_service(port, false))
		return true;
	return l.is && (loopback_shared(l.home, home) || (l.all && loopback_uses_node(home)));
}

/*
 * The same for a datagram. UDP has no connection setup, and replies must be able to return. Local programs
 * therefore cannot reach an application that uses only another home node, even on the wildcard address. The
 * exception is a reply from a node-local service.
 */
static inline bool loopback_datagram_is_local(__u32 home, __u16 from, __u16 to, struct loopback_listener l)
{
	if (!loopback_uses_node(home) && loopback_is_node_service(to, true))
		return true;
	return l.is && (loopback_shared(l.home, home) || loopback_is_node_service(from, true));
}

#endif
