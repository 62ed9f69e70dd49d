// SPDX-License-Identifier: GPL-2.0
#include "ckpt/proc/diag.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/util/cleanup.h"

/*
 * The kernel sizes its connection hash table by the amount of memory, and walking it takes about a
 * millisecond even when it is empty. The legacy request covers both address families in a single walk.
 */
static int each_tcp(struct nl *nl, uint32_t states, bool keys, mnl_cb_t cb, void *arg)
{
	char buf[MNL_NLMSG_HDRLEN + 128] __attribute__((aligned(8)));
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct inet_diag_req *rq = mnl_nlmsg_put_extra_header(nlh, sizeof(*rq));

	nlh->nlmsg_type = TCPDIAG_GETSOCK;
	nlh->nlmsg_flags = NLM_F_DUMP;
	rq->idiag_ext = keys ? 1 << (INET_DIAG_INFO - 1) : 0; /* includes the MD5 keys */
	rq->idiag_states = states;
	return nl_talk(nl, nlh, cb, arg);
}

int sock_diag_for_each(int protocol, uint32_t states, bool keys, mnl_cb_t cb, void *arg)
{
	struct nl *nl = nullptr;
	int err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl);

	if (err)
		return err;
	if (protocol == IPPROTO_TCP)
		err = each_tcp(nl, states, keys, cb, arg);
	else
		err = sock_diag_each(nl, AF_INET, protocol, states, cb, arg)
			      ?: sock_diag_each(nl, AF_INET6, protocol, states, cb, arg);
	nl_close(nl);
	return err;
}

/* A connection that waits for accept() has no inode yet. The kernel answers with the listener if there is no connection. */
bool sock_diag_has_open_connection(const struct in6_addr *local, in_port_t port,
				   const struct in6_addr *remote, in_port_t peer)
{
	_close_ int sock = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
	struct {
		struct nlmsghdr head;
		union {
			struct inet_diag_req_v2 request;
			struct inet_diag_msg found;
		};
	} m = {.head = {.nlmsg_len = NLMSG_LENGTH(sizeof(m.request)),
			.nlmsg_type = SOCK_DIAG_BY_FAMILY,
			.nlmsg_flags = NLM_F_REQUEST},
	       .request = {.sdiag_family = AF_INET6,
			   .sdiag_protocol = IPPROTO_TCP,
			   .id = {.idiag_sport = port,
				  .idiag_dport = peer,
				  .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};

	if (IN6_IS_ADDR_V4MAPPED(local)) {
		m.request.sdiag_family = AF_INET;
		*m.request.id.idiag_src = local->s6_addr32[3];
		*m.request.id.idiag_dst = remote->s6_addr32[3];
	} else {
		memcpy(m.request.id.idiag_src, local, sizeof(*local));
		memcpy(m.request.id.idiag_dst, remote, sizeof(*remote));
	}
	if (send(sock, &m, m.head.nlmsg_len, 0) < 0 || recv(sock, &m, sizeof(m), MSG_DONTWAIT) != sizeof(m) ||
	    m.head.nlmsg_type != SOCK_DIAG_BY_FAMILY || m.found.idiag_state == TCP_LISTEN)
		return false;
	return m.found.idiag_inode || m.found.idiag_state == TCP_ESTABLISHED ||
	       m.found.idiag_state == TCP_CLOSE_WAIT;
}
