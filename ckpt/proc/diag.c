// SPDX-License-Identifier: GPL-2.0
#include "ckpt/proc/diag.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "userland/lib/kernel/net/sock_diag.h"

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
