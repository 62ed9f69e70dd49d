// SPDX-License-Identifier: GPL-2.0
#include "userland/run/system/inbox.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/run/system/paths.h"

int inbox_open(struct inbox *in, const char *dir, const char *name)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_close_ int fd = -1;
	int on = 1;

	mkdir(RUN_DIR, 0755);
	mkdir(dir, 0755);
	chmod(dir, 0755); /* override the umask: the application may run as another user */
	snprintf(in->path, sizeof(in->path), "%s/%s", dir, name);
	memcpy(sa.sun_path, in->path, sizeof(sa.sun_path));
	unlink(in->path);
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) < 0 ||
	    bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 || chmod(in->path, 0666) < 0)
		return -errno;
	return take_fd(fd);
}

ssize_t inbox_recv(int fd, void *buf, size_t size, struct ucred *from)
{
	union {
		char buf[CMSG_SPACE(sizeof(struct ucred))];
		struct cmsghdr align;
	} control;
	struct iovec iov = {buf, size};
	struct msghdr msg = {.msg_iov = &iov,
			     .msg_iovlen = 1,
			     .msg_control = control.buf,
			     .msg_controllen = sizeof(control.buf)};
	ssize_t n = recvmsg(fd, &msg, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	struct cmsghdr *c = n < 0 ? nullptr : CMSG_FIRSTHDR(&msg);

	if (!c || msg.msg_flags & MSG_TRUNC || c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_CREDENTIALS)
		return -1;
	memcpy(from, CMSG_DATA(c), sizeof(*from));
	return n;
}
