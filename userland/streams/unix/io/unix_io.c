// SPDX-License-Identifier: GPL-2.0
/* Wrappers for recvmsg() and sendmsg() on UNIX sockets. */
#include "userland/streams/unix/io/unix_io.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define SENT_FDS 16

#ifndef SCM_PIDFD
#define SCM_PIDFD 4
#endif

#ifndef SO_PASSRIGHTS
#define SO_PASSRIGHTS 83
#endif

union control {
	struct cmsghdr align;
	char buf[CMSG_SPACE(sizeof(int) * SENT_FDS) + CMSG_SPACE(sizeof(struct timeval)) +
		 CMSG_SPACE(sizeof(struct ucred))];
};

static void close_all(const struct cmsghdr *c)
{
	int fd;

	for (size_t at = 0; CMSG_LEN(at + sizeof(fd)) <= c->cmsg_len; at += sizeof(fd)) {
		memcpy(&fd, CMSG_DATA(c) + at, sizeof(fd));
		close(fd);
	}
}

/*
 * Return true if descriptors were passed. Close them, and also the pidfd that the kernel adds if the
 * application has set SO_PASSPIDFD.
 */
static bool had_fds(struct msghdr *m, bool *stamped)
{
	bool had = m->msg_flags & MSG_CTRUNC;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c)) {
		if (c->cmsg_level != SOL_SOCKET)
			continue;
		if (c->cmsg_type == SCM_RIGHTS || c->cmsg_type == SCM_PIDFD)
			close_all(c);
		had |= c->cmsg_type == SCM_RIGHTS;
		*stamped |= c->cmsg_type == SCM_TIMESTAMP || c->cmsg_type == SCM_TIMESTAMPNS;
	}
	return had;
}

static void read_sender(struct msghdr *m, struct ucred *who)
{
	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c))
		if (c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_CREDENTIALS)
			memcpy(who, CMSG_DATA(c), sizeof(*who));
}

ssize_t receive(int fd, void *to, size_t len, int flags, bool *stamped, struct user *author)
{
	union control control;
	struct iovec iov = {to, len};
	struct msghdr m = {.msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = control.buf,
			   .msg_controllen = sizeof(control.buf)};
	ssize_t n = recvmsg(fd, &m, flags | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	struct ucred who = {};
	bool none = false;

	if (n < 0)
		return -errno;
	read_sender(&m, &who);
	if (author && who.pid) /* data from before SO_PASSCRED was set has no credentials */
		*author = (struct user){who.uid, who.gid};
	if (had_fds(&m, stamped ?: &none))
		return -EXDEV;
	return m.msg_flags & MSG_TRUNC ? -EMSGSIZE : n;
}

ssize_t receive_from(int fd, void *to, size_t len, int flags, struct sockaddr_un *from, socklen_t *from_len,
		     struct ucred *who)
{
	union control control;
	struct iovec iov = {to, len};
	struct msghdr m = {.msg_name = from,
			   .msg_namelen = *from_len,
			   .msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = control.buf,
			   .msg_controllen = sizeof(control.buf)};
	ssize_t n = recvmsg(fd, &m, flags | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	bool stamped = false;

	if (n < 0)
		return -errno;
	*from_len = m.msg_namelen;
	read_sender(&m, who);
	if (had_fds(&m, &stamped))
		return -EXDEV;
	return m.msg_flags & MSG_TRUNC ? -EMSGSIZE : n;
}

bool accept_descriptors(int fd, bool accepts)
{
	int before = 1;

	if (getsockopt(fd, SOL_SOCKET, SO_PASSRIGHTS, &before, &(socklen_t){sizeof(before)}) == 0)
		setsockopt(fd, SOL_SOCKET, SO_PASSRIGHTS, &(int){accepts}, sizeof(int));
	return before;
}

struct streams_name socket_name(int fd, int (*get)(int fd, struct sockaddr *name, socklen_t *len))
{
	struct sockaddr_un at = {};
	socklen_t len = sizeof(at);
	struct streams_name name = {};

	if (get(fd, (struct sockaddr *)&at, &len) < 0)
		return name;
	name.len = (uint32_t)(*at.sun_path ? strnlen(at.sun_path, sizeof(at.sun_path))
					   : len - offsetof(struct sockaddr_un, sun_path));
	memcpy(name.text, at.sun_path, name.len);
	return name;
}

bool is_shut_for_writing(int stream)
{
	return send(stream, "", 0, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 && errno == EPIPE;
}

/* A child of this process sends nothing. */
static pid_t own_pid(void)
{
	static _Atomic pid_t pid;

	return pid ?: (pid = getpid());
}

static ssize_t send_as(int fd, const void *data, size_t len, struct user author, const struct sockaddr_un *to,
		       socklen_t to_len, int flags)
{
	union {
		struct cmsghdr head;
		char buf[CMSG_SPACE(sizeof(struct ucred))];
	} control = {.head = {.cmsg_len = CMSG_LEN(sizeof(struct ucred)),
			      .cmsg_level = SOL_SOCKET,
			      .cmsg_type = SCM_CREDENTIALS}};
	struct iovec iov = {(void *)data, len};
	struct msghdr m = {.msg_name = (void *)to,
			   .msg_namelen = to_len,
			   .msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = control.buf,
			   .msg_controllen = sizeof(control.buf)};
	const struct ucred from = {own_pid(), author.uid, author.gid};
	ssize_t n;

	memcpy(CMSG_DATA(&control.head), &from, sizeof(from));
	n = sendmsg(fd, &m, flags | MSG_DONTWAIT | MSG_NOSIGNAL);
	return n < 0 ? -errno : n;
}

ssize_t deliver(int fd, const void *data, size_t len, struct user author)
{
	return send_as(fd, data, len, author, nullptr, 0, 0);
}

ssize_t deliver_urgent(int fd, char byte, struct user author)
{
	return send_as(fd, &byte, 1, author, nullptr, 0, MSG_OOB);
}

ssize_t deliver_to(int fd, const void *data, size_t len, struct user author, const struct sockaddr_un *to,
		   socklen_t to_len)
{
	return send_as(fd, data, len, author, to, to_len, 0);
}
