// SPDX-License-Identifier: GPL-2.0
#include "ckpt/events/calls/closing.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/util/cleanup.h"

constexpr uint32_t UNACKNOWLEDGED = 1 << TCP_FIN_WAIT1 | 1 << TCP_CLOSING | 1 << TCP_LAST_ACK;

uint64_t closing_sockets_cgroup;

static int add_if_own(const struct nlmsghdr *nlh, void *arg)
{
	const struct inet_diag_msg *socket = mnl_nlmsg_get_payload(nlh);
	struct closing_sockets *found = arg;
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*socket))
	{
		if (!socket->idiag_inode && mnl_attr_get_type(a) == INET_DIAG_CGROUP_ID &&
		    mnl_attr_get_u64(a) == closing_sockets_cgroup)
			vector_push(found->all, *socket);
	}
	return MNL_CB_OK;
}

bool closing_sockets_list(struct closing_sockets *closing)
{
	struct nl *nl = nullptr;

	if (nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0 &&
	    sock_diag_each(nl, AF_INET, IPPROTO_TCP, UNACKNOWLEDGED, add_if_own, closing) == 0)
		sock_diag_each(nl, AF_INET6, IPPROTO_TCP, UNACKNOWLEDGED, add_if_own, closing);
	nl_close(nl);
	return closing->all.n;
}

static int read_state(const struct nlmsghdr *nlh, void *state)
{
	*(int *)state = ((const struct inet_diag_msg *)mnl_nlmsg_get_payload(nlh))->idiag_state;
	return MNL_CB_OK;
}

static bool is_closing(struct nl *nl, const struct inet_diag_msg *socket)
{
	const struct inet_diag_req_v2 body = {
		.sdiag_family = socket->idiag_family, .sdiag_protocol = IPPROTO_TCP, .id = socket->id};
	struct sock_diag_request request;
	int state = TCP_CLOSE;

	nl_talk(nl, sock_diag_inet(&request, 0, body), read_state, &state);
	return UNACKNOWLEDGED >> state & 1;
}

bool closing_sockets_remain(struct closing_sockets *closing)
{
	struct nl *nl = nullptr;

	if (nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0)
		while (closing->all.n && !is_closing(nl, vector_last(closing->all)))
			closing->all.n--;
	nl_close(nl);
	return closing->all.n;
}
