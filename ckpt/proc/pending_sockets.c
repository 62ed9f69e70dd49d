// SPDX-License-Identifier: GPL-2.0
#include "ckpt/proc/pending_sockets.h"

#include <linux/inet_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>

#include "ckpt/proc/diag.h"
#include "userland/lib/util/grow.h"

#define UNCONNECTED 7 /* UDP states as reported by inet_diag */
#define CONNECTED   1
#define CONNECTIONS                                                                               \
	(1u << TCP_ESTABLISHED | 1u << TCP_SYN_SENT | 1u << TCP_FIN_WAIT1 | 1u << TCP_FIN_WAIT2 | \
	 1u << TCP_CLOSE_WAIT | 1u << TCP_LAST_ACK | 1u << TCP_CLOSING)

static void add(struct holding *h, ino_t inode, uint32_t waiting)
{
	if ((!waiting && !h->all) || !inode)
		return;
	h->sock = grow(h->sock, &h->size, h->n * sizeof(*h->sock), sizeof(*h->sock));
	h->sock[h->n++] = (struct holding_sock){inode, waiting};
}

static int add_from_diag(const struct nlmsghdr *nlh, void *arg)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);

	add(arg, m->idiag_inode, m->idiag_rqueue);
	return MNL_CB_OK;
}

int holding_find(struct holding *h, int protocol)
{
	uint32_t states = protocol == IPPROTO_TCP ? 1u << TCP_LISTEN : 1u << UNCONNECTED | 1u << CONNECTED;

	return sock_diag_for_each(protocol, states, false, add_from_diag, h);
}

static int by_inode(const void *a, const void *b)
{
	const struct holding_sock *x = a, *y = b;

	return (x->inode > y->inode) - (x->inode < y->inode);
}

int holding_connections(struct holding *h)
{
	int err;

	h->all = true;
	err = sock_diag_for_each(IPPROTO_TCP, CONNECTIONS, false, add_from_diag, h);
	if (h->n)
		qsort(h->sock, h->n, sizeof(*h->sock), by_inode);
	return err;
}

const struct holding_sock *holding_connection(const struct holding *h, ino_t inode)
{
	const struct holding_sock key = {.inode = inode};

	return h->n ? bsearch(&key, h->sock, h->n, sizeof(key), by_inode) : nullptr;
}

uint32_t holding_take(struct holding *h, ino_t inode)
{
	uint32_t waiting;

	for (size_t i = 0; i < h->n; i++) {
		if (h->sock[i].inode != inode)
			continue;
		waiting = h->sock[i].waiting;
		h->sock[i] = h->sock[--h->n];
		return waiting;
	}
	return 0;
}
