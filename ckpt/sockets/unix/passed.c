// SPDX-License-Identifier: GPL-2.0
/*
 * CRIU ends repair mode and takes file locks through the fds of the processes. A connection that only a message holds
 * would therefore never send again, and such a file would lose its locks. Peeking at the message yields an fd.
 */
#include "ckpt/sockets/unix/passed.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/kcmp.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/sockets/open.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define FDS_PER_MESSAGE 253 /* the kernel's SCM_MAX_FD */
#define OTHER_CONTROL	1024

static bool holds_fds(const struct ckpt_process_fd *f)
{
	return f->socket.family == AF_UNIX && f->socket.state != TCP_LISTEN &&
	       f->socket.flags & OPEN_SOCKET_UNREAD && fds_read_fdinfo_number(f, "scm_fds: %u") > 0;
}

bool scm_rights_has_queued_fds(const struct ckpt_fd_list *all)
{
	for (size_t i = 0; i < all->n; i++)
		if (holds_fds(&all->fd[i]))
			return true;
	return false;
}

/* Returns false at the end of the queue. */
static bool peek_next_message(int sock, void (*fn)(void *arg, int fd), void *arg)
{
	char control[CMSG_SPACE(FDS_PER_MESSAGE * sizeof(int)) + OTHER_CONTROL] __attribute__((aligned(8)));
	char data[4096];
	struct msghdr m = {.msg_iov = &(struct iovec){data, sizeof(data)},
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = sizeof(control)};
	ssize_t n = recvmsg(sock, &m, MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

	for (struct cmsghdr *c = n < 0 ? nullptr : CMSG_FIRSTHDR(&m); c; c = CMSG_NXTHDR(&m, c)) {
		if (c->cmsg_level != SOL_SOCKET || (c->cmsg_type != SCM_RIGHTS && c->cmsg_type != SCM_PIDFD))
			continue;
		for (size_t i = 0; CMSG_LEN((i + 1) * sizeof(int)) <= c->cmsg_len; i++) {
			_close_ int fd = -1;

			memcpy(&fd, CMSG_DATA(c) + i * sizeof(fd), sizeof(fd));
			fn(arg, fd);
		}
	}
	return n > 0;
}

void scm_rights_for_each(int sock, void (*fn)(void *arg, int fd), void *arg)
{
	const int offset = sockopt_get(sock, SOL_SOCKET, SO_PEEK_OFF);

	sockopt_set(sock, SOL_SOCKET, SO_PEEK_OFF, 0);
	while (peek_next_message(sock, fn, arg))
		;
	sockopt_set(sock, SOL_SOCKET, SO_PEEK_OFF, offset);
}

/* ---- files ---- */

struct holder_search {
	int fd;
	bool found;
};

static void find_holder(void *arg, const struct ckpt_process_fd *f)
{
	struct holder_search *s = arg;

	s->found = s->found || syscall(SYS_kcmp, getpid(), f->pid, KCMP_FILE, s->fd, f->fd) == 0;
}

/* A POSIX lock needs no test, because its process has released it by closing the file. */
static bool is_restored_through_fd(int fd)
{
	const struct ckpt_process_fd own = {.pid = getpid(), .fd = fd};

	return fds_read_fdinfo_number(&own, "lock: %u") >= 0 ||
	       fds_read_fdinfo_number(&own, "eventfd-semaphore: %u") > 0 ||
	       fds_read_fdinfo_number(&own, "inotify wd:%x") >= 0;
}

const char *scm_rights_find_loss(int fd, const pid_t *pids)
{
	struct holder_search s = {.fd = fd};
	struct f_owner_ex owner = {};

	if (is_restored_through_fd(fd)) {
		fds_for_each(pids, find_holder, &s);
		if (!s.found)
			return "a file that only an unread message holds would lose its lock, lease or event "
			       "state";
	}
	/* CRIU saves a file where it first finds it, so it does not help if a process has this one too. */
	if ((fcntl(fd, F_GETOWN_EX, &owner) == 0 && owner.pid) || fcntl(fd, F_GETSIG) > 0)
		return "a file in an unread message would lose its owner or signal (F_SETOWN, F_SETSIG)";
	return nullptr;
}

struct loss_search {
	const pid_t *pids;
	ino_t *visited; /* a message can hold a socket with further messages, or its own socket */
	size_t n, size;
	const char *found;
};

static void find_loss(void *arg, int fd)
{
	struct ckpt_process_fd own = {.pid = getpid(), .fd = fd};
	struct loss_search *s = arg;

	s->found = s->found ?: scm_rights_find_loss(fd, s->pids);
	if (s->found || fds_read_fdinfo_number(&own, "scm_fds: %u") <= 0 || fstat(fd, &own.st) < 0)
		return;
	for (size_t i = 0; i < s->n; i++)
		if (s->visited[i] == own.st.st_ino)
			return;
	s->visited = grow(s->visited, &s->size, s->n * sizeof(ino_t), sizeof(ino_t));
	s->visited[s->n++] = own.st.st_ino;
	scm_rights_for_each(fd, find_loss, s);
}

/* Peeking would clear a pending error. */
static void find_loss_in_queue(void *search, const struct ckpt_process_fd *f)
{
	_close_ int sock = holds_fds(f) && !f->socket.error ? fds_dup_from_process(f) : -1;

	if (sock >= 0)
		find_loss(search, sock);
}

int scm_rights_check_files(const struct ckpt_fd_list *all, const pid_t *pids, char error[CKPT_ERROR_MAX])
{
	struct loss_search s = {.pids = pids};

	ckpt_fd_list_for_each(all, find_loss_in_queue, &s);
	free(s.visited);
	if (!s.found)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "%s", s.found);
	return -EBUSY;
}

/* ---- TCP connections ---- */

/* Repair mode clears SO_REUSEADDR, without which a server could not rebind its port. */
static void activate(void *advance_ms, int fd)
{
	struct ckpt_process_fd own = {.pid = getpid(), .fd = fd, .st.st_mode = S_IFSOCK};

	if (!tcp_repair_is_on(fd))
		return;
	ckpt_tcp_advance_timestamps(&(struct ckpt_fd_list){&own, 1}, *(uint32_t *)advance_ms);
	tcp_repair_end(fd, true);
}

static void activate_queue(void *advance_ms, const struct ckpt_process_fd *f)
{
	_close_ int sock = holds_fds(f) ? fds_dup_from_process(f) : -1;

	if (sock >= 0)
		scm_rights_for_each(sock, activate, advance_ms);
}

void scm_rights_activate_queued_tcp_conns(const struct ckpt_fd_list *all, uint32_t advance_ms)
{
	ckpt_fd_list_for_each(all, activate_queue, &advance_ms);
}
