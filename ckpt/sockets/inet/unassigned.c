// SPDX-License-Identifier: GPL-2.0
#include "ckpt/sockets/inet/unassigned.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "ckpt/proc/peers.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/kernel/net/node_address.h"
#include "userland/lib/util/cleanup.h"

bool address_is_node_specific(const struct in6_addr *address)
{
	return !IN6_IS_ADDR_UNSPECIFIED(address) && !inet_address_is_loopback(address) &&
	       (!IN6_IS_ADDR_V4MAPPED(address) || address->s6_addr32[3]);
}

bool socket_is_restorable_without_local_address(const struct open_socket *s)
{
	struct in6_addr local;

	if ((s->family != AF_INET && s->family != AF_INET6) ||
	    (socket_is_tcp(s) && s->state != TCP_LISTEN && s->state != TCP_CLOSE))
		return false;
	memcpy(&local, s->local, sizeof(local));
	return address_is_node_specific(&local) &&
	       (s->flags & OPEN_SOCKET_FREEBIND || node_lacks_address(&local));
}

int socket_nonlocal_addresses_save(const struct ckpt_fd_list *all, const char *dir)
{
	const struct open_socket *last = nullptr; /* thousands of sockets may have the same address */
	_fclose_ FILE *list = nullptr;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" UNASSIGNED_FILE, dir);
	for (size_t i = 0; i < all->n; i++) {
		const struct open_socket *s = &all->fd[i].socket;

		if (last && last->state == s->state && last->flags == s->flags &&
		    last->protocol == s->protocol && memcmp(last->local, s->local, sizeof(s->local)) == 0)
			continue;
		last = s;
		if (!socket_is_restorable_without_local_address(s))
			continue;
		list = list ?: fopen(path, "we");
		if (!list || fwrite(s->local, sizeof(s->local), 1, list) != 1)
			return -errno;
	}
	return list && fflush(list) != 0 ? -errno : 0;
}
