// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/net/unix_sockets.h"

#include <netinet/tcp.h>
#include <sys/sysmacros.h>

#include "userland/lib/kernel/net/sock_diag.h"

#define MINOR_BITS 20 /* in the kernel's own device numbers */

struct visit {
	unix_socket_fn *fn;
	void *arg;
};

static void read_attribute(const struct nlattr *a, struct unix_socket *s)
{
	size_t len = mnl_attr_get_payload_len(a);
	const void *value = mnl_attr_get_payload(a);
	int type = mnl_attr_get_type(a);

	if (type == UNIX_DIAG_NAME && len < sizeof(s->name)) {
		memcpy(s->name, value, len);
		s->name_len = len;
	} else if (type == UNIX_DIAG_VFS) {
		const struct unix_diag_vfs *file = value;

		s->file = file->udiag_vfs_ino;
		s->device =
			makedev(file->udiag_vfs_dev >> MINOR_BITS, file->udiag_vfs_dev % (1U << MINOR_BITS));
	} else if (type == UNIX_DIAG_PEER) {
		s->peer = mnl_attr_get_u32(a);
	} else if (type == UNIX_DIAG_UID) {
		s->uid = mnl_attr_get_u32(a);
	} else if (type == UNIX_DIAG_RQLEN) {
		s->backlog = ((const struct unix_diag_rqlen *)value)->udiag_wqueue;
	}
}

static int visit_socket(const struct nlmsghdr *nlh, void *arg)
{
	const struct unix_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct unix_socket s = {
		.inode = m->udiag_ino, .type = m->udiag_type, .listens = m->udiag_state == TCP_LISTEN};
	const struct visit *v = arg;
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		read_attribute(a, &s);
	}
	v->fn(v->arg, &s);
	return MNL_CB_OK;
}

int unix_sockets_each(uint32_t states, unix_socket_fn *fn, void *arg)
{
	const struct unix_diag_req body = {.udiag_states = states,
					   .udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_VFS | UDIAG_SHOW_PEER |
							 UDIAG_SHOW_RQLEN | UDIAG_SHOW_UID};
	struct sock_diag_request request;
	struct visit v = {fn, arg};
	struct nl *nl = nullptr;
	int err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl);

	err = err ?: nl_talk(nl, sock_diag_unix(&request, NLM_F_DUMP, body), visit_socket, &v);
	nl_close(nl);
	return err;
}

static void clear_if_peer(void *inode, const struct unix_socket *s)
{
	if (s->peer == *(uint32_t *)inode)
		*(uint32_t *)inode = 0;
}

bool unix_socket_has_clients(uint32_t inode)
{
	unix_sockets_each(~0U, clear_if_peer, &inode);
	return !inode;
}
