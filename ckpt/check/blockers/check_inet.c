// SPDX-License-Identifier: GPL-2.0
/* Checks TCP and UDP sockets for state that a restore would lose. */
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "ckpt/proc/diag.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/util/grow.h"

#ifndef IPPROTO_MPTCP
#define IPPROTO_MPTCP 262
#endif
#define TIME_WAIT 6 /* TCP_TIME_WAIT, which these headers do not define */

/* ---- options ---------------------------------------------------------------------------------- */

/* ---- TCP ------------------------------------------------------------------------------------------ */

/* sock_diag reports a socket's MD5 keys to privileged callers. */
static void take_keys(struct migration_check *c, const struct nlmsghdr *nlh)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		if (mnl_attr_get_type(a) != INET_DIAG_MD5SIG || !mnl_attr_get_payload_len(a))
			continue;
		c->signers = grow(c->signers, &c->room_signers, c->n_signers * sizeof(*c->signers),
				  sizeof(*c->signers));
		c->signers[c->n_signers++] = m->idiag_inode;
	}
}

static bool is_remote(const struct inet_socket_table_entry *s)
{
	return s->rport && !inet_address_is_loopback(&s->laddr) && !inet_address_is_loopback(&s->raddr) &&
	       !IN6_ARE_ADDR_EQUAL(&s->laddr, &s->raddr);
}

/* No check needs the connections to other hosts, of which there may be thousands. */
static int take_tcp(const struct nlmsghdr *nlh, void *arg)
{
	struct migration_check *c = arg;
	size_t before = c->peers.n;

	socket_table_add_from_diag(&c->peers, mnl_nlmsg_get_payload(nlh), IPPROTO_TCP);
	if (c->peers.n > before && is_remote(&c->peers.sock[before]))
		c->peers.n = before;
	take_keys(c, nlh);
	return MNL_CB_OK;
}

static int take_udp(const struct nlmsghdr *nlh, void *arg)
{
	struct migration_check *c = arg;

	socket_table_add_from_diag(&c->peers, mnl_nlmsg_get_payload(nlh), IPPROTO_UDP);
	return MNL_CB_OK;
}

/*
 * Dumps all sockets of the node at once, because there may be thousands. No socket option reveals an MD5
 * key.
 */
int check_collect_node_inet_sockets(struct migration_check *c, bool keys)
{
	int err = sock_diag_for_each(IPPROTO_TCP, ~(1U << TIME_WAIT), keys, take_tcp, c);

	sock_diag_for_each(IPPROTO_UDP, ~0U, false, take_udp, c);
	return err;
}

static bool has_md5(const struct migration_check *c, ino_t inode)
{
	for (size_t i = 0; i < c->n_signers; i++)
		if (c->signers[i] == inode)
			return true;
	return false;
}

static bool has_ao(int fd)
{
	struct tcp_ao_info_opt info = {0};
	socklen_t len = sizeof(info);

	return getsockopt(fd, IPPROTO_TCP, TCP_AO_INFO, &info, &len) == 0;
}

static void check_tcp(struct migration_check *c, const struct ckpt_process_fd *f, int fd)
{
	struct pollfd urgent = {.fd = fd, .events = POLLPRI};

	if (has_md5(c, f->st.st_ino))
		migration_check_add_fd(c, KIND_SOCKET_KEYS, f, "TCP MD5 signature keys cannot be migrated",
				       "run the program without TCP MD5 signatures");
	if (has_ao(fd))
		migration_check_add_fd(c, KIND_SOCKET_KEYS, f, "TCP-AO keys cannot be migrated",
				       "run the program without TCP-AO");
	if (poll(&urgent, 1, 0) > 0 && urgent.revents & POLLPRI)
		migration_check_add_fd(c, KIND_UNREAD, f, "unread TCP urgent data cannot be migrated",
				       "try again after the program has read the data");
	if (tcp_is_closed_with_unread_data(fd))
		migration_check_add_fd(c, KIND_UNREAD, f,
				       "unread data on a closed connection cannot be migrated",
				       "try again after the program has read the data");
}

static bool is_supported(int protocol)
{
	return protocol == IPPROTO_TCP || protocol == IPPROTO_UDP || protocol == IPPROTO_UDPLITE ||
	       protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6;
}

void check_inet_socket_migratable(struct migration_check *c, const struct ckpt_process_fd *f, int fd)
{
	int protocol = sockopt_get(fd, SOL_SOCKET, SO_PROTOCOL);

	if (protocol == IPPROTO_MPTCP) {
		migration_check_add_fd(
			c, KIND_PROTOCOL, f, "an MPTCP socket cannot be migrated",
			"restart the application without --calls all; it then falls back to TCP");
		return;
	}
	if (protocol == IPPROTO_SCTP) {
		migration_check_add_fd(c, KIND_PROTOCOL, f, "an SCTP socket cannot be migrated",
				       "make the program use TCP");
		return;
	}
	if (!is_supported(protocol) && sockopt_get(fd, SOL_SOCKET, SO_TYPE) != SOCK_RAW)
		migration_check_add_fd(c, KIND_PROTOCOL, f,
				       "CRIU does not support the protocol of this socket",
				       "make the program use TCP or UDP");
	else if (protocol == IPPROTO_TCP)
		check_tcp(c, f, fd);
	else
		migration_check_raw_socket_multicast(c, f, fd);
}
