// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU. During a dump, CRIU rejects some socket state that the supervisor saves instead
 * (ckpt/sockets/state.h): data in UNIX connections that wait for accept(), the credentials of unread
 * messages, and UDP_CORK. Removing that state from the sockets could not be undone, so this library removes
 * it from the kernel's answers.
 */
#include "ckpt/preload/sockets/sockets.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <ssi/dip.h>

#include "ckpt/events/preload.h"
#include "ckpt/events/tracee.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/outer.h"
#include "ckpt/preload/sockets/peers.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/state.h"

#define MESSAGE_MAX (8 << 20) /* the kernel cannot allocate a UNIX message of much more than 4 MiB */

/* Provided by CRIU. Returns the fd of the image directory. */
int criu_get_image_dir(void) __attribute__((weak));

static bool supervisor_saves(void)
{
	int dir = criu_get_image_dir ? criu_get_image_dir() : -1;

	return dir >= 0 && faccessat(dir, SOCKET_STATE_FILE, F_OK, 0) == 0;
}

static bool is_mark(int level, int name, const void *value, socklen_t len, uint32_t mark)
{
	return level == SOL_SOCKET && name == SO_MARK && len == sizeof(mark) && !memcmp(value, &mark, len);
}

/*
 * CRIU reads SO_PEEK_OFF and then SO_SNDBUF to size its buffer for a socket's unread messages. But those are
 * limited by the sender's SO_SNDBUF, and a dump fails if one does not fit.
 */
static void enlarge_peek_buffer(int name, void *value)
{
	static int previous;

	if (previous == SO_PEEK_OFF && name == SO_SNDBUF)
		*(int *)value = MESSAGE_MAX;
	previous = name;
}

static bool is_ping_socket(int fd)
{
	int protocol = 0, type = 0, family = 0;
	socklen_t len = sizeof(int);

	syscall(SYS_getsockopt, fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &len);
	if (protocol != IPPROTO_ICMP && protocol != IPPROTO_ICMPV6)
		return false;
	syscall(SYS_getsockopt, fd, SOL_SOCKET, SO_TYPE, &type, &len);
	syscall(SYS_getsockopt, fd, SOL_SOCKET, SO_DOMAIN, &family, &len);
	return type == SOCK_DGRAM && (family == AF_INET || family == AF_INET6) && getenv(EVENTS_SAVE_ENV);
}

/* CRIU 4.1 dumps no ping socket, but restores one. ckpt/events/ping_sockets.c corrects the images. */
static void present_ping_as_udp(int fd, int *protocol)
{
	struct stat st;
	uint32_t inode;

	if ((*protocol != IPPROTO_ICMP && *protocol != IPPROTO_ICMPV6) || !is_ping_socket(fd) ||
	    fstat(fd, &st) < 0)
		return;
	inode = (uint32_t)st.st_ino;
	tracee_append_image_record_if_dumping(PING_SOCKETS_FILE, &inode, sizeof(inode));
	*protocol = IPPROTO_UDP;
}

EXPORTED int getsockopt(int fd, int level, int name, void *value, socklen_t *len)
{
	int r = (int)syscall(SYS_getsockopt, fd, level, name, value, len);

	if (r == 0 && level == SOL_SOCKET && name == SO_PEERNAME && outer_hides_former_peer(fd)) {
		errno = ENOTCONN;
		return -1;
	}
	if (r == 0 && level == SOL_SOCKET && name == SO_PROTOCOL)
		present_ping_as_udp(fd, value);
	if (r < 0 && level == IPPROTO_UDP && name == UDP_CORK && is_ping_socket(fd)) {
		memset(value, 0, *len);
		return 0;
	}
	if (r == 0 && level == SOL_SOCKET)
		enlarge_peek_buffer(name, value);
	/* CRIU reads this option once for each socket that it dumps. */
	if (r == 0 && level == SOL_SOCKET && name == SO_PASSCRED)
		peercred_save_for_socket(fd);
	if (r == 0 && level == IPPROTO_UDP && name == UDP_CORK && supervisor_saves())
		memset(value, 0, *len);
	if (r == 0 && is_mark(level, name, value, *len, DIP_SOURCE_MARK))
		memcpy(value, &(uint32_t){DIP_SOURCE_MARK_OLD}, *len);
	return r;
}

/* ---- sock_diag ---- */

static uint32_t *attribute(struct nlmsghdr *h, int type, size_t *n)
{
	struct rtattr *a = (void *)((char *)h + NLMSG_SPACE(sizeof(struct unix_diag_msg)));
	long left = (long)h->nlmsg_len - (long)NLMSG_SPACE(sizeof(struct unix_diag_msg));

	for (; RTA_OK(a, left); a = RTA_NEXT(a, left)) {
		*n = RTA_PAYLOAD(a) / sizeof(uint32_t);
		if (a->rta_type == type)
			return RTA_DATA(a);
	}
	*n = 0;
	return nullptr;
}

/* The inode is 0 for a client that has closed its socket, and for a server that has not yet accepted. */
static void hide_backlog(struct nlmsghdr *h)
{
	const struct unix_diag_msg *m = NLMSG_DATA(h);
	size_t n;
	uint32_t *peer = attribute(h, UNIX_DIAG_PEER, &n), *clients, *queues;

	if (m->udiag_type != SOCK_DGRAM && peer && !*peer) {
		queues = attribute(h, UNIX_DIAG_RQLEN, &n);
		if (n == 2 && queues[1] && supervisor_saves())
			queues[1] = 0;
	}
	clients = attribute(h, UNIX_DIAG_ICONS, &n);
	while (n--)
		if (!clients[n] && supervisor_saves())
			clients[n] = UINT32_MAX;
}

static void edit_diag(struct nlmsghdr *h, ssize_t left)
{
	for (; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left)) {
		if (h->nlmsg_type != SOCK_DIAG_BY_FAMILY ||
		    h->nlmsg_len < NLMSG_SPACE(sizeof(struct unix_diag_msg)))
			continue;
		outer_edit_diag(h);
		if (((struct unix_diag_msg *)NLMSG_DATA(h))->udiag_family == AF_UNIX)
			hide_backlog(h);
	}
}

static bool is_diag(int fd, const struct msghdr *m)
{
	return m->msg_namelen == sizeof(struct sockaddr_nl) && m->msg_name && m->msg_iovlen == 1 &&
	       ((struct sockaddr *)m->msg_name)->sa_family == AF_NETLINK && !(m->msg_flags & MSG_TRUNC) &&
	       sockopt_get(fd, SOL_SOCKET, SO_PROTOCOL) == NETLINK_SOCK_DIAG;
}

/* ---- unread messages ---- */

/* Removes all control messages except the passed file descriptors. */
static void keep_rights(struct msghdr *m)
{
	struct cmsghdr *rights = nullptr;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c)) {
		if (c->cmsg_level != SOL_SOCKET)
			return;
		if (c->cmsg_type == SCM_RIGHTS)
			rights = c;
		else if (c->cmsg_type == SCM_PIDFD)
			close(*(int *)CMSG_DATA(c));
	}
	m->msg_controllen = rights ? rights->cmsg_len : 0;
	if (rights)
		memmove(m->msg_control, rights, m->msg_controllen);
}

void sockets_edit_received(int fd, struct msghdr *m, int flags, ssize_t n)
{
	if (n > 0 && is_diag(fd, m))
		edit_diag(m->msg_iov->iov_base, n);
	else if (n >= 0 && flags & MSG_PEEK && m->msg_controllen && supervisor_saves())
		keep_rights(m);
}

/* ---- restore ---- */

/*
 * A full receive buffer drops segments and shrinks its window, but has still used their acknowledgements.
 * The kernel then rejects its own snd_wl1 as beyond the window. An earlier value only makes the connection
 * accept the peer's next window update.
 */
EXPORTED int setsockopt(int fd, int level, int name, const void *value, socklen_t len)
{
	static const uint32_t mark = DIP_SOURCE_MARK;
	struct tcp_repair_window w;
	int r;

	hook_record_call(HOOK_SETSOCKOPT);
	if (is_mark(level, name, value, len, DIP_SOURCE_MARK_OLD))
		value = &mark;
	r = (int)syscall(SYS_setsockopt, fd, level, name, value, len);
	if (r == 0 || errno != EINVAL || level != IPPROTO_TCP || name != TCP_REPAIR_WINDOW ||
	    len != sizeof(w))
		return r;
	memcpy(&w, value, sizeof(w));
	w.snd_wl1 = w.rcv_wup;
	return (int)syscall(SYS_setsockopt, fd, level, name, &w, len);
}
