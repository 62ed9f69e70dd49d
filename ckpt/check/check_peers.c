// SPDX-License-Identifier: GPL-2.0
/*
 * Checks the peers of node-local connections, that is, those over loopback or the node's own address. A
 * connection between two sockets of the application migrates with it. A connection to another program would
 * break silently.
 */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <ssi/dip.h>

#include "ckpt/check/check.h"
#include "ckpt/refusals.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/grow.h"

#define REMEDY                                                                            \
	"start both programs as one application (ssi-run sh -c '...'), or run the other " \
	"program as an application too and connect them through the VIP"

static bool is_own(const struct check *c, ino_t inode)
{
	return inode && c->n_unix &&
	       bsearch(&inode, c->unix_sockets, c->n_unix, sizeof(inode), compare_inodes);
}

/* ---- node-local addresses ---- */

#define DEPRECATED 0x20 /* flag in /proc/net/if_inet6; set on VIPs on every node */

static bool node_has_ipv6(const struct in6_addr *addr)
{
	FILE *f = fopen("/proc/self/net/if_inet6", "re");
	char line[256], hex[33];
	unsigned int flags;
	bool has = false;

	for (int i = 0; i < 16; i++)
		snprintf(hex + 2 * i, 3, "%02x", addr->s6_addr[i]);
	while (f && !has && fgets(line, sizeof(line), f))
		has = strncmp(line, hex, 32) == 0 && sscanf(line, "%*s %*s %*s %*s %x", &flags) == 1 &&
		      !(flags & DEPRECATED);
	if (f)
		fclose(f);
	return has;
}

/* Returns true if an interface of this node has the IPv4 address. VIPs do not match. */
static bool node_has_ipv4(const struct in6_addr *addr)
{
	struct ifaddrs *all = NULL, *i;
	bool has = false;

	if (getifaddrs(&all) < 0)
		return false;
	for (i = all; i && !has; i = i->ifa_next)
		has = i->ifa_addr && i->ifa_addr->sa_family == AF_INET &&
		      strcmp(i->ifa_name, DIP_ADDRESS_LABEL) &&
		      memcmp(&((struct sockaddr_in *)i->ifa_addr)->sin_addr, &addr->s6_addr[12], 4) == 0;
	freeifaddrs(all);
	return has;
}

static bool is_node_local(const struct peer *s)
{
	if (peers_is_loopback(&s->laddr) || peers_is_loopback(&s->raddr))
		return true;
	if (!IN6_ARE_ADDR_EQUAL(&s->laddr, &s->raddr))
		return false;
	return IN6_IS_ADDR_V4MAPPED(&s->laddr) ? node_has_ipv4(&s->laddr) : node_has_ipv6(&s->laddr);
}

/* ---- socket ownership ---- */

static bool is_closed(const struct peer *s)
{
	return !s->inode && s->state != TCP_ESTABLISHED && s->state != TCP_CLOSE_WAIT &&
	       s->state != TCP_SYN_RECV;
}

/* A connection that is waiting for accept() belongs to its listener. */
static const struct peer *holder(const struct check *c, const struct peer *s)
{
	return s->inode ? s : peers_find_listener(&c->peers, s);
}

/* Returns the process outside the application that holds the socket, or 0. */
static pid_t holder_outside(struct check *c, ino_t inode)
{
	const struct holder *h = holders_besides(&c->outside, c->pids, inode);

	return h ? h->pid : 0;
}

static void count_sent(void *arg, const struct ckpt_fd *f)
{
	int n = S_ISSOCK(f->st.st_mode) && !open_socket_is_plain(&f->socket)
			? fds_read_fdinfo(f, "scm_fds: %u")
			: 0;

	if (n > 0)
		*(int *)arg += n;
}

bool check_fds_in_flight(struct check *c, ino_t inode)
{
	if (!c->sent_known)
		fds_for_each(c->pids, count_sent, &c->sent);
	c->sent_known = true;
	return c->sent && !holder_outside(c, inode);
}

void check_describe_process(pid_t pid, char *out, size_t size)
{
	char path[64], comm[32] = "";
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/comm", pid);
	f = fopen(path, "re");
	if (f && fgets(comm, sizeof(comm), f))
		comm[strcspn(comm, "\n")] = '\0';
	if (f)
		fclose(f);
	snprintf(out, size, "%s (pid %d)", *comm ? comm : "a program", pid);
}

/* ---- refusals ---------------------------------------------------------------------------------------- */

/*
 * `own` is a socket of the application, held by a process or queued on its listener. The refusal shows the
 * address of the server side.
 */
static void refuse(struct check *c, const struct peer *own, ino_t inode, const char *reason,
		   const char *remedy)
{
	bool called = peers_find_server(&c->peers, own->protocol, &own->laddr, own->lport);
	const struct holder *at = holders_among(&c->own, c->pids, inode);
	char where[64];

	peers_describe_endpoint(called ? &own->laddr : &own->raddr, called ? own->lport : own->rport, where,
				sizeof(where));
	check_add_refusal(c, at ? at->pid : 0, at ? at->fd : -1, where, reason, remedy);
}

/* Packets can be relayed if both addresses are loopback addresses. */
static bool can_relay(const struct peer *s)
{
	return peers_is_loopback(&s->laddr) && peers_is_loopback(&s->raddr);
}

/* UDP sockets are skipped here; follow_datagrams() lists them all. */
static void follow(json_t *list, const struct peer *own)
{
	char here[64], there[64];
	json_t *entry;

	if (own->protocol == IPPROTO_UDP)
		return;
	peers_describe_endpoint(&own->laddr, own->lport, here, sizeof(here));
	peers_describe_endpoint(&own->raddr, own->rport, there, sizeof(there));
	entry = json_pack("{ss ss}", "own", here, "other", there);
	if (!own->inode)
		json_object_update_new(entry, json_pack("{ss sI}", "pending",
							own->state == TCP_SYN_RECV ? "handshake" : "queued",
							"unread", (json_int_t)own->unread));
	json_array_append_new(list, entry);
}

/* `holder` is the process that holds the other end, or 0 if that end is on another node. */
static void refuse_outside(struct check *c, const struct peer *own, ino_t inode, pid_t holder)
{
	json_t *refusals = c->refusals;
	char reason[160], who[64] = "a program on another node";

	if (can_relay(own) && c->follow) {
		follow(c->follow, own);
		return;
	}
	if (holder)
		check_describe_process(holder, who, sizeof(who));
	snprintf(reason, sizeof(reason),
		 "this node-local connection to %s, outside the application, cannot be migrated", who);
	if (can_relay(own) && c->split_conns)
		c->refusals = c->split_conns;
	refuse(c, own, inode, reason, can_relay(own) ? CHECK_FOLLOW : REMEDY);
	if (c->refusals == c->split_conns)
		check_set_peer_name(c, who);
	c->refusals = refusals;
}

/* The peer's closed socket stays on this node, so the rest of its data can only arrive through the relay. */
static void refuse_undelivered(struct check *c, const struct peer *own, ino_t inode)
{
	json_t *refusals = c->refusals;

	if (can_relay(own) && c->follow) {
		follow(c->follow, own);
		return;
	}
	if (can_relay(own) && c->split_conns)
		c->refusals = c->split_conns;
	refuse(c, own, inode,
	       "the peer has closed this connection, but some of its data has not been delivered yet",
	       "try again after the program has read the data");
	if (c->refusals == c->split_conns)
		check_set_peer_name(c, "a program that has closed its end");
	c->refusals = refusals;
}

static void check_one(struct check *c, const struct peer *own, ino_t inode)
{
	const struct peer *other = peers_find_other_end(&c->peers, own), *has;
	pid_t pid;

	/* ssi-streams completes an interrupted handshake, even if the application is its own client. */
	if (c->follow && can_relay(own) &&
	    (own->state == TCP_SYN_RECV || (other && other->state == TCP_SYN_RECV))) {
		follow(c->follow, own);
		return;
	}
	if (own->state == TCP_SYN_RECV && !c->split_conns && can_relay(own) && other &&
	    other->state == TCP_ESTABLISHED && is_own(c, other->inode))
		refuse(c, other, other->inode, "the application has not finished a TCP handshake with itself",
		       "try again after the program has accepted the connection");
	if (own->state == TCP_SYN_RECV)
		return;
	/*
	 * A connection that its peer closed long ago has no other end either, but does not block migration.
	 */
	if (!other && own->protocol == IPPROTO_TCP && can_relay(own) &&
	    (c->follow || own->state != TCP_CLOSE_WAIT))
		refuse_outside(c, own, inode, 0);
	if (!other || !is_node_local(own))
		return;
	if (own->protocol == IPPROTO_TCP && is_closed(other)) {
		if (other->unsent)
			refuse_undelivered(c, own, inode);
		return;
	}
	has = holder(c, other);
	/* A UDP server has no connections, so the target's instance replaces it. See check_loopback_services(). */
	if (!has || is_own(c, has->inode) || (own->protocol == IPPROTO_UDP && !other->rport))
		return;
	pid = holder_outside(c, has->inode);
	/*
	 * Without a holder, the socket is in flight between two of the application's processes, or has just
	 * been closed. In the second case, its last packets still have to be relayed.
	 */
	if (!pid && !(c->follow && can_relay(own) && !check_fds_in_flight(c, has->inode)))
		return;
	refuse_outside(c, own, inode, pid);
}

/* Handles another program's UDP socket that is connected to an unconnected socket of the application. */
static void check_udp_client(struct check *c, const struct peer *s)
{
	const struct peer *other = s->protocol == IPPROTO_UDP && s->rport ? peers_find_other_end(&c->peers, s)
									  : NULL;
	struct peer own;
	pid_t pid;

	if (!other || other->rport || !is_own(c, other->inode) || !is_node_local(s))
		return;
	pid = holder_outside(c, s->inode);
	if (!pid)
		return;
	own = *other;
	own.laddr = s->raddr;
	own.raddr = s->laddr;
	refuse_outside(c, &own, own.inode, pid);
}

void check_socket_peers(struct check *c)
{
	peers_sort(&c->peers);
	if (c->n_unix)
		qsort(c->unix_sockets, c->n_unix, sizeof(*c->unix_sockets), compare_inodes);
	for (size_t i = 0; i < c->peers.n; i++) {
		const struct peer *s = &c->peers.sock[i], *has;

		if (s->state == TCP_LISTEN || is_closed(s))
			continue;
		has = holder(c, s);
		if (has && is_own(c, has->inode))
			check_one(c, s, has->inode);
		else
			check_udp_client(c, s);
	}
}

#define DATAGRAMS_MAX 2048 /* any further sockets are located when they next send */

/*
 * Lists the application's loopback UDP sockets. Datagrams sent to them are relayed regardless of the
 * sender.
 */
static void follow_datagrams(const struct check *c)
{
	struct in6_addr four = {.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = IN_LOOPBACKNET, [15] = 1}};
	char own[64];

	for (size_t i = 0; i < c->peers.n && json_array_size(c->follow) < DATAGRAMS_MAX; i++) {
		const struct peer *s = &c->peers.sock[i];
		bool any = IN6_IS_ADDR_UNSPECIFIED(&s->laddr);

		if (s->protocol != IPPROTO_UDP || !is_own(c, s->inode) ||
		    (!any && !peers_is_loopback(&s->laddr)))
			continue;
		peers_describe_endpoint(any ? &four : &s->laddr, s->lport, own, sizeof(own));
		json_array_append_new(c->follow, json_pack("{ss}", "own", own));
		if (!any)
			continue;
		peers_describe_endpoint(&in6addr_loopback, s->lport, own, sizeof(own));
		json_array_append_new(c->follow, json_pack("{ss}", "own", own));
	}
}

#define ENTRIES_MAX 4096 /* the limit of ssi-streams */

/* Lists the ports of the TCP listeners that localhost clients can reach, so that these clients wait. */
static void follow_listeners(const struct check *c)
{
	uint16_t last = 0;

	for (size_t i = 0; i < c->peers.n && json_array_size(c->follow) < ENTRIES_MAX; i++) {
		const struct peer *s = &c->peers.sock[i];

		if (s->state != TCP_LISTEN || s->lport == last || !is_own(c, s->inode) ||
		    !(IN6_IS_ADDR_UNSPECIFIED(&s->laddr) || peers_is_loopback(&s->laddr)))
			continue;
		last = s->lport;
		json_array_append_new(c->follow, json_pack("{si}", "listener", ntohs(s->lport)));
	}
}

/* ---- current connections ---- */

static void collect(void *arg, const struct ckpt_fd *f)
{
	struct check *c = arg;

	if (!S_ISSOCK(f->st.st_mode))
		return;
	c->unix_sockets = grow(c->unix_sockets, &c->room_unix, c->n_unix * sizeof(ino_t), sizeof(ino_t));
	c->unix_sockets[c->n_unix++] = f->st.st_ino;
}

static void free_check(struct check *c)
{
	holders_free(&c->own);
	holders_free(&c->outside);
	free(c->unix_sockets);
	free(c->signers);
	free(c->peers.sock);
}

struct peers *ckpt_peers_list(void)
{
	struct peers *node = malloc(sizeof(*node));
	struct check c = {0};

	if (!node)
		abort(); /* as grow() does */
	check_sockets(&c, false);
	*node = c.peers;
	return node;
}

void ckpt_peers_free(struct peers *node)
{
	if (node)
		free(node->sock);
	free(node);
}

json_t *ckpt_check_socket_peers(const pid_t *pids, struct peers *node, json_t *follow)
{
	struct check c = {.refusals = json_array(), .pids = pids, .follow = follow, .peers = *node};

	free(node);
	fds_for_each(pids, collect, &c);
	check_socket_peers(&c);
	if (follow) {
		follow_datagrams(&c);
		follow_listeners(&c);
	}
	free_check(&c);
	return c.refusals;
}

/* ---- per-node services ---- */

/*
 * Lists the loopback UDP services in use, such as DNS, syslog or StatsD. Each node runs its own, equivalent
 * instance.
 */
void check_loopback_services(json_t *files, const pid_t *pids)
{
	struct check c = {.pids = pids};
	char where[64], key[80], name[64];

	check_sockets(&c, false);
	fds_for_each(pids, collect, &c);
	peers_sort(&c.peers);
	if (c.n_unix)
		qsort(c.unix_sockets, c.n_unix, sizeof(*c.unix_sockets), compare_inodes);
	for (size_t i = 0; i < c.peers.n; i++) {
		const struct peer *s = &c.peers.sock[i], *other;

		if (s->protocol != IPPROTO_UDP || !s->rport || !is_own(&c, s->inode) || !is_node_local(s))
			continue;
		other = peers_find_other_end(&c.peers, s);
		if (!other || other->rport || is_own(&c, other->inode))
			continue;
		peers_describe_endpoint(&s->raddr, s->rport, where, sizeof(where));
		check_describe_process(holder_outside(&c, other->inode), name, sizeof(name));
		snprintf(key, sizeof(key), ":%s", where);
		json_object_set_new(files, key, json_pack("{ss}", "taker", name));
	}
	free_check(&c);
}
