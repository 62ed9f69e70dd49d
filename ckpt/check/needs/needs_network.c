// SPDX-License-Identifier: GPL-2.0
/* Lists what the target's network must provide for the sockets: their kinds, addresses, routes and queue limits. */
#include <arpa/inet.h>
#include <linux/if_packet.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/check/check.h"
#include "ckpt/check/needs/parts.h"
#include "ckpt/proc/diag.h"
#include "ckpt/sockets/open.h"
#include "ckpt/sockets/state_int.h"
#include "ckpt/sockets/inet/unassigned.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/grow.h"

#define ROUTES_MAX 256 /* keeps the list within a message; the restore checks further ones */

struct network_needs {
	json_t *list;
	enum needs_scope scope;
	pid_t pid;
	ino_t *connected; /* the inodes of the connected IP sockets */
	size_t n_connected, size;
	bool has_tcp;		    /* among them */
	long datagrams, unaccepted; /* the longest queues of UNIX sockets */
	int routes;
	unsigned int interface; /* the index of the one that was listed last */
};

static const char *address_text(const struct in6_addr *address, char text[INET6_ADDRSTRLEN])
{
	bool four = IN6_IS_ADDR_V4MAPPED(address);

	if (IN6_IS_ADDR_LOOPBACK(address)) /* a key that begins with a colon names a service */
		return strcpy(text, "0::1");
	return inet_ntop(four ? AF_INET : AF_INET6, &address->s6_addr32[four ? 3 : 0], text,
			 INET6_ADDRSTRLEN);
}

static int duplicate_socket(const struct network_needs *n, const struct open_socket *s)
{
	return fds_dup_from_process(&(struct ckpt_process_fd){.pid = n->pid, .fd = s->fd});
}

/* The record does not distinguish a connection that has ended from a socket that is only bound. */
static bool has_ended(const struct network_needs *n, const struct open_socket *s)
{
	_close_ int fd = socket_is_tcp(s) && s->state == TCP_CLOSE ? duplicate_socket(n, s) : -1;

	return fd >= 0 && socket_was_ever_connected(fd);
}

/* CRIU can bind a listener to ::1 on a node that lacks this address, but not a connection. */
static void add_address(struct network_needs *n, const struct open_socket *s)
{
	char text[INET6_ADDRSTRLEN];
	struct in6_addr local;

	memcpy(&local, s->local, sizeof(local));
	if ((address_is_node_specific(&local) || (IN6_IS_ADDR_LOOPBACK(&local) && s->peer)) &&
	    !json_object_get(n->list, address_text(&local, text)) && !has_ended(n, s) &&
	    !socket_is_restorable_without_local_address(s))
		json_object_set_new(n->list, text, json_object());
}

static void add_kind(struct network_needs *n, const struct open_socket *s)
{
	int protocol = s->family == AF_PACKET ? 0 : s->protocol; /* the probe must receive no packets */
	char key[64];

	if (s->family == AF_UNIX || (s->family == AF_INET && (socket_is_tcp(s) || socket_is_udp(s))))
		return;
	snprintf(key, sizeof(key), "*socket(%d, %d, %d)", s->family, s->type, protocol);
	if (s->family != AF_NETLINK && s->type == SOCK_DGRAM &&
	    (protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6))
		strcpy(key, "*ping socket"); /* one setting allows both versions */
	if (!json_object_get(n->list, key))
		json_object_set_new(n->list, key,
				    json_pack("{ss s[iii]}", "kind", "socket", "arguments", s->family,
					      s->type, protocol));
}

/* CRIU restores a packet socket on the interface with the same index. */
static void add_packet_interface(struct network_needs *n, const struct open_socket *s)
{
	_close_ int fd = duplicate_socket(n, s);
	struct sockaddr_ll at = {0};
	socklen_t len = sizeof(at);
	char key[1 + IF_NAMESIZE] = "*";

	if (s->type != SOCK_PACKET && getsockname(fd, (struct sockaddr *)&at, &len) == 0 &&
	    at.sll_ifindex > 0 && if_indextoname((unsigned int)at.sll_ifindex, key + 1))
		json_object_set_new(n->list, key,
				    json_pack("{ss si}", "kind", "interface", "index", at.sll_ifindex));
}

/* The kernel gives a netlink socket the PID as its port ID, and the PIDs of different applications are often equal. */
static void add_netlink_port(struct network_needs *n, const struct open_socket *s)
{
	_close_ int fd = duplicate_socket(n, s);
	struct sockaddr_nl at = {0};
	socklen_t len = sizeof(at);
	char key[64];

	if (getsockname(fd, (struct sockaddr *)&at, &len) < 0 || !at.nl_pid)
		return;
	snprintf(key, sizeof(key), "*netlink port %u of protocol %u", at.nl_pid, s->protocol);
	json_object_set_new(n->list, key,
			    json_pack("{ss si sI}", "kind", "netlink", "protocol", s->protocol, "port",
				      (json_int_t)at.nl_pid));
}

/* The limit does not apply to the two ends of a pair. */
static void measure_queue(struct network_needs *n, const struct open_socket *s)
{
	_close_ int fd = s->type == SOCK_DGRAM && s->queued > n->datagrams ? duplicate_socket(n, s) : -1;
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);

	if (s->state == TCP_LISTEN)
		n->unaccepted = MAX(n->unaccepted, s->queued);
	else if (fd >= 0 && getpeername(fd, (struct sockaddr *)&peer, &len) < 0)
		n->datagrams = s->queued;
}

/*
 * A takeover resets the TCP connections that are not on loopback. Only in the freeze can a round examine a closed
 * socket, to tell one that is bound from a connection that has ended.
 */
static bool takeover_binds(const struct network_needs *n, const struct open_socket *s)
{
	struct in6_addr local;

	memcpy(&local, s->local, sizeof(local));
	return n->scope == NEEDS_OF_FROZEN_ROUND && (s->state == TCP_CLOSE || IN6_IS_ADDR_LOOPBACK(&local));
}

static void add_socket(void *arg, const struct open_socket *s)
{
	struct network_needs *n = arg;
	const bool is_spared = n->scope != NEEDS_OF_MIGRATION && socket_is_tcp(s) && s->state != TCP_LISTEN;

	if (s->family == AF_UNIX)
		measure_queue(n, s);
	if (s->family == AF_PACKET)
		add_packet_interface(n, s);
	if (s->family == AF_NETLINK)
		add_netlink_port(n, s);
	if (s->family == AF_PACKET || s->family == AF_NETLINK)
		add_kind(n, s);
	if (s->family != AF_INET && s->family != AF_INET6)
		return;
	add_kind(n, s);
	if (!is_spared || takeover_binds(n, s))
		add_address(n, s);
	if (s->peer && !is_spared) {
		n->has_tcp |= socket_is_tcp(s);
		n->connected = grow(n->connected, &n->size, n->n_connected * sizeof(ino_t), sizeof(ino_t));
		n->connected[n->n_connected++] = s->inode;
	}
}

static struct in6_addr diag_address(const struct inet_diag_msg *m, const __be32 *words)
{
	if (m->idiag_family == AF_INET)
		return (struct in6_addr){.s6_addr32 = {0, 0, htonl(0xffff), words[0]}};
	return (struct in6_addr){.s6_addr32 = {words[0], words[1], words[2], words[3]}};
}

static void add_route(struct network_needs *n, const struct inet_diag_msg *m)
{
	const struct in6_addr from = diag_address(m, m->id.idiag_src), to = diag_address(m, m->id.idiag_dst);
	char key[1 + INET6_ADDRSTRLEN] = "*", text[INET6_ADDRSTRLEN];

	if (n->routes == ROUTES_MAX || !address_is_node_specific(&to))
		return;
	address_text(&to, key + 1);
	if (!json_object_get(n->list, key)) {
		json_object_set_new(n->list, key,
				    json_pack("{ss ss}", "kind", "route", "from", address_text(&from, text)));
		n->routes++;
	}
}

/* A socket that is bound to an interface needs that interface instead of a route. */
static int add_connection(const struct nlmsghdr *nlh, void *arg)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct network_needs *n = arg;
	char name[IF_NAMESIZE];

	if (!bsearch(&(ino_t){m->idiag_inode}, n->connected, n->n_connected, sizeof(ino_t), compare_inodes))
		return MNL_CB_OK;
	if (!m->id.idiag_if) {
		add_route(n, m);
	} else if (m->id.idiag_if != n->interface && if_indextoname(m->id.idiag_if, name)) {
		target_require_network_interface(n->list, name);
		n->interface = m->id.idiag_if;
	}
	return MNL_CB_OK;
}

void target_require_network_settings(json_t *list, const pid_t *pids, enum needs_scope scope)
{
	struct network_needs n = {.list = list, .scope = scope};

	for (; pids && *pids; pids++)
		ckpt_sockets_each_filtered(n.pid = *pids, add_socket, &n);
	/* A queue takes one entry more than its limit. */
	target_require_sysctl_minimum(list, "net.unix.max_dgram_qlen", n.datagrams - 1, 0);
	target_require_sysctl_minimum(list, "net.core.somaxconn", n.unaccepted - 1, 0);
	if (n.n_connected) {
		qsort(n.connected, n.n_connected, sizeof(ino_t), compare_inodes);
		if (n.has_tcp)
			sock_diag_for_each(IPPROTO_TCP, ~(1U << TCP_LISTEN | 1U << TCP_TIME_WAIT), false,
					   add_connection, &n);
		sock_diag_for_each(IPPROTO_UDP, 1U << TCP_ESTABLISHED, false, add_connection, &n);
	}
	free(n.connected);
}
