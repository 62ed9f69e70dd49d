/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Rules that decide whether a loopback connection or datagram is handled on this node. An application keeps
 * the localhost of its home node, where it was first started, even while it runs elsewhere. Programs of the
 * node it currently runs on cannot reach its listeners, unless those listen on the wildcard address.
 */
#ifndef SSI_LOOPBACK_CALL_H
#define SSI_LOOPBACK_CALL_H

#include <linux/types.h>
#include <stdbool.h>

/*
 * In this file, `home` is a number that identifies a remote home node. It is 0 if the home is this node, as
 * it is for every program that is not a netssi application.
 */
struct loopback_listener {
	bool is;
	bool all; /* bound to the wildcard address, not only to loopback */
	__u32 home;
};

/* Services that always stay node-local: DNS, NTP, chrony, syslog and, for UDP only, StatsD. */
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
	if (home && loopback_is_node_service(port, false))
		return true;
	return l.is && (l.home == home || (l.all && !home));
}

/*
 * The same for a datagram. UDP has no connection setup, and replies must be able to return. Local programs
 * therefore cannot reach an application with another home node, even on the wildcard address. The exception
 * is a reply from a node-local service.
 */
static inline bool loopback_datagram_is_local(__u32 home, __u16 from, __u16 to, struct loopback_listener l)
{
	if (home && loopback_is_node_service(to, true))
		return true;
	return l.is && (l.home == home || loopback_is_node_service(from, true));
}

#endif
