/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Look up the connection, or else the listener, for a TCP segment. Newer kernels do not take the hashinfo
 * argument.
 */
#ifndef SSI_COMPAT_LOOKUP_H
#define SSI_COMPAT_LOOKUP_H

#include <net/inet6_hashtables.h>
#include <net/inet_hashtables.h>

#ifdef SSI_TCP_LOOKUP_WANTS_TABLE
#define ssi_tcp_lookup_any(net, ...)  __inet_lookup(net, (net)->ipv4.tcp_death_row.hashinfo, __VA_ARGS__)
#define ssi_tcp_lookup_any6(net, ...) __inet6_lookup(net, (net)->ipv4.tcp_death_row.hashinfo, __VA_ARGS__)
#else
#define ssi_tcp_lookup_any(net, ...)  __inet_lookup(net, __VA_ARGS__)
#define ssi_tcp_lookup_any6(net, ...) __inet6_lookup(net, __VA_ARGS__)
#endif

#endif
