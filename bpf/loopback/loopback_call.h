/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Rules that decide whether a loopback connection or datagram is handled on this node.
 *
 * An application uses its home's localhost wherever it runs, except for the per-node services. The programs of
 * its current node cannot reach its listeners, unless those listen on the wildcard address.
 */
#ifndef SSI_LOOPBACK_CALL_H
#define SSI_LOOPBACK_CALL_H

#include <linux/types.h>
#include <stdbool.h>

/*
 * In this file, `home` is a number that identifies a remote home node. It is 0 if the home is this node, as
 * it is for every program that is not a netssi application. The upper bits describe the application.
 */
#define LOOPBACK_HOME_NUMBER 0xffff
#define LOOPBACK_HOME_LISTEN 0x40000 /* the application has --listen, so no socket has all addresses */
#define LOOPBACK_SLOT_SHIFT  20 /* the bits from here on number the applications with a remote home, from 1 */
#define LOOPBACK_SLOTS	     4096

static inline bool loopback_same_home(__u32 a, __u32 b)
{
	return !((a ^ b) & LOOPBACK_HOME_NUMBER);
}

/* Does a program with this home use this node's localhost? */
static inline bool loopback_uses_node(__u32 home)
{
	return !(home & LOOPBACK_HOME_NUMBER);
}

struct loopback_listener {
	bool is;
	bool all; /* bound to the wildcard address, not only to loopback */
	__u32 home;
};

/* The services that are per-node for every application: DNS, NTP, chrony, syslog and, for UDP only, StatsD. */
static inline bool loopback_is_node_service(__u16 port, bool datagrams)
{
	return port == 53 || port == 123 || port == 323 || port == 514 || (port == 8125 && datagrams);
}

/* The key of a port that an application has declared with --per-node. */
static inline __u32 loopback_declared_port(__u32 home, __u16 port, bool datagrams)
{
	return home >> LOOPBACK_SLOT_SHIFT << LOOPBACK_SLOT_SHIFT | (__u32)datagrams << 16 | port;
}

/*
 * Return true if the connection is handled locally as usual, false if the responsible node must be looked
 * up. `per_node` means that the port is that of a per-node service for the client.
 */
static inline bool loopback_connect_is_local(__u32 home, bool per_node, struct loopback_listener l)
{
	return l.is && (loopback_same_home(l.home, home) || (per_node && loopback_uses_node(l.home)) ||
			(l.all && loopback_uses_node(home)));
}

/*
 * The same for a datagram. UDP has no connection setup, and replies must be able to return. Local programs
 * therefore cannot reach an application with another home, even on the wildcard address. The exception is a
 * reply from a port that is per-node for the receiver.
 */
static inline bool loopback_datagram_is_local(__u32 home, bool from_per_node, bool to_per_node,
					      struct loopback_listener l)
{
	return l.is && (loopback_same_home(l.home, home) || (to_per_node && loopback_uses_node(l.home)) ||
			(from_per_node && loopback_uses_node(home)));
}

#endif
