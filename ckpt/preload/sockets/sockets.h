/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_SOCKETS_H
#define SSI_CKPT_PRELOAD_SOCKETS_H

#include <sys/socket.h>

/* Edits a message that CRIU has received. `n` is the result of recvmsg(). */
void sockets_edit_received(int fd, struct msghdr *m, int flags, ssize_t n);

#endif
