/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol of ssi-tmpwatch, which reads the one fanotify group that all applications of a node share. A
 * group for each application would multiply the cost of every temporary file on the node, and
 * fs.fanotify.max_user_groups would limit the number of applications.
 *
 * A client connects to a SOCK_SEQPACKET socket and receives these messages:
 *
 *   one byte, with TMPWATCH_FDS fds   first: the group, to which the client adds its marks, and an eventfd
 *                                     that is readable while events are on their way to the clients
 *   one fanotify event                a process in or below the client's PID namespace has caused it;
 *                                     FAN_Q_OVERFLOW goes to every client
 *   one byte                          the answer to a byte from the client, after all earlier events
 *
 * A supervisor can send a tmpwatch_subscription. The answer is a __u32: the number of the subscription, or zero if the
 * kernel has refused the probe or the earlier subscription has a gap. The supervisor then receives the application's
 * reports (bpf/files/names.h), and TMPWATCH_LOST after a gap.
 *
 * The connection closes if the client falls too far behind.
 */
#ifndef SSI_TMPWATCH_H
#define SSI_TMPWATCH_H

#include <linux/types.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>

#include "userland/lib/util/cleanup.h"

#define TMPWATCH_SOCKET "/run/netssi/tmpwatch"
#define TMPWATCH_FDS	2

enum { TMPWATCH_LOST = 2 };

struct tmpwatch_subscription {
	__u64 creator; /* see bpf/files/names.h; not zero */
	pid_t init;    /* the application's PID 1 */
	__u32 earlier; /* the number of a subscription with a killed ssi-tmpwatch, or 0 */
};

/* Returns a socket whose calls fail after `seconds`, or -1. */
static inline int tmpwatch_connect(int seconds)
{
	const struct sockaddr_un to = {AF_UNIX, TMPWATCH_SOCKET};
	const struct timeval limit = {.tv_sec = seconds};
	_close_ int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
	return connect(fd, (const struct sockaddr *)&to, sizeof(to)) < 0 ? -1 : take_fd(fd);
}

#endif
