// SPDX-License-Identifier: GPL-2.0
/* Packs a connection and its secret into one fd, and unpacks them; see handoff.h. */
#include "handoff.h"

#include <errno.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"

int handed_wrap_message(const void *data, size_t len, const int *fds, int count)
{
	int pair[2];
	ssize_t n;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) < 0)
		return -errno;
	n = fdpass_send(pair[0], data, len, fds, count, 0);
	if (n < 0)
		close(pair[1]);
	close(pair[0]);
	return n < 0 ? (int)n : pair[1];
}

int handed_wrap(const struct handed *h, int sock)
{
	return handed_wrap_message(h, sizeof(*h), &sock, 1);
}

int handed_open(struct handed *h, int fd)
{
	_close_ int from = fd;
	_close_ int sock = -1;
	ssize_t n = fdpass_recv(from, h, sizeof(*h), &sock, 1, MSG_DONTWAIT);

	if (n < 0)
		return (int)n;
	return n == sizeof(*h) && sock >= 0 ? take_fd(sock) : -EPROTO;
}
