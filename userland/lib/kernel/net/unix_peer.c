// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/net/unix_peer.h"

#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <sys/socket.h>

#include "userland/lib/kernel/net/nl.h"
#include "userland/lib/kernel/net/sock_diag.h"

static int take_peer(const struct nlmsghdr *nlh, void *peer)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct unix_diag_msg)) if (mnl_attr_get_type(a) == UNIX_DIAG_PEER) *
		(ino_t *)peer = mnl_attr_get_u32(a);
	return MNL_CB_OK;
}

int unix_peer(ino_t inode, ino_t *peer)
{
	struct unix_diag_req body = {.udiag_states = ~0U,
				     .udiag_ino = (uint32_t)inode,
				     .udiag_show = UDIAG_SHOW_PEER,
				     .udiag_cookie = {~0U, ~0U}};
	struct sock_diag_request request;
	struct nl *nl = nullptr;
	int err;

	*peer = 0;
	err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl)
		      ?: nl_talk(nl, sock_diag_unix(&request, 0, body), take_peer, peer);
	nl_close(nl);
	return err;
}
