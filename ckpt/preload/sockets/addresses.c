// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore. CRIU binds and connects a socket before it sets the options that allow
 * its addresses, so a call that fails is repeated with such an option. A per-node daemon may be missing.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/preload/plugin.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/paths.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/inet/unassigned.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/cleanup.h"

static bool is_unassigned(const struct sockaddr *name)
{
	int dir = criu_get_image_dir ? criu_get_image_dir() : -1;
	_close_ int list = openat(dir, UNASSIGNED_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	struct in6_addr address = {.s6_addr32[2] = htonl(0xffff)}, listed;

	if (name->sa_family == AF_INET)
		address.s6_addr32[3] = ((const struct sockaddr_in *)name)->sin_addr.s_addr;
	else if (name->sa_family == AF_INET6)
		address = ((const struct sockaddr_in6 *)name)->sin6_addr;
	while (list >= 0 && read(list, &listed, sizeof(listed)) == sizeof(listed))
		if (IN6_ARE_ADDR_EQUAL(&listed, &address))
			return true;
	return false;
}

static int call_with_option(long call, int fd, const struct sockaddr *name, socklen_t len, int level,
			    int option)
{
	int result, saved;

	sockopt_set(fd, level, option, 1);
	result = (int)syscall(call, fd, name, len);
	saved = errno;
	sockopt_set(fd, level, option, 0);
	errno = saved;
	return result;
}

static bool is_path(const struct sockaddr_un *at, socklen_t len)
{
	return len > sizeof(at->sun_family) && len <= sizeof(*at) && at->sun_family == AF_UNIX &&
	       *at->sun_path;
}

EXPORTED int bind(int fd, __CONST_SOCKADDR_ARG at, socklen_t len)
{
	int result;

	hook_record_call(HOOK_BIND);
	if (is_path(at.__sockaddr_un__, len)) {
		errno = -socket_path_bind(fd, at.__sockaddr_un__, len);
		return errno ? -1 : 0;
	}
	result = (int)syscall(SYS_bind, fd, at.__sockaddr__, len);
	if (result == 0 || errno != EADDRNOTAVAIL)
		return result;
	if (is_unassigned(at.__sockaddr__))
		return call_with_option(SYS_bind, fd, at.__sockaddr__, len, SOL_IP, IP_TRANSPARENT);
	errno = EADDRNOTAVAIL;
	return -1;
}

static bool has_unassigned_address(int fd)
{
	struct sockaddr_storage at = {0};
	socklen_t len = sizeof(at);

	return getsockname(fd, (struct sockaddr *)&at, &len) == 0 && is_unassigned((struct sockaddr *)&at);
}

/* CRIU turns "no group" into group 32, to which the program would then send all its requests. */
static int connect_netlink(int fd, struct sockaddr_nl to)
{
	to.nl_groups &= ~(1U << 31);
	return (int)syscall(SYS_connect, fd, &to, sizeof(to));
}

/* The socket then behaves as after the daemon's exit: one send() fails with ECONNREFUSED, and it can connect again. */
static int connect_to_closed_peer(int fd)
{
	_close_ int peer = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct sockaddr_storage at = {.ss_family = AF_UNIX};
	socklen_t len = sizeof(at);

	if (peer < 0 || syscall(SYS_bind, peer, &at, sizeof(at.ss_family)) < 0 ||
	    getsockname(peer, (struct sockaddr *)&at, &len) < 0)
		return -1;
	return (int)syscall(SYS_connect, fd, &at, len);
}

static int connect_to_renamed_peer(int fd, const struct sockaddr *name, socklen_t len)
{
	struct sockaddr_un to = {};

	memcpy(&to, name, len);
	return (int)syscall(SYS_connect, fd, &to, node_names_follow_rename(&to, len));
}

EXPORTED int connect(int fd, __CONST_SOCKADDR_ARG to, socklen_t len)
{
	const struct sockaddr *name = to.__sockaddr__;
	int result, saved;

	hook_record_call(HOOK_CONNECT);
	if (len == sizeof(struct sockaddr_nl) && name->sa_family == AF_NETLINK)
		return connect_netlink(fd, *(const struct sockaddr_nl *)name);
	result = (int)syscall(SYS_connect, fd, name, len);
	saved = errno;
	if (result < 0 && saved == EACCES && name->sa_family != AF_UNIX)
		return call_with_option(SYS_connect, fd, name, len, SOL_SOCKET, SO_BROADCAST);
	if (result < 0 && saved == ENETUNREACH && has_unassigned_address(fd))
		return call_with_option(SYS_connect, fd, name, len, SOL_IP, IP_TRANSPARENT);
	if (result < 0 && name->sa_family == AF_UNIX && sockopt_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM &&
	    plugin_is_node_service((const struct sockaddr_un *)name, len))
		return connect_to_renamed_peer(fd, name, len) == 0 ? 0 : connect_to_closed_peer(fd);
	errno = saved;
	return result;
}
