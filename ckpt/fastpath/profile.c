// SPDX-License-Identifier: GPL-2.0
/*
 * Reads the options of one socket on behalf of all sockets for which the iterator reports the same hash.
 * Common options are migrated. Every other option number is compared with a new socket, and a difference
 * leaves the sockets to CRIU and sockets/options.c, so this file does not need to know what those migrate.
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "ckpt/fastpath/export.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

struct option_name {
	int level, name;
};

/* They are set in this order. IP_TOS also changes SO_PRIORITY. */
static const struct option_name migrated[] = {
	{SOL_IP, IP_TOS},
	{SOL_IP, IP_TTL},
	{SOL_IP, IP_MTU_DISCOVER},
	{SOL_IP, IP_FREEBIND},
	{SOL_IP, IP_BIND_ADDRESS_NO_PORT},
	{SOL_IPV6, IPV6_V6ONLY},
	{SOL_IPV6, IPV6_TCLASS},
	{SOL_IPV6, IPV6_UNICAST_HOPS},
	{SOL_SOCKET, SO_PRIORITY},
	{SOL_SOCKET, SO_MARK},
	{SOL_SOCKET, SO_KEEPALIVE},
	{SOL_SOCKET, SO_LINGER},
	{SOL_SOCKET, SO_OOBINLINE},
	{SOL_SOCKET, SO_REUSEPORT},
	{SOL_SOCKET, SO_RCVLOWAT},
	{SOL_SOCKET, SO_RCVTIMEO},
	{SOL_SOCKET, SO_SNDTIMEO},
	{SOL_TCP, TCP_NODELAY},
	{SOL_TCP, TCP_KEEPIDLE},
	{SOL_TCP, TCP_KEEPINTVL},
	{SOL_TCP, TCP_KEEPCNT},
	{SOL_TCP, TCP_USER_TIMEOUT},
	{SOL_TCP, TCP_NOTSENT_LOWAT},
	{SOL_TCP, TCP_CONGESTION},
};

static_assert(ARRAY_SIZE(migrated) <= FASTPATH_OPTIONS, "a profile holds all migrated options");

static const struct option_name not_compared[] = {
	/* The iterator exports these for each connection. */
	{SOL_SOCKET, SO_REUSEADDR},
	{SOL_SOCKET, SO_SNDBUF},
	{SOL_SOCKET, SO_RCVBUF},
	{SOL_SOCKET, SO_BUF_LOCK},
	{SOL_TCP, TCP_MAXSEG},
	{SOL_TCP, TCP_WINDOW_CLAMP},
	{SOL_TCP, TCP_TIMESTAMP},
	{SOL_TCP, TCP_QUEUE_SEQ},
	/* These are other names for migrated options. */
	{SOL_SOCKET, SO_RCVTIMEO_NEW},
	{SOL_SOCKET, SO_SNDTIMEO_NEW},
	{SOL_IPV6, IPV6_FREEBIND},
	/* Reading these changes the socket. */
	{SOL_SOCKET, SO_ERROR},
	{SOL_SOCKET, SO_COOKIE},
	{SOL_TCP, TCP_SAVED_SYN},
	{SOL_TCP, TCP_ZEROCOPY_RECEIVE},
	/* These report the state of the connection. */
	{SOL_SOCKET, SO_PEERNAME},
	{SOL_SOCKET, SO_PEERSEC},
	{SOL_SOCKET, SO_INCOMING_CPU},
	{SOL_SOCKET, SO_INCOMING_NAPI_ID},
	{SOL_SOCKET, SO_MEMINFO},
	{SOL_TCP, TCP_INFO},
	{SOL_TCP, TCP_CC_INFO},
	{SOL_TCP, TCP_QUICKACK},
	{SOL_IP, IP_PKTOPTIONS},
	{SOL_IP, IP_MTU},
	{SOL_IP, IP_MULTICAST_TTL},
	{SOL_IP, 52}, /* IP_PROTOCOL */
	{SOL_IPV6, IPV6_ADDRFORM},
	{SOL_IPV6, IPV6_2292PKTOPTIONS},
	{SOL_IPV6, IPV6_MULTICAST_IF},
	{SOL_IPV6, IPV6_MULTICAST_HOPS},
	{SOL_IPV6, IPV6_MTU},
	{SOL_IPV6, IPV6_PATHMTU},
	/* A connection inherits these from its listener, but they affect only the handshake. */
	{SOL_TCP, TCP_DEFER_ACCEPT},
	{SOL_TCP, TCP_FASTOPEN},
	{SOL_TCP, TCP_FASTOPEN_KEY},
	{SOL_TCP, TCP_FASTOPEN_NO_COOKIE},
	{SOL_TCP, TCP_SAVE_SYN},
	/* These numbers belong to ip6tables. */
	{SOL_IPV6, 64},
	{SOL_IPV6, 65},
	{SOL_IPV6, 68},
	{SOL_IPV6, 69},
};

/* The last option that is compared at each level. */
static const struct option_name last[] = {{SOL_SOCKET, 83}, {SOL_TCP, 46}, {SOL_IP, 52}, {SOL_IPV6, 78}};

static bool is_among(const struct option_name *list, size_t n, int level, int name)
{
	while (n && (list[n - 1].level != level || list[n - 1].name != name))
		n--;
	return n;
}

/* Returns 0 or errno. The length is 0 after an error. */
static int read_option(int fd, int level, int name, struct fastpath_sockopt *o)
{
	socklen_t len = sizeof(o->value);

	*o = (struct fastpath_sockopt){.level = (uint16_t)level, .name = (uint16_t)name};
	if (getsockopt(fd, level, name, o->value, &len) < 0)
		return errno;
	o->len = len < sizeof(o->value) ? len : sizeof(o->value);
	return 0;
}

static bool differs(int fd, int fresh, int level, int name)
{
	struct fastpath_sockopt is, usual;

	if (is_among(migrated, ARRAY_SIZE(migrated), level, name) ||
	    is_among(not_compared, ARRAY_SIZE(not_compared), level, name))
		return false;
	return read_option(fd, level, name, &is) != read_option(fresh, level, name, &usual) ||
	       memcmp(&is, &usual, sizeof(is)) != 0;
}

void fastpath_export_read_sockopts(int fd, struct fastpath_sockopt_set *p)
{
	*p = (struct fastpath_sockopt_set){0};
	for (size_t i = 0; i < ARRAY_SIZE(migrated); i++)
		read_option(fd, migrated[i].level, migrated[i].name, &p->option[i]);
}

bool fastpath_export_read_sockopts_if_supported(int fd, bool ipv6, struct fastpath_sockopt_set *p)
{
	_close_ int fresh = socket(ipv6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fresh < 0)
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(last); i++)
		for (int name = 1; name <= last[i].name && (ipv6 || last[i].level != SOL_IPV6); name++)
			if (differs(fd, fresh, last[i].level, name))
				return false;
	fastpath_export_read_sockopts(fd, p);
	return true;
}
