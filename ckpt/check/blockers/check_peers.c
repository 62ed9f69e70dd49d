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

static bool is_own(const struct migration_check *c, ino_t inode)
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
	struct ifaddrs *all = nullptr, *i;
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

static bool is_node_local(const struct inet_socket_table_entry *s)
{
	if (inet_address_is_loopback(&s->laddr) || inet_address_is_loopback(&s->raddr))
		return true;
	if (!IN6_ARE_ADDR_EQUAL(&s->laddr, &s->raddr))
		return false;
	return IN6_IS_ADDR_V4MAPPED(&s->laddr) ? node_has_ipv4(&s->laddr) : node_has_ipv6(&s->laddr);
}

/* ---- socket ownership ---- */

static bool is_closed(const struct inet_socket_table_entry *s)
{
	return !s->inode && s->state != TCP_ESTABLISHED && s->state != TCP_CLOSE_WAIT &&
	       s->state != TCP_SYN_RECV;
}

/* A connection that is waiting for accept() belongs to its listener. */
static const struct inet_socket_table_entry *holder(const struct migration_check *c,
						    const struct inet_socket_table_entry *s)
{
	return s->inode ? s : socket_table_find_parent_listener(&c->peers, s);
}

/* Returns the process outside the application that holds the inode, or 0. */
static pid_t holder_outside(struct migration_check *c, struct held_inode inode)
{
	const struct holder *h = holders_besides(&c->outside, c->pids, inode);

	return h ? h->pid : 0;
}

static void count_sent(void *arg, const struct ckpt_process_fd *f)
{
	int n = S_ISSOCK(f->st.st_mode) && !open_socket_is_plain(&f->socket)
			? fds_read_fdinfo_number(f, "scm_fds: %u")
			: 0;

	if (n > 0)
		*(int *)arg += n;
}

bool check_is_inode_in_unread_scm_rights(struct migration_check *c, struct held_inode inode)
{
	if (!c->sent_known)
		fds_for_each(c->pids, count_sent, &c->sent);
	c->sent_known = true;
	return c->sent && !holder_outside(c, inode);
}

void check_format_process_name(pid_t pid, char *out, size_t size)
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
static void refuse(struct migration_check *c, enum error_kind kind, const struct inet_socket_table_entry *own,
		   ino_t inode, const char *reason, const char *remedy)
{
	bool called =
		socket_table_find_listener_by_address(&c->peers, own->protocol, &own->laddr, own->lport);
	const struct holder *at = holders_among(&c->own, c->pids, held_socket(inode));
	char where[64];

	inet_format_address_and_port(called ? &own->laddr : &own->raddr, called ? own->lport : own->rport,
				     where, sizeof(where));
	migration_check_add(c, kind, at ? at->pid : 0, at ? at->fd : -1, where, reason, remedy);
}

/* Packets can be relayed if both addresses are loopback addresses. */
static bool can_relay(const struct inet_socket_table_entry *s)
{
	return inet_address_is_loopback(&s->laddr) && inet_address_is_loopback(&s->raddr);
}

/* UDP sockets are skipped here; follow_datagrams() lists them all. */
static void follow(json_t *list, const struct inet_socket_table_entry *own)
{
	char here[64], there[64];
	json_t *entry;

	if (own->protocol == IPPROTO_UDP)
		return;
	inet_format_address_and_port(&own->laddr, own->lport, here, sizeof(here));
	inet_format_address_and_port(&own->raddr, own->rport, there, sizeof(there));
	entry = json_pack("{ss ss}", "own", here, "other", there);
	if (!own->inode)
		json_object_update_new(entry, json_pack("{ss sI}", "pending",
							own->state == TCP_SYN_RECV ? "handshake" : "queued",
							"unread", (json_int_t)own->unread));
	json_array_append_new(list, entry);
}

/* `holder` is the process that holds the other end, or 0 if that end is on another node. */
static void refuse_outside(struct migration_check *c, const struct inet_socket_table_entry *own, ino_t inode,
			   pid_t holder)
{
	json_t *refusals = c->refusals;
	char reason[160], who[64] = "a program on another node";

	if (can_relay(own) && c->follow) {
		follow(c->follow, own);
		return;
	}
	if (holder)
		check_format_process_name(holder, who, sizeof(who));
	snprintf(reason, sizeof(reason),
		 "this node-local connection to %s, outside the application, cannot be migrated", who);
	if (can_relay(own) && c->split_conns)
		c->refusals = c->split_conns;
	if (can_relay(own))
		refuse(c, KIND_OUTSIDE_PEER, own, inode, reason, CHECK_FOLLOW);
	else
		refuse(c, KIND_OUTSIDE_CONN, own, inode, reason, REMEDY);
	if (c->refusals == c->split_conns)
		check_set_last_external_conn_peer_name(c, who);
	c->refusals = refusals;
}

/* The peer's closed socket stays on this node, so the rest of its data can only arrive through the relay. */
static void refuse_undelivered(struct migration_check *c, const struct inet_socket_table_entry *own,
			       ino_t inode)
{
	json_t *refusals = c->refusals;

	if (can_relay(own) && c->follow) {
		follow(c->follow, own);
		return;
	}
	if (can_relay(own) && c->split_conns)
		c->refusals = c->split_conns;
	refuse(c, KIND_UNREAD, own, inode,
	       "the peer has closed this connection, but some of its data has not been delivered yet",
	       "try again after the program has read the data");
	if (c->refusals == c->split_conns)
		check_set_last_external_conn_peer_name(c, "a program that has closed its end");
	c->refusals = refusals;
}

static void check_one(struct migration_check *c, const struct inet_socket_table_entry *own, ino_t inode)
{
	const struct inet_socket_table_entry *other = socket_table_find_other_end(&c->peers, own), *has;
	pid_t pid;

	/* ssi-streams completes an interrupted handshake, even if the application is its own client. */
	if (c->follow && can_relay(own) &&
	    (own->state == TCP_SYN_RECV || (other && other->state == TCP_SYN_RECV))) {
		follow(c->follow, own);
		return;
	}
	if (own->state == TCP_SYN_RECV && !c->split_conns && can_relay(own) && other &&
	    other->state == TCP_ESTABLISHED && is_own(c, other->inode))
		refuse(c, KIND_UNACCEPTED, other, other->inode,
		       "the application has not finished a TCP handshake with itself",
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
		else if (c->follow && can_relay(own) && own->inode) /* the target's kernel would reset it */
			follow(c->follow, own);
		return;
	}
	has = holder(c, other);
	/* A UDP server has no connections, so the target's instance replaces it. See target_require_loopback_udp_services(). */
	if (!has || is_own(c, has->inode) || (own->protocol == IPPROTO_UDP && !other->rport))
		return;
	/*
	 * A socket without a holder is in flight between two of the application's processes, or has just been closed.
	 * In the second case, its last packets still have to be relayed. The search for the holder reads the fds of all
	 * processes, so it comes last.
	 */
	if (c->follow && can_relay(own) && !check_is_inode_in_unread_scm_rights(c, held_socket(has->inode)))
		follow(c->follow, own);
	else if ((pid = holder_outside(c, held_socket(has->inode))))
		refuse_outside(c, own, inode, pid);
}

/* Handles another program's UDP socket that is connected to an unconnected socket of the application. */
static void check_udp_client(struct migration_check *c, const struct inet_socket_table_entry *s)
{
	const struct inet_socket_table_entry *other =
		s->protocol == IPPROTO_UDP && s->rport ? socket_table_find_other_end(&c->peers, s) : nullptr;
	struct inet_socket_table_entry own;
	pid_t pid;

	if (!other || other->rport || !is_own(c, other->inode) || !is_node_local(s))
		return;
	pid = holder_outside(c, held_socket(s->inode));
	if (!pid)
		return;
	own = *other;
	own.laddr = s->raddr;
	own.raddr = s->laddr;
	refuse_outside(c, &own, own.inode, pid);
}

void check_node_local_connections_migratable(struct migration_check *c)
{
	socket_table_sort(&c->peers);
	if (c->n_unix)
		qsort(c->unix_sockets, c->n_unix, sizeof(*c->unix_sockets), compare_inodes);
	for (size_t i = 0; !c->shadow && i < c->peers.n; i++) {
		const struct inet_socket_table_entry *s = &c->peers.sock[i], *has;

		/* Since Linux 6.8, the list has the TCP sockets that are only bound, with the address of any former peer. */
		if (s->state == TCP_LISTEN || is_closed(s) ||
		    (s->protocol == IPPROTO_TCP && s->state == TCP_CLOSE))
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
static void follow_datagrams(const struct migration_check *c)
{
	struct in6_addr four = {.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = IN_LOOPBACKNET, [15] = 1}};
	char own[64];

	for (size_t i = 0; i < c->peers.n && json_array_size(c->follow) < DATAGRAMS_MAX; i++) {
		const struct inet_socket_table_entry *s = &c->peers.sock[i];
		bool any = IN6_IS_ADDR_UNSPECIFIED(&s->laddr);

		if (s->protocol != IPPROTO_UDP || !is_own(c, s->inode) ||
		    (!any && !inet_address_is_loopback(&s->laddr)))
			continue;
		inet_format_address_and_port(any ? &four : &s->laddr, s->lport, own, sizeof(own));
		json_array_append_new(c->follow, json_pack("{ss}", "own", own));
		if (!any)
			continue;
		inet_format_address_and_port(&in6addr_loopback, s->lport, own, sizeof(own));
		json_array_append_new(c->follow, json_pack("{ss}", "own", own));
	}
}

#define ENTRIES_MAX 4096 /* the limit of ssi-streams */

/* Lists the ports of the TCP listeners that localhost clients can reach, so that these clients wait. */
static void follow_listeners(const struct migration_check *c)
{
	uint16_t last = 0;

	for (size_t i = 0; i < c->peers.n && json_array_size(c->follow) < ENTRIES_MAX; i++) {
		const struct inet_socket_table_entry *s = &c->peers.sock[i];

		if (s->state != TCP_LISTEN || s->lport == last || !is_own(c, s->inode) ||
		    !(IN6_IS_ADDR_UNSPECIFIED(&s->laddr) || inet_address_is_loopback(&s->laddr)))
			continue;
		last = s->lport;
		json_array_append_new(c->follow, json_pack("{si}", "listener", ntohs(s->lport)));
	}
}

/* ---- current connections ---- */

static void collect(void *arg, const struct ckpt_process_fd *f)
{
	struct migration_check *c = arg;

	if (!S_ISSOCK(f->st.st_mode))
		return;
	c->unix_sockets = grow(c->unix_sockets, &c->room_unix, c->n_unix * sizeof(ino_t), sizeof(ino_t));
	c->unix_sockets[c->n_unix++] = f->st.st_ino;
}

static void free_check(struct migration_check *c)
{
	holders_free(&c->own);
	holders_free(&c->outside);
	free(c->unix_sockets);
	free(c->signers);
	free(c->peers.sock);
}

struct inet_socket_table *ckpt_node_inet_socket_table_read(void)
{
	struct inet_socket_table *node = must(malloc(sizeof(*node)));
	struct migration_check c = {0};

	check_collect_node_inet_sockets(&c, false);
	*node = c.peers;
	return node;
}

void ckpt_node_inet_socket_table_free(struct inet_socket_table *node)
{
	if (node)
		free(node->sock);
	free(node);
}

json_t *ckpt_find_external_conn_blockers(const pid_t *pids, struct inet_socket_table *node, json_t *follow)
{
	struct migration_check c = {.refusals = json_array(), .pids = pids, .follow = follow, .peers = *node};

	free(node);
	fds_for_each(pids, collect, &c);
	check_node_local_connections_migratable(&c);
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
void target_require_loopback_udp_services(json_t *files, const pid_t *pids)
{
	struct migration_check c = {.pids = pids};
	char where[64], key[80], name[64];

	check_collect_node_inet_sockets(&c, false);
	fds_for_each(pids, collect, &c);
	socket_table_sort(&c.peers);
	if (c.n_unix)
		qsort(c.unix_sockets, c.n_unix, sizeof(*c.unix_sockets), compare_inodes);
	for (size_t i = 0; i < c.peers.n; i++) {
		const struct inet_socket_table_entry *s = &c.peers.sock[i], *other;

		if (s->protocol != IPPROTO_UDP || !s->rport || !is_own(&c, s->inode) || !is_node_local(s))
			continue;
		other = socket_table_find_other_end(&c.peers, s);
		if (!other || other->rport || is_own(&c, other->inode))
			continue;
		inet_format_address_and_port(&s->raddr, s->rport, where, sizeof(where));
		check_format_process_name(holder_outside(&c, held_socket(other->inode)), name, sizeof(name));
		snprintf(key, sizeof(key), ":%s", where);
		json_object_set_new(files, key, json_pack("{ss}", "taker", name));
	}
	free_check(&c);
}
