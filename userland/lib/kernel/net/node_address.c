// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/net/node_address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"

union address {
	struct sockaddr any;
	struct sockaddr_in four;
	struct sockaddr_in6 six;
};

static union address address_of(const struct in6_addr *a, uint16_t port)
{
	if (IN6_IS_ADDR_V4MAPPED(a))
		return (union address){.four = {AF_INET, htons(port), {a->s6_addr32[3]}, {0}}};
	return (union address){.six = {.sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = *a}};
}

bool node_address_parse(const char *text, struct in6_addr *address)
{
	*address = (struct in6_addr){.s6_addr32[2] = htonl(0xffff)};
	return inet_pton(AF_INET, text, &address->s6_addr32[3]) == 1 ||
	       inet_pton(AF_INET6, text, address) == 1;
}

/* The socket takes no port, so netd does not take it for a server. Returns its fd or -errno. */
static int open_bound(const union address *at)
{
	_close_ int fd = socket(at->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0 || setsockopt(fd, SOL_IP, IP_BIND_ADDRESS_NO_PORT, &(int){1}, sizeof(int)) < 0 ||
	    bind(fd, &at->any, sizeof(*at)) < 0)
		return -errno;
	return take_fd(fd);
}

static bool interface_lacks_address(const struct in6_addr *address, unsigned int interface)
{
	union address at = address_of(address, 0);
	_close_ int fd = -1;

	if (interface)
		at.six.sin6_scope_id = interface;
	fd = open_bound(&at);
	return fd == -EADDRNOTAVAIL;
}

bool node_lacks_address(const struct in6_addr *address)
{
	struct if_nameindex *all = IN6_IS_ADDR_LINKLOCAL(address) ? if_nameindex() : nullptr;
	bool lacks = true;

	if (!all)
		return interface_lacks_address(address, 0);
	for (const struct if_nameindex *i = all; lacks && i->if_index; i++)
		lacks = interface_lacks_address(address, i->if_index);
	if_freenameindex(all);
	return lacks;
}

bool node_lacks_route(const struct in6_addr *from, const struct in6_addr *to)
{
	const union address local = address_of(from, 0), remote = address_of(to, 1);
	_close_ int fd = open_bound(&local);

	if (fd < 0)
		return false;
	setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &(int){1}, sizeof(int));
	return connect(fd, &remote.any, sizeof(remote)) < 0 && errno != EAGAIN; /* EAGAIN: no port is free */
}
