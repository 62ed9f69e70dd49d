/* SPDX-License-Identifier: GPL-2.0 */
/* Passes file descriptors over UNIX sockets. */
#ifndef SSI_FDPASS_H
#define SSI_FDPASS_H

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define FDPASS_MAX 16

/* Declares a control message buffer for up to `max` file descriptors. */
#define FDPASS_BUFFER(name, max)                           \
	union {                                            \
		struct cmsghdr align;                      \
		char buf[CMSG_SPACE(sizeof(int) * (max))]; \
	} name = {0}

/* Attaches `n` file descriptors to the message as SCM_RIGHTS. `buf` must come from FDPASS_BUFFER(). */
static inline void fdpass_put(struct msghdr *msg, char *buf, const int *fds, int n)
{
	struct cmsghdr *c;

	if (n <= 0)
		return;
	msg->msg_control = buf;
	msg->msg_controllen = CMSG_SPACE(sizeof(int) * (size_t)n);
	c = CMSG_FIRSTHDR(msg);
	c->cmsg_level = SOL_SOCKET;
	c->cmsg_type = SCM_RIGHTS;
	c->cmsg_len = CMSG_LEN(sizeof(int) * (size_t)n);
	memcpy(CMSG_DATA(c), fds, sizeof(int) * (size_t)n);
}

/* Sends one message with at most FDPASS_MAX descriptors. Returns the byte count or -errno. */
static inline ssize_t fdpass_send(int sock, const void *data, size_t len, const int *fds, int n, int flags)
{
	FDPASS_BUFFER(control, FDPASS_MAX);
	struct iovec iov = {(void *)data, len};
	struct msghdr msg = {.msg_iov = &iov, .msg_iovlen = 1};
	ssize_t sent;

	fdpass_put(&msg, control.buf, fds, n);
	sent = sendmsg(sock, &msg, MSG_NOSIGNAL | flags);
	return sent < 0 ? -errno : sent;
}

/*
 * Receives one message, and returns the byte count or -errno. The first `n` descriptors are stored in `fds`, with
 * -1 for missing ones. Further descriptors are closed.
 */
static inline ssize_t fdpass_recv(int sock, void *data, size_t len, int *fds, int n, int flags)
{
	FDPASS_BUFFER(control, FDPASS_MAX);
	struct iovec iov = {data, len};
	struct msghdr msg = {.msg_iov = &iov,
			     .msg_iovlen = 1,
			     .msg_control = control.buf,
			     .msg_controllen = sizeof(control.buf)};
	ssize_t got = recvmsg(sock, &msg, MSG_CMSG_CLOEXEC | flags);
	const struct cmsghdr *c = got > 0 ? CMSG_FIRSTHDR(&msg) : nullptr;
	int count = c && c->cmsg_type == SCM_RIGHTS ? (int)((c->cmsg_len - CMSG_LEN(0)) / sizeof(int)) : 0;
	int all[FDPASS_MAX];

	if (count)
		memcpy(all, CMSG_DATA(c), sizeof(int) * (size_t)count);
	for (int i = 0; i < n; i++)
		fds[i] = i < count ? all[i] : -1;
	for (int i = n; i < count; i++)
		close(all[i]);
	return got < 0 ? -errno : got;
}

#endif
