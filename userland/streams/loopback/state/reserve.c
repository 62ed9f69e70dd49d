// SPDX-License-Identifier: GPL-2.0
/* Port reservations. In TCP_REPAIR mode, a socket connects and closes without sending any packet. */
#include "userland/streams/loopback/state/reserve.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

#define RANGE "/proc/sys/net/ipv4/ip_local_port_range"

/*
 * Is this an ephemeral port? The range is cached for a second, because an application may have thousands of
 * connections.
 */
bool reserve_is_ephemeral(uint16_t port)
{
	static unsigned int from, to;
	static time_t read_at;
	FILE *f = time(nullptr) == read_at ? nullptr : fopen(RANGE, "re");

	if (f) {
		if (fscanf(f, "%u %u", &from, &to) == 2)
			read_at = time(nullptr);
		fclose(f);
	}
	return port >= from && port <= to;
}

static socklen_t address(const struct loopback_end *e, struct sockaddr_storage *out)
{
	struct sockaddr_in *four = (struct sockaddr_in *)out;
	struct sockaddr_in6 *six = (struct sockaddr_in6 *)out;

	*out = (struct sockaddr_storage){0};
	if (e->addr[10] == 0xff) { /* v4-mapped; see loopback_pair.h */
		four->sin_family = AF_INET;
		four->sin_port = e->port;
		memcpy(&four->sin_addr, e->addr + 12, sizeof(four->sin_addr));
		return sizeof(*four);
	}
	six->sin6_family = AF_INET6;
	six->sin6_port = e->port;
	memcpy(&six->sin6_addr, e->addr, sizeof(six->sin6_addr));
	return sizeof(*six);
}

int reserve_source_port(const struct loopback_pair *p)
{
	struct sockaddr_storage from;
	socklen_t len = address(&p->from, &from);
	_close_ int fd = reserve_is_ephemeral(ntohs(p->from.port))
				 ? socket(from.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0)
				 : -1;
	const int on = TCP_REPAIR_ON;

	if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on)) < 0 ||
	    bind(fd, (const struct sockaddr *)&from, len) < 0)
		return 0;
	return take_fd(fd);
}

int reserve_ports(const struct loopback_pair *p)
{
	struct sockaddr_storage to;
	socklen_t len = address(&p->to, &to);
	int fd = reserve_source_port(p);

	if (fd && connect(fd, (const struct sockaddr *)&to, len) < 0)
		reserve_end(&fd);
	return fd;
}

int reserve_datagrams(const struct loopback_end *at)
{
	struct sockaddr_storage own;
	socklen_t len = address(at, &own);
	_close_ int fd = socket(own.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	return fd < 0 || bind(fd, (const struct sockaddr *)&own, len) < 0 ? 0 : take_fd(fd);
}

void reserve_end(int *fd)
{
	if (*fd > 0)
		close(*fd);
	*fd = 0;
}
