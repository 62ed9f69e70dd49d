// SPDX-License-Identifier: GPL-2.0
#include "ckpt/preload/sockets/outer.h"

#include <linux/inet_diag.h>
#include <linux/rtnetlink.h>
#include <linux/unix_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/events/preload.h"
#include "ckpt/preload/plugin.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/sockopt.h"

#define SHUTDOWN_BOTH 3

bool outer_diag_is_tcp;
static struct inode_set inner;

/* CRIU lists the sockets only after the worker has written the file. */
static bool is_round(void)
{
	static enum { UNKNOWN, ROUND, OTHER } dump;
	unsigned char *data = nullptr;

	if (dump == UNKNOWN && getenv(EVENTS_SAVE_ENV) && criu_get_image_dir && criu_get_image_dir() >= 0) {
		dump = criu_image_read_whole_file(criu_get_image_dir(), INNER_SOCKETS_FILE, &data,
						  &inner.size)
			       ? OTHER
			       : ROUND;
		inner.at = (ino_t *)data;
		inner.n = inner.size / sizeof(ino_t);
	}
	return dump == ROUND;
}

/* `head` is the size of the structure that precedes the attributes. Returns NULL if the attribute is missing. */
static struct rtattr *find_attribute(struct nlmsghdr *h, size_t head, int type)
{
	struct rtattr *a = (void *)((char *)h + NLMSG_SPACE(head));

	for (long left = (long)h->nlmsg_len - (long)NLMSG_SPACE(head); RTA_OK(a, left); a = RTA_NEXT(a, left))
		if (a->rta_type == type)
			return a;
	return nullptr;
}

static bool fill(struct rtattr *a, int byte)
{
	return a && memset(RTA_DATA(a), byte, RTA_PAYLOAD(a));
}

static void end_tcp(struct nlmsghdr *h, struct inet_diag_msg *m)
{
	if (!m->id.idiag_dport || inode_set_has(&inner, m->idiag_inode))
		return;
	m->idiag_state = TCP_CLOSE;
	m->id.idiag_sport = m->id.idiag_dport = 0;
	fill(find_attribute(h, sizeof(*m), INET_DIAG_SHUTDOWN), SHUTDOWN_BOTH);
}

/* CRIU does not peek at a queue that seems empty. It would reconnect a client that it finds in an accept queue. */
static void end_unix(struct nlmsghdr *h, const struct unix_diag_msg *m)
{
	if (inode_set_has(&inner, m->udiag_ino))
		return;
	fill(find_attribute(h, sizeof(*m), UNIX_DIAG_ICONS), 0xff);
	if (!fill(find_attribute(h, sizeof(*m), UNIX_DIAG_PEER), 0))
		return;
	fill(find_attribute(h, sizeof(*m), UNIX_DIAG_RQLEN), 0);
	if (m->udiag_type != SOCK_DGRAM) /* such a socket outlives its peer, and can connect again */
		fill(find_attribute(h, sizeof(*m), UNIX_DIAG_SHUTDOWN), SHUTDOWN_BOTH);
}

void outer_edit_diag(struct nlmsghdr *h)
{
	if (!is_round())
		return;
	if (*(uint8_t *)NLMSG_DATA(h) == AF_UNIX)
		end_unix(h, NLMSG_DATA(h));
	else if (outer_diag_is_tcp)
		end_tcp(h, NLMSG_DATA(h));
}

bool outer_hides_former_peer(int fd)
{
	return is_round() && sockopt_get(fd, SOL_SOCKET, SO_PROTOCOL) == IPPROTO_TCP;
}
