// SPDX-License-Identifier: GPL-2.0
/*
 * Every message has the number of a descriptor. A process first attaches a socket of its own to a message, so that
 * no other process can receive its replies. The reply to a request carries the descriptor if that is open.
 */
#include "ckpt/criu/worker_fds.h"

#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/pidfd.h>
#include <sys/syscall.h>

#include "ckpt/processes.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_limit.h"
#include "userland/lib/util/system/fdpass.h"

#define RESERVED_FDS 65536

int inherit_fd_lookup_id(const char *key) __attribute__((weak)); /* CRIU exports this to plugins */

/* ---- the worker ---- */

struct server {
	int epoll;
	int shared; /* the other end of the socket that CRIU inherits */
};

static int watch(int epoll, int sock)
{
	return epoll_ctl(epoll, EPOLL_CTL_ADD, sock, &(struct epoll_event){EPOLLIN, {.fd = sock}});
}

/* Returns false once the other end is closed. */
static bool answer(int epoll, int sock)
{
	int wanted, attached;

	if (fdpass_recv(sock, &wanted, sizeof(wanted), &attached, 1, 0) != sizeof(wanted))
		return false;
	if (attached >= 0 && watch(epoll, attached) < 0)
		close(attached);
	if (wanted >= 0 && fdpass_send(sock, &wanted, sizeof(wanted), &wanted, 1, 0) < 0)
		fdpass_send(sock, &wanted, sizeof(wanted), nullptr, 0, 0);
	return true;
}

static void *serve(void *server)
{
	_free_ struct server *s = server;
	struct epoll_event ready;

	/* The application is frozen while its processes wait for a reply. */
	sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = CKPT_RT_PRIORITY});
	while (TEMP_FAILURE_RETRY(epoll_wait(s->epoll, &ready, 1, -1)) == 1) {
		if (answer(s->epoll, ready.data.fd))
			continue;
		if (ready.data.fd == s->shared)
			break;
		epoll_ctl(s->epoll, EPOLL_CTL_DEL, ready.data.fd, nullptr);
		close(ready.data.fd);
	}
	close(s->shared);
	close(s->epoll);
	return nullptr;
}

/*
 * Each process takes one more fd of the worker. The table is enlarged in advance, because each later doubling of a table
 * that threads share would wait for an RCU grace period during the freeze.
 */
static void reserve_fds(int any)
{
	const rlim_t limit = raise_fd_limit();
	int last = fcntl(any, F_DUPFD_CLOEXEC, (int)MIN(limit, RESERVED_FDS) - 1);

	close_fd(&last);
}

static int start_thread(struct server server)
{
	struct server *s = malloc(sizeof(*s));
	pthread_attr_t attributes;
	pthread_t thread;
	sigset_t all;
	int err;

	if (!s)
		return -ENOMEM;
	*s = server;
	sigfillset(&all);
	pthread_attr_init(&attributes);
	pthread_attr_setsigmask_np(&attributes, &all);
	pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	err = pthread_create(&thread, &attributes, serve, s);
	pthread_attr_destroy(&attributes);
	if (err)
		free(s);
	return -err;
}

int worker_fds_serve(void)
{
	_close_ int epoll = epoll_create1(EPOLL_CLOEXEC), ours = -1, theirs = -1;
	int ends[2], err;

	if (epoll < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
		return -errno;
	ours = ends[0];
	theirs = ends[1];
	reserve_fds(epoll);
	err = watch(epoll, ours) < 0 ? -errno : start_thread((struct server){epoll, ours});
	if (err)
		return err;
	take_fd(epoll);
	take_fd(ours);
	return take_fd(theirs);
}

/* ---- CRIU and the restored processes, in which the preloaded library replaces the socket functions ---- */

static int ask(int sock, int wanted, const int *attached)
{
	struct iovec data = {&wanted, sizeof(wanted)};
	struct msghdr m = {.msg_iov = &data, .msg_iovlen = 1};
	FDPASS_BUFFER(control, 1);

	fdpass_put(&m, control.buf, attached, attached ? 1 : 0);
	return (int)TEMP_FAILURE_RETRY(syscall(SYS_sendmsg, sock, &m, MSG_NOSIGNAL));
}

static int receive(int sock)
{
	FDPASS_BUFFER(control, 1);
	int fd;
	struct iovec data = {&fd, sizeof(fd)};
	struct msghdr m = {.msg_iov = &data,
			   .msg_iovlen = 1,
			   .msg_control = control.buf,
			   .msg_controllen = sizeof(control.buf)};
	const long got = TEMP_FAILURE_RETRY(syscall(SYS_recvmsg, sock, &m, MSG_CMSG_CLOEXEC));

	if (got < 0)
		return -1;
	if (!CMSG_FIRSTHDR(&m) || control.align.cmsg_len != CMSG_LEN(sizeof(fd))) {
		errno = !got ? ESRCH : m.msg_flags & MSG_CTRUNC ? EMFILE : EBADF;
		return -1;
	}
	memcpy(&fd, CMSG_DATA(&control.align), sizeof(fd));
	return fd;
}

int worker_fds_open(pid_t worker)
{
	_close_ int shared = -1, ours = -1, theirs = -1;
	int ends[2];

	if (!nested_pids() || !inherit_fd_lookup_id)
		return pidfd_open(worker, 0);
	shared = inherit_fd_lookup_id(WORKER_FDS_KEY);
	if (shared < 0 || syscall(SYS_socketpair, AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
		return -1;
	ours = ends[0];
	theirs = ends[1];
	return ask(shared, -1, &theirs) < 0 ? -1 : take_fd(ours);
}

int worker_fds_take(int handle, int fd)
{
	const int taken = pidfd_getfd(handle, fd, 0);

	if (taken >= 0 || errno != EBADF || fd < 0)
		return taken;
	if (ask(handle, fd, nullptr) >= 0)
		return receive(handle);
	if (errno == ENOTSOCK)
		errno = EBADF;
	return -1;
}
