// SPDX-License-Identifier: GPL-2.0
/* Packs a connection and its secret into one fd, and unpacks them; see handoff.h. */
#include "handoff.h"

#include <errno.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fdpass.h"

int handed_wrap(const struct handed *h, int sock)
{
	struct iovec iov = {(void *)h, sizeof(*h)};
	struct msghdr m = {.msg_iov = &iov, .msg_iovlen = 1};
	FDPASS_BUFFER(control, 1);
	int pair[2];
	ssize_t n;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) < 0)
		return -errno;
	fdpass_put(&m, control.buf, &sock, 1);
	n = sendmsg(pair[0], &m, MSG_NOSIGNAL);
	if (n < 0) {
		n = -errno;
		close(pair[1]);
	}
	close(pair[0]);
	return n < 0 ? (int)n : pair[1];
}

int handed_open(struct handed *h, int fd)
{
	_close_ int from = fd;
	FDPASS_BUFFER(control, 1);
	struct iovec iov = {h, sizeof(*h)};
	struct msghdr m = {.msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = control.buf,
			   .msg_controllen = sizeof(control.buf)};
	ssize_t n = recvmsg(from, &m, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
	const struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : NULL;
	_close_ int sock = -1;

	if (n < 0)
		return -errno;
	if (c && c->cmsg_type == SCM_RIGHTS)
		memcpy(&sock, CMSG_DATA(c), sizeof(sock));
	return n == sizeof(*h) && sock >= 0 ? take_fd(sock) : -EPROTO;
}
