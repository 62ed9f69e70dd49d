/* SPDX-License-Identifier: GPL-2.0 */
/* The way that the segments of a socket would take, and who looks at them there. All but route_may_be_here() under RCU. */
#ifndef DYNSTREAM_ROUTE_H
#define DYNSTREAM_ROUTE_H

#include <net/ipv6.h>
#include <net/sock.h>
#include <ssi/dynstream.h>

struct vip_ports;

static inline bool route_is_ipv4(const struct sock *sk)
{
#if IS_ENABLED(CONFIG_IPV6)
	return sk->sk_family == AF_INET || ipv6_addr_v4mapped(&sk->sk_v6_daddr);
#else
	return true;
#endif
}

/* Is the address of the other end one of this machine? That of a cluster is one of each node. */
bool route_may_be_here(const struct sock *sk);
/* The device that they leave by. NULL: TCP has to look for a route first, or it is no plain one. */
const struct net_device *route_device(struct sock *sk);
/* SHORT, ROUTE or WATCHED. With SHORT `ports` may be taken: vip_ports_put(). No spinlock is held. */
enum ssi_dynstream_way route_way(const struct sock *sk, const struct net_device *dev,
				 struct vip_ports *ports);

#endif
