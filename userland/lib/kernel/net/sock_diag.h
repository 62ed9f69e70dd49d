/* SPDX-License-Identifier: GPL-2.0 */
/* Builds sock_diag(7) requests. Send the result with nl_talk() or nl_dump() on a NETLINK_SOCK_DIAG socket. */
#ifndef SSI_SOCK_DIAG_H
#define SSI_SOCK_DIAG_H

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <string.h>

#include "userland/lib/kernel/net/nl.h"

struct sock_diag_request {
	struct nlmsghdr header;
	union {
		struct inet_diag_req_v2 inet;
		struct unix_diag_req local;
	};
};

/* Writes a request with `size` bytes of `body` to `to`. `flags` is NLM_F_DUMP, or 0 for a single socket. */
static inline struct nlmsghdr *sock_diag_put(void *to, uint16_t flags, const void *body, size_t size)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(to);

	nlh->nlmsg_type = SOCK_DIAG_BY_FAMILY;
	nlh->nlmsg_flags = flags;
	memcpy(mnl_nlmsg_put_extra_header(nlh, size), body, size);
	return nlh;
}

static inline struct nlmsghdr *sock_diag_inet(void *to, uint16_t flags, struct inet_diag_req_v2 body)
{
	return sock_diag_put(to, flags, &body, sizeof(body));
}

static inline struct nlmsghdr *sock_diag_unix(void *to, uint16_t flags, struct unix_diag_req body)
{
	body.sdiag_family = AF_UNIX;
	return sock_diag_put(to, flags, &body, sizeof(body));
}

/*
 * Calls `cb` for each socket of one family and protocol whose state is in the mask `states`. Returns 0 or
 * -errno. Request AF_INET first: for AF_INET6, ENOENT is taken to mean that the kernel has no IPv6.
 */
static inline int sock_diag_each(struct nl *nl, int family, int protocol, uint32_t states, mnl_cb_t cb,
				 void *arg)
{
	struct inet_diag_req_v2 body = {
		.sdiag_family = (uint8_t)family, .sdiag_protocol = (uint8_t)protocol, .idiag_states = states};
	struct sock_diag_request request;
	int err = nl_talk(nl, sock_diag_inet(&request, NLM_F_DUMP, body), cb, arg);

	return family == AF_INET6 && err == -ENOENT ? 0 : err;
}

#endif
