// SPDX-License-Identifier: GPL-2.0
/*
 * Index from UNIX sockets to their peers. The kernel searches all sockets for each query by inode, so one
 * query per socket would take quadratic time.
 */
#include "ckpt/proc/unix_pairs.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/util/grow.h"

struct unix_pair {
	ino_t inode, peer;
};

static int by_inode(const void *a, const void *b)
{
	const struct unix_pair *x = a, *y = b;

	return (x->inode > y->inode) - (x->inode < y->inode);
}

static int add_pair(const struct nlmsghdr *nlh, void *arg)
{
	const struct unix_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct unix_pairs *p = arg;
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		if (mnl_attr_get_type(a) != UNIX_DIAG_PEER)
			continue;
		p->list = grow(p->list, &p->size, p->n * sizeof(*p->list), sizeof(*p->list));
		p->list[p->n++] = (struct unix_pair){m->udiag_ino, mnl_attr_get_u32(a)};
	}
	return MNL_CB_OK;
}

static void read_pairs(struct unix_pairs *p)
{
	const struct unix_diag_req body = {.udiag_states = ~0U, .udiag_show = UDIAG_SHOW_PEER};
	struct sock_diag_request request;
	struct nl *nl = nullptr;

	if (nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0)
		nl_talk(nl, sock_diag_unix(&request, NLM_F_DUMP, body), add_pair, p);
	nl_close(nl);
	if (p->n)
		qsort(p->list, p->n, sizeof(*p->list), by_inode);
	p->known = true;
}

ino_t unix_pairs_peer(struct unix_pairs *pairs, ino_t inode)
{
	const struct unix_pair key = {.inode = inode}, *found;

	if (!pairs->known)
		read_pairs(pairs);
	found = pairs->n ? bsearch(&key, pairs->list, pairs->n, sizeof(key), by_inode) : nullptr;
	return found ? found->peer : 0;
}
