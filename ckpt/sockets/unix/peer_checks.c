// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the UNIX listeners and waiting connections whose SO_PEERCRED would report another PID. Linux records only the caller's own
 * PID and IDs, so the restored process must be able to repeat its call (ckpt/preload/sockets/listeners.c and waiting.c).
 * Also finds the connections that keep their PIDs only at the cost of a name.
 */
#include <netinet/tcp.h>
#include <signal.h>
#include <string.h>

#include "ckpt/proc/refusal.h"
#include "ckpt/sockets/state_int.h"
#include "ckpt/sockets/unix/peer_identity.h"
#include "userland/lib/bpf/inspect/accept_queue.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

static bool is_unix_listener(const struct open_socket *is)
{
	return is->family == AF_UNIX && is->state == TCP_LISTEN;
}

/* ---- the listener's own PID ---- */

struct search {
	uint64_t inode;
	bool found;
};

static void match_inode(void *arg, const struct open_socket *is)
{
	struct search *s = arg;

	s->found |= is->family == AF_UNIX && is->inode == s->inode;
}

static bool has_socket(pid_t pid, uint64_t inode)
{
	struct search s = {inode};

	open_sockets_each(pid, match_inode, &s);
	return s.found;
}

/* CRIU creates a socket in the process with the lowest PID that has it. That process can then still take any IDs. */
static bool is_created_in(pid_t pid, const pid_t *pids, uint64_t inode)
{
	const pid_t inner = process_pid_in_own_namespace(pid);

	for (; *pids; pids++)
		if (process_pid_in_own_namespace(*pids) < inner && has_socket(*pids, inode))
			return false;
	return has_socket(pid, inode);
}

void unix_listener_check_pid(struct migration_check *c, const struct ckpt_process_fd *f)
{
	_close_ int fd = is_unix_listener(&f->socket) ? fds_dup_from_process(f) : -1;
	_free_ struct unix_peer_credentials *id = fd < 0 ? nullptr : peercred_read_from_socket(fd);
	const pid_t *p = c->pids;

	while (id && *p && *p != id->pid)
		p++;
	if (id && *p && c->pids[1] && !peercred_is_of_process(id, *p) &&
	    !is_created_in(*p, c->pids, f->socket.inode))
		migration_check_add_fd(
			c, KIND_SOCKET_OPTION, f,
			"this listener would report another PID to its clients (SO_PEERCRED), because "
			"its creator has passed it on and changed its IDs",
			"restart the program on the target if its clients need that PID");
}

/* ---- clients whose process has exited ---- */

static pid_t peer_pid(int sock)
{
	struct ucred who = {};

	getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &who, &(socklen_t){sizeof(who)});
	return who.pid;
}

static bool reports_own_process(const struct migration_check *c, int sock)
{
	const pid_t pid = peer_pid(sock), *p = c->pids;

	while (*p && *p != pid)
		p++;
	return *p && procfs_stat(pid).state != 'Z';
}

/* A zombie, a process group or a session keeps the number of a process that has exited. */
static bool is_pid_in_use(const struct migration_check *c, pid_t pid)
{
	const pid_t *p = c->pids;

	while (*p && getsid(*p) != pid)
		p++;
	return pid > 0 && (*p || kill(pid, 0) == 0 || kill(-pid, 0) == 0);
}

static bool is_unnamed_client(int sock)
{
	struct sockaddr_un name;
	socklen_t own = sizeof(name), peer = sizeof(name);

	return getpeername(sock, (struct sockaddr *)&name, &peer) == 0 && peer > sizeof(name.sun_family) &&
	       getsockname(sock, (struct sockaddr *)&name, &own) == 0 && own == sizeof(name.sun_family);
}

/* If CRIU needs its PID, the exited process must be the listener at the restore (peer_marks.c), so the client inherits an address. */
void unix_client_check_name(struct migration_check *c, const struct app_socket_set *s,
			    const struct ckpt_process_fd *f)
{
	const struct open_socket *is = &f->socket;
	const struct ckpt_process_fd *server;
	_close_ int fd = -1, accepted = -1;
	ino_t peer;

	if (is->family != AF_UNIX || is->type == SOCK_DGRAM || is->state != TCP_ESTABLISHED ||
	    is->flags & OPEN_SOCKET_PATH)
		return;
	fd = fds_dup_from_process(f);
	if (!is_unnamed_client(fd) || !reports_own_process(c, fd) || unix_peer(is->inode, &peer) < 0)
		return;
	server = app_socket_set_find_by_inode(s, peer);
	accepted = server ? fds_dup_from_process(server) : -1;
	if (accepted >= 0 && !reports_own_process(c, accepted) && is_pid_in_use(c, peer_pid(accepted)))
		migration_check_add_fd(
			c, KIND_SOCKET_OPTION, f,
			"this unnamed client would get an automatic name, because the process that "
			"has connected it has exited and its PID is still in use",
			"accept the loss unless the program examines the names of its clients");
}

/* ---- the PIDs of waiting clients ---- */

struct queue {
	const struct app_socket_set *all;
	bool is_left; /* the supervisor must connect this client and all later ones */
	bool loses_pid;
};

static bool can_connect_again(pid_t pid, const struct waiting_connection *c, const uint8_t *groups)
{
	const size_t size = c->groups * sizeof(uint32_t);
	_free_ struct unix_peer_credentials *id = must(malloc(sizeof(*id) + size));

	*id = (struct unix_peer_credentials){.uid = c->uid, .gid = c->gid, .n_groups = c->groups};
	memcpy(id->groups, groups, size);
	return peercred_is_of_process(id, pid);
}

/* The open connections of outside programs are relayed or refused. */
static void examine_client(void *arg, pid_t pid, const struct waiting_connection *c, const uint8_t *messages)
{
	struct queue *q = arg;
	const struct ckpt_process_fd *client = app_socket_set_find_by_inode(q->all, c->client);

	if (c->client && !client)
		return;
	q->is_left = q->is_left || !client || !can_connect_again(client->pid, c, messages + c->bytes);
	q->loses_pid |= client ? q->is_left || client->pid != pid : pid != 0;
}

static bool is_unlinked(const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f), file = unix_path_open(fd);
	struct stat st;

	return fstat(file, &st) == 0 && !st.st_nlink;
}

void unix_backlog_check_pids(struct migration_check *c, const struct app_socket_set *s,
			     const struct ckpt_process_fd *f)
{
	struct queue q = {.all = s};

	if (!is_unix_listener(&f->socket) || !(f->socket.flags & OPEN_SOCKET_UNREAD))
		return;
	q.is_left = is_unlinked(f);
	accept_queue_each(f->pid, f->socket.inode, examine_client, &q);
	if (q.loses_pid)
		migration_check_add_fd(
			c, KIND_CONNECTIONS,
			f, "a connection that waits for accept() would not report its client's PID (SO_PEERCRED)",
			"try again after the program has accepted it");
}
