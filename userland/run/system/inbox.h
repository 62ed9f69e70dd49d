/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A world-writable UNIX datagram socket that reports the sender's credentials with each message. Use it
 * only from the event loop thread.
 */
#ifndef SSI_RUN_INBOX_H
#define SSI_RUN_INBOX_H

#include <sys/socket.h>
#include <sys/types.h>
#include <sys/un.h>

struct inbox {
	char path[sizeof(((struct sockaddr_un *)0)->sun_path)];
};

/* Binds to DIR/NAME, replacing a socket left by an earlier supervisor. Returns the fd or -errno. */
int inbox_open(struct inbox *in, const char *dir, const char *name);
/* Returns the message length, or -1 if there is no message, it exceeds `size`, or it has no credentials. */
ssize_t inbox_recv(int fd, void *buf, size_t size, struct ucred *from);

#endif
