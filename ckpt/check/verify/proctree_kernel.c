// SPDX-License-Identifier: GPL-2.0
/*
 * Takes a process-tree snapshot from /proc. See proctree.h. Open files come from the list that
 * ckpt_fd_list_read() builds anyway.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/check/verify/proctree.h"
#include "ckpt/sockets/open.h"
#include "ckpt/sockets/sockets.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

/* ---- processes ------------------------------------------------------------------------------------ */

/* Returns the last number in a line of /proc/PID/status, which is the value in the innermost namespace. */
static long last_of(const char *line)
{
	const char *last = strrchr(line, '\t');

	return last ? strtol(last, nullptr, 10) : 0;
}

static void take_line(struct proctree_process *p, const char *line, bool *ended)
{
	if (strncmp(line, "Name:", 5) == 0)
		sscanf(line, "Name:\t%15[^\n]", p->name);
	else if (strncmp(line, "State:\tZ", 8) == 0)
		*ended = true;
	else if (strncmp(line, "PPid:", 5) == 0)
		p->parent = (pid_t)last_of(line);
	else if (strncmp(line, "NSpid:", 6) == 0)
		p->pid = (pid_t)last_of(line);
	else if (strncmp(line, "NSpgid:", 7) == 0)
		p->group = (pid_t)last_of(line);
	else if (strncmp(line, "NSsid:", 6) == 0)
		p->session = (pid_t)last_of(line);
	else if (strncmp(line, "Threads:", 8) == 0)
		p->threads = (unsigned int)last_of(line);
}

/*
 * `pid` and the resulting parent are PIDs as seen in our /proc. Uses getline() because the Groups line may
 * hold thousands of entries. Returns 0, or -errno if the process has exited.
 */
static int read_process(pid_t pid, struct proctree_process *p)
{
	_procfs_ struct procfs status = procfs_open(pid, "status");
	bool ended = false;

	*p = (struct proctree_process){0};
	while (!p->threads && procfs_next_line(&status))
		take_line(p, status.line, &ended);
	p->headless = ended && p->threads > 1;
	if (ended && !p->headless)
		p->threads = 0;
	return p->pid ? 0 : -ESRCH;
}

/* Translates `pid` to the application's namespace. Returns 0 if it is not in the snapshot. */
static pid_t inner(const struct proctree_snapshot *c, const pid_t *pids, pid_t pid)
{
	for (size_t i = 0; i < c->processes; i++)
		if (pids[i] == pid)
			return c->process[i].pid;
	return 0;
}

int proctree_snapshot_from_kernel_without_fds(struct proctree_snapshot *c, const pid_t *pids)
{
	struct proctree_process p;
	int err = 0;

	for (const pid_t *pid = pids; pid && *pid && !(err = read_process(*pid, &p)); pid++)
		proctree_snapshot_add_process(c, &p);
	for (size_t i = 0; !err && i < c->processes; i++)
		c->process[i].parent = inner(c, pids, c->process[i].parent);
	return err;
}

/* ---- files ---------------------------------------------------------------------------------------- */

struct reading {
	struct proctree_snapshot *proctree;
	const pid_t *pids;
	bool connections;
	pid_t pid, inner; /* cached PID translation for the previous file */
};

static int option(int fd, int name)
{
	int value = 0;
	socklen_t len = sizeof(value);

	return getsockopt(fd, SOL_SOCKET, name, &value, &len) < 0 ? 0 : value;
}

/* Returns 0 if the socket has no port or is not an IP socket. */
static __be16 port(int fd, int (*name)(int, struct sockaddr *, socklen_t *))
{
	struct sockaddr_in6 a = {0}; /* sin_port has the same offset */
	socklen_t len = sizeof(a);

	return name(fd, (struct sockaddr *)&a, &len) == 0 &&
			       (a.sin6_family == AF_INET || a.sin6_family == AF_INET6)
		       ? a.sin6_port
		       : 0;
}

/* Queries the same data that bpf/migrate/open_sockets.bpf.c reports, using system calls. */
static struct open_socket query_socket(const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	struct open_socket s = {0};

	if (fd < 0)
		return s;
	s.port = port(fd, getsockname);
	s.peer = s.port ? port(fd, getpeername) : 0;
	s.type = s.port ? (uint8_t)option(fd, SO_TYPE) : 0;
	s.state = s.port && !s.peer && option(fd, SO_ACCEPTCONN) ? TCP_LISTEN : 0;
	return s;
}

static void describe_socket(struct proctree_open_fd *c, const struct ckpt_process_fd *f, bool connections)
{
	const struct open_socket s = f->socket.family ? f->socket : query_socket(f);
	bool stream = s.type == SOCK_STREAM;

	c->port = ntohs(s.port);
	c->peer = c->port ? ntohs(s.peer) : 0;
	if (c->peer)
		c->state = !stream || connections ? PROCTREE_CONNECTED : PROCTREE_OTHER;
	else if (c->port && (!stream || s.state == TCP_LISTEN))
		c->state = PROCTREE_LISTENS;
}

static void add_open_file(void *arg, const struct ckpt_process_fd *f)
{
	struct reading *r = arg;
	struct proctree_open_fd c = {.fd = f->fd};

	if (f->pid != r->pid)
		r->inner = inner(r->proctree, r->pids, f->pid);
	r->pid = f->pid;
	c.pid = r->inner;
	if (S_ISSOCK(f->st.st_mode))
		c.kind = PROCTREE_SOCKET;
	else if (S_ISFIFO(f->st.st_mode))
		c.kind = PROCTREE_PIPE;
	if (c.kind != PROCTREE_FILE)
		c.thing = (uint64_t)f->st.st_dev << 40 ^ f->st.st_ino;
	if (c.kind == PROCTREE_SOCKET)
		describe_socket(&c, f, r->connections);
	proctree_snapshot_add_fd(r->proctree, &c);
}

int proctree_snapshot_from_kernel(struct proctree_snapshot *c, const pid_t *pids,
				  const struct ckpt_fd_list *all, bool connections)
{
	struct reading r = {c, pids, connections, 0, 0};
	int err = proctree_snapshot_from_kernel_without_fds(c, pids);

	if (!err)
		ckpt_fd_list_for_each(all, add_open_file, &r);
	return err;
}
