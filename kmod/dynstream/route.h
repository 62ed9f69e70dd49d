/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Check the path that a socket's segments would take for hooks that would see them. All functions except
 * route_may_be_here() require RCU.
 */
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

/* Return true if the peer's address is local to this machine. A VIP is local on every node. */
bool route_may_be_here(const struct sock *sk);
/*
 * Return the socket's output device, or NULL if the cached route is missing or stale, or uses IPsec or a
 * tunnel.
 */
struct net_device *route_device(struct sock *sk);
/*
 * Returns SSI_DYNSTREAM_SHORT, _ROUTE or _WATCHED. After SHORT, release `ports` with vip_ports_put(). No
 * spinlock may be held.
 */
enum ssi_dynstream_way route_way(const struct sock *sk, const struct net_device *dev,
				 struct vip_ports *ports);

#endif
