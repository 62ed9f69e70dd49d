// SPDX-License-Identifier: GPL-2.0
/*
 * CRIU ends repair mode through the fds of the processes, so a connection that only a message holds would
 * never send again. Peeking at the message yields an fd for it.
 */
#include "ckpt/sockets/passed.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/sockets/open.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/cleanup.h"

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

/* Repair mode clears SO_REUSEADDR, without which a server could not rebind its port. */
static void activate(int fd, uint32_t advance_ms)
{
	struct ckpt_process_fd own = {.pid = getpid(), .fd = fd, .st.st_mode = S_IFSOCK};

	if (!tcp_repair_is_on(fd))
		return;
	ckpt_tcp_advance_timestamps(&(struct ckpt_fd_list){&own, 1}, advance_ms);
	tcp_repair_end(fd, true);
}

/* Returns false at the end of the queue. */
static bool activate_next_message(int sock, uint32_t advance_ms)
{
	char control[CMSG_SPACE(FDS_PER_MESSAGE * sizeof(int)) + OTHER_CONTROL] __attribute__((aligned(8)));
	char data[4096];
	struct msghdr m = {.msg_iov = &(struct iovec){data, sizeof(data)},
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = sizeof(control)};
	ssize_t n = recvmsg(sock, &m, MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

	for (struct cmsghdr *c = n < 0 ? NULL : CMSG_FIRSTHDR(&m); c; c = CMSG_NXTHDR(&m, c)) {
		if (c->cmsg_level != SOL_SOCKET || (c->cmsg_type != SCM_RIGHTS && c->cmsg_type != SCM_PIDFD))
			continue;
		for (size_t i = 0; CMSG_LEN((i + 1) * sizeof(int)) <= c->cmsg_len; i++) {
			_close_ int fd = -1;

			memcpy(&fd, CMSG_DATA(c) + i * sizeof(fd), sizeof(fd));
			activate(fd, advance_ms);
		}
	}
	return n > 0;
}

static void activate_queue(void *advance_ms, const struct ckpt_process_fd *f)
{
	_close_ int sock = holds_fds(f) ? fds_dup_from_process(f) : -1;
	int offset;

	if (sock < 0)
		return;
	offset = sockopt_get(sock, SOL_SOCKET, SO_PEEK_OFF);
	sockopt_set(sock, SOL_SOCKET, SO_PEEK_OFF, 0);
	while (activate_next_message(sock, *(uint32_t *)advance_ms))
		;
	sockopt_set(sock, SOL_SOCKET, SO_PEEK_OFF, offset);
}

void scm_rights_activate_queued_tcp_conns(const struct ckpt_fd_list *all, uint32_t advance_ms)
{
	ckpt_fd_list_for_each(all, activate_queue, &advance_ms);
}
