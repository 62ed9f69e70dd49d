// SPDX-License-Identifier: GPL-2.0
/*
 * Replays unread loopback datagrams. netd cannot reinject them as it does other datagrams, because the
 * kernel drops external packets with a local source address. They are sent again from their original source
 * address instead.
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include "bpf/loopback/loopback_datagram.h"
#include "ckpt/sockets/inet/replay.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/util/cleanup.h"

/*
 * Opens a raw socket that reproduces the datagram's IP header. The UDP checksum is omitted except for IPv6,
 * which requires it.
 */
static int open_raw(const struct queued *q)
{
	bool six = q->family == DIP_INET6;
	_close_ int fd =
		socket(six ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_UDP);
	struct sockaddr_storage from;
	socklen_t len = replay_address(&from, q->family, q->raddr, 0);

	if (fd < 0 || bind(fd, (struct sockaddr *)&from, len) < 0)
		return -errno;
	sockopt_set(fd, SOL_SOCKET, SO_MARK, LOOPBACK_MARK_RESENT);
	if (six) {
		sockopt_set(fd, IPPROTO_IPV6, IPV6_CHECKSUM, offsetof(struct udphdr, check));
		sockopt_set(fd, IPPROTO_IPV6, IPV6_TCLASS, q->tos);
		sockopt_set(fd, IPPROTO_IPV6, IPV6_UNICAST_HOPS, q->ttl);
	} else {
		sockopt_set(fd, IPPROTO_IP, IP_TOS, q->tos);
		sockopt_set(fd, IPPROTO_IP, IP_TTL, q->ttl);
	}
	return take_fd(fd);
}

static int send_again(void *arg, const struct queued *q, const uint8_t *data)
{
	struct udphdr head = {
		.source = q->rport, .dest = q->lport, .len = htons((uint16_t)(sizeof(head) + q->len))};
	struct iovec iov[] = {{&head, sizeof(head)}, {(void *)data, q->len}};
	struct sockaddr_storage to;
	struct msghdr m = {.msg_name = &to,
			   .msg_namelen = replay_address(&to, q->family, q->laddr, 0),
			   .msg_iov = iov,
			   .msg_iovlen = 2};
	_close_ int fd = open_raw(q);

	if (fd < 0)
		return fd;
	return sendmsg(fd, &m, 0) < 0 ? -errno : 0;
}

int ckpt_replay_loopback_datagrams(const char *dir)
{
	return replay_each(dir, CKPT_DATAGRAMS_FILE, send_again, nullptr);
}
