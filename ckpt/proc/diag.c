// SPDX-License-Identifier: GPL-2.0
#include "ckpt/proc/diag.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>

static int each_of(struct nl *nl, int family, int protocol, uint32_t states, mnl_cb_t cb, void *arg)
{
	char buf[MNL_NLMSG_HDRLEN + 128] __attribute__((aligned(8)));
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct inet_diag_req_v2 *rq = mnl_nlmsg_put_extra_header(nlh, sizeof(*rq));
	int err;

	nlh->nlmsg_type = SOCK_DIAG_BY_FAMILY;
	nlh->nlmsg_flags = NLM_F_DUMP;
	rq->sdiag_family = (uint8_t)family;
	rq->sdiag_protocol = (uint8_t)protocol;
	rq->idiag_states = states;
	err = nl_talk(nl, nlh, cb, arg);
	/*
	 * The IPv4 query already found the protocol's diag handler, so ENOENT means that the kernel lacks
	 * IPv6.
	 */
	return family == AF_INET6 && err == -ENOENT ? 0 : err;
}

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

int diag_each(int protocol, uint32_t states, bool keys, mnl_cb_t cb, void *arg)
{
	struct nl *nl = NULL;
	int err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl);

	if (err)
		return err;
	if (protocol == IPPROTO_TCP)
		err = each_tcp(nl, states, keys, cb, arg);
	else
		err = each_of(nl, AF_INET, protocol, states, cb, arg)
			      ?: each_of(nl, AF_INET6, protocol, states, cb, arg);
	nl_close(nl);
	return err;
}
