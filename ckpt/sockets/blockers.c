// SPDX-License-Identifier: GPL-2.0
/*
 * Finds socket state that blocks a migration or is not migrated. The blockers are looked for by the check,
 * and again during the freeze. A feature that is enabled but unused is no blocker.
 */
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/tls.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/sockets/unix/file_servers.h"
#include "ckpt/proc/diag.h"
#include "ckpt/proc/files.h"
#include "ckpt/proc/pending_sockets.h"
#include "ckpt/sockets/socket_checks.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/vector.h"

#define READ_FIRST "try again after the program has read the data"

struct flagged {
	uint32_t flag;
	struct migration_blocker is;
};

/* ---- blockers ---- */

static const struct flagged blocking[] = {
	/* The kernel numbers the completions, and the target would begin again at 0. */
	{OPEN_SOCKET_ZEROCOPY,
	 {"this socket has made zero-copy sends, whose completions cannot be migrated",
	  "configure the program not to use MSG_ZEROCOPY", KIND_ZEROCOPY}},
	{OPEN_SOCKET_CORKED,
	 {"a partly written datagram (UDP_CORK or MSG_MORE) cannot be migrated",
	  "try again after the program has sent it", KIND_UNSENT}},
	{OPEN_SOCKET_URGENT,
	 {"urgent data that has not been delivered cannot be migrated", "try again after it has been read",
	  KIND_UNREAD}},
	{OPEN_SOCKET_EBPF_FILTER,
	 {"an eBPF socket filter (SO_ATTACH_BPF) cannot be migrated", "run the program without BPF",
	  KIND_BPF}},
	{OPEN_SOCKET_IPSEC,
	 {"the IPsec policy of a socket cannot be migrated",
	  "define the policy with `ip xfrm policy` on all nodes", KIND_SOCKET_KEYS}},
};

static const struct migration_blocker *unix_blocker(const struct app_socket_set *s,
						    const struct ckpt_process_fd *f)
{
	static const struct migration_blocker
		backlog = {"a connection that waits for accept() has a large write, urgent data or file "
			   "descriptors, which cannot be migrated",
			   "try again after the program has accepted it", KIND_UNACCEPTED},
		empty = {"an unread UNIX message of length 0 cannot be migrated", READ_FIRST, KIND_UNREAD},
		reset = {"unread data on a UNIX connection that was reset cannot be migrated", READ_FIRST,
			 KIND_UNREAD},
		creds = {"this UNIX socket has unread messages with credentials (SO_PASSCRED) from a peer "
			 "that is closed or outside the application",
			 READ_FIRST, KIND_UNREAD};
	_close_ int fd = -1;

	if (f->socket.state == TCP_LISTEN)
		return unix_backlog_can_be_saved(s, f) ? nullptr : &backlog;
	if (f->socket.error)
		return &reset;
	fd = fds_dup_from_process(f);
	/* CRIU would take the message for the end of the queue. */
	if (f->socket.flags & OPEN_SOCKET_EMPTY && !unix_socket_is_relayed(s, f, fd))
		return &empty;
	return fd >= 0 && unix_socket_has_passcred(fd) && !unix_messages_can_be_resent(s, f, fd) ? &creds
												 : nullptr;
}

/* OpenSSL attaches the TLS ULP to its sockets even if it never installs keys. The kernel then says EBUSY. */
static bool ulp_is_in_use(const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);

	for (int direction = TLS_TX; fd >= 0 && direction <= TLS_RX; direction++)
		if (sockopt_get(fd, SOL_TLS, direction) != -1 || errno != EBUSY)
			return true;
	return false;
}

const struct migration_blocker *socket_find_migration_blocker(const struct app_socket_set *s,
							      const struct ckpt_process_fd *f)
{
	static const struct migration_blocker ulp = {
		"a TCP upper-layer protocol, such as tls, cannot be migrated",
		"disable kernel TLS (kTLS) in the program's configuration", KIND_SOCKET_KEYS};

	if (f->socket.flags & OPEN_SOCKET_ULP && ulp_is_in_use(f))
		return &ulp;
	for (size_t i = 0; i < ARRAY_SIZE(blocking); i++)
		if (f->socket.flags & blocking[i].flag)
			return &blocking[i].is;
	return f->socket.family == AF_UNIX && f->socket.flags & OPEN_SOCKET_UNREAD ? unix_blocker(s, f)
										   : nullptr;
}

/* ---- losses ---- */

static const struct flagged lost[] = {
	{OPEN_SOCKET_ULP,
	 {"this connection is prepared for kernel TLS, which it can no longer enable after migration",
	  "let the program fall back to TLS in user space, as OpenSSL does", KIND_PERFORMANCE}},
	{OPEN_SOCKET_IP_OPTIONS,
	 {"IP options are not migrated, nor are IPv6 extension headers, flow labels, anycast addresses "
	  "and IPV6_PKTINFO",
	  "restart the program on the target if its packets need them", KIND_SOCKET_OPTION}},
	{OPEN_SOCKET_SELECTOR,
	 {"the BPF program that selects a socket of this SO_REUSEPORT group is not migrated",
	  "restart the program on the target if it needs more than an even distribution",
	  KIND_SOCKET_OPTION}},
};

void socket_check_errors(struct migration_check *c, const struct ckpt_process_fd *f)
{
	const struct open_socket *is = &f->socket;
	_close_ int fd = is->flags & OPEN_SOCKET_ERROR_QUEUE ? fds_dup_from_process(f) : -1;
	bool kept = socket_is_tcp(is) || socket_is_udp(is) ||
		    (is->family == AF_UNIX && is->type != SOCK_DGRAM);
	char reason[128];

	if (fd >= 0 && (!kept || sockopt_get(fd, SOL_SOCKET, SO_TIMESTAMPING) > 0))
		migration_check_add_fd(c, KIND_PENDING_INPUT, f, "this socket's error queue is not migrated",
				       "migrate after the program has read it (MSG_ERRQUEUE)");
	if (is->flags & OPEN_SOCKET_COOKIES && !c->shadow)
		migration_check_add_fd(
			c, KIND_CONNECTIONS, f,
			"this listener has just sent SYN cookies, which the target would reject",
			"try again under less load, or raise the listener's backlog");
	if (tcp_closed_socket_is_superseded(f))
		migration_check_add_fd(
			c, KIND_CONNECTIONS, f,
			"this ended connection would lose its peer's address (SO_PEERNAME), because a "
			"later one has the same addresses",
			"try again after the program has closed it");
	if (!is->error || (kept && (!socket_is_tcp(is) || tcp_errno_is_restorable(is->error))))
		return;
	snprintf(reason, sizeof(reason), "this socket's pending error %s %s",
		 strerrorname_np(is->error) ?: "", kept ? "becomes ECONNRESET" : "is not migrated");
	migration_check_add_fd(c, KIND_PENDING_INPUT, f, reason,
			       "migrate after the program has seen the error");
}

static void note_unread(struct migration_check *c, const struct ckpt_process_fd *f)
{
	const struct open_socket *is = &f->socket;

	if (is->family == AF_UNIX && is->flags & OPEN_SOCKET_FOREIGN_SENDER && !c->split_conns)
		migration_check_add_fd(
			c, KIND_PENDING_INPUT, f,
			"unread datagrams from outside the application lose their sender's address",
			"migrate after the program has read them, or run `netctl set streams auto`");
	if (is->family != AF_UNIX && is->family != AF_NETLINK && !socket_is_tcp(is) && !socket_is_udp(is))
		migration_check_add_fd(c, KIND_PENDING_INPUT, f,
				       "the unread packets of a raw, ping or packet socket are not migrated",
				       "migrate after the program has read them");
}

static bool is_in_mount_of_image(const char *path)
{
	const struct image_mount *mount = image_inner(path) ? image_mount_of(image_inner(path)) : nullptr;

	return mount && mount->kind == IMAGE_BIND;
}

static bool is_on_file_server(const char *path)
{
	json_auto_t *points = file_servers_list(0);

	return file_servers_have(points, 0, path);
}

static void check_path(struct migration_check *c, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f), file = unix_path_open(fd);
	char path[PATH_MAX];
	enum unix_path is = unix_path_find(f->pid, fd, path);
	struct stat st = {0};

	fstat(file, &st);
	if (!unix_path_exists(is) && unix_path_hides_relative_name(fd))
		migration_check_add_fd(c, KIND_SOCKET_STATE, f,
				       "a socket cannot be migrated if it was bound to a relative path and "
				       "renamed or migrated, "
				       "and its file has then been removed",
				       "configure the program with the socket's absolute path");
	else if (is == UNIX_PATH_UNKNOWN || st.st_nlink > 1)
		migration_check_add_fd(c, KIND_SOCKET_OPTION, f,
				       "additional hard links to this socket's file are not migrated",
				       "create them on the target with ln, or use symlinks");
	else if (unix_path_exists(is) && is_in_mount_of_image(path))
		migration_check_add_fd(
			c, KIND_SOCKET_OPTION, f,
			"the programs on this node would no longer reach this socket in a --mount",
			"let them connect to a port on localhost, and move the socket out of the mount");
	else if (c->split_conns && unix_path_exists(is) && !image_root.file && is_on_file_server(path))
		migration_check_add_fd(c, KIND_SOCKET_OPTION, f,
				       "the programs on this node would no longer reach this socket on a "
				       "network or FUSE file system",
				       "configure the program with a socket in /run");
	else if (c->split_conns && unix_path_exists(is) && !image_root.file &&
		 files_path_is_in_data_dirs(c->data, path) && !unix_names_can_have_aliases())
		migration_check_add_fd(
			c, KIND_SOCKET_OPTION, f,
			"before Linux 6.7, other nodes cannot reach this socket in a data directory",
			"configure the program with a socket in /run");
}

static void check_one(struct migration_check *c, const struct app_socket_set *s, struct ckpt_process_fd f)
{
	const struct migration_blocker *b = socket_find_migration_blocker(s, &f);
	char link[32];

	snprintf(link, sizeof(link), "socket:[%llu]", (unsigned long long)f.socket.inode);
	f.link = link;
	if (b)
		migration_check_add_fd(c, b->kind, &f, b->reason, b->remedy);
	if (unix_socket_owns_path(&f.socket))
		check_path(c, &f);
	for (size_t i = 0; i < ARRAY_SIZE(lost); i++)
		if (!b && f.socket.flags & lost[i].flag)
			migration_check_add_fd(c, lost[i].is.kind, &f, lost[i].is.reason, lost[i].is.remedy);
	socket_check_errors(c, &f);
	unix_listener_check_pid(c, &f);
	unix_backlog_check_pids(c, s, &f);
	unix_client_check_name(c, s, &f);
	if (f.socket.flags & OPEN_SOCKET_UNREAD)
		note_unread(c, &f);
}

struct listing {
	struct migration_check *check;
	struct app_socket_set all;
	pid_t pid;
	struct holding waiting;		       /* the node's TCP listeners with connections in their queues */
	VECTOR(struct ckpt_process_fd) behind; /* those of the application */
};

static bool is_loopback(const struct inet_diag_msg *m)
{
	const struct in6_addr *six = (const void *)m->id.idiag_src;

	if (m->idiag_family == AF_INET6 && !IN6_IS_ADDR_V4MAPPED(six))
		return IN6_IS_ADDR_LOOPBACK(six);
	return ntohl(m->id.idiag_src[m->idiag_family == AF_INET ? 0 : 3]) >> IN_CLASSA_NSHIFT ==
	       IN_LOOPBACKNET;
}

/*
 * A client forgets a connection a minute after closing it. It would then reset the connection as soon as the replay has made
 * the kernel acknowledge something.
 */
static int check_abandoned(const struct nlmsghdr *nlh, void *arg)
{
	constexpr uint32_t CLOSED_MAX_MS = 45000;
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct tcp_info info = {0};
	const struct nlattr *a;
	struct listing *l = arg;

	mnl_attr_for_each(a, nlh, sizeof(*m)) if (mnl_attr_get_type(a) == INET_DIAG_INFO)
		memcpy(&info, mnl_attr_get_payload(a), MIN(sizeof(info), mnl_attr_get_payload_len(a)));
	if (m->idiag_inode || info.tcpi_last_ack_recv < CLOSED_MAX_MS || is_loopback(m))
		return MNL_CB_OK;
	vector_each(f, l->behind)
		if (f->socket.port == m->id.idiag_sport)
			migration_check_add_fd(l->check, KIND_CONNECTIONS, f,
					       "a connection that its client closed long ago waits for "
					       "accept(), and would be lost with its data",
					       "try again after the program has accepted it");
	return MNL_CB_OK;
}

static void add_socket(void *arg, const struct open_socket *s)
{
	struct listing *l = arg;
	const struct ckpt_process_fd f = {.pid = l->pid, .fd = s->fd, .link = "", .socket = *s};

	if (s->state == TCP_LISTEN && holding_take(&l->waiting, s->inode))
		vector_push(l->behind, f);
	/* Only the freeze shows which connections a round saves. */
	if (l->all.shadow && s->type != SOCK_DGRAM && s->state != TCP_LISTEN)
		return;
	app_socket_set_add(&l->all, &f);
}

void migration_check_socket_state(struct migration_check *c)
{
	struct listing l = {.check = c, .all.relayed = c->split_conns, .all.shadow = c->shadow};

	if (!open_sockets_prepare()) {
		migration_check_add(c, KIND_NO_PRIVILEGE, 0, -1, "",
				    "the application's sockets cannot be examined",
				    "allow ssi-run to load BPF programs");
		return;
	}
	if (!c->shadow)
		holding_find(&l.waiting, IPPROTO_TCP);
	for (const pid_t *p = c->pids; p && *p; p++)
		open_sockets_each(l.pid = *p, add_socket, &l);
	if (l.behind.n)
		sock_diag_for_each(IPPROTO_TCP, 1u << TCP_CLOSE_WAIT, true, check_abandoned, &l);
	vector_free(l.behind);
	free(l.waiting.sock);
	app_socket_set_sort(&l.all);
	for (size_t i = 0; i < l.all.n; i++)
		check_one(c, &l.all, l.all.sock[i]);
	app_socket_set_free(&l.all);
}
