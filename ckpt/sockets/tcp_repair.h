/* SPDX-License-Identifier: GPL-2.0 */
/* TCP repair mode. The functions return 0 or -errno, unless stated otherwise. */
#ifndef SSI_CKPT_TCP_REPAIR_H
#define SSI_CKPT_TCP_REPAIR_H

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "ckpt/sockets/sockopt.h"

static inline int tcp_repair_set_option(int fd, int option, int value)
{
	return sockopt_set(fd, SOL_TCP, option, value) ? 0 : -errno;
}

static inline bool tcp_repair_is_on(int fd)
{
	return sockopt_get(fd, SOL_TCP, TCP_REPAIR) == 1;
}

static inline int tcp_repair_begin(int fd)
{
	return tcp_repair_set_option(fd, TCP_REPAIR, TCP_REPAIR_ON);
}

/* Sends no window probe. Leaving repair mode clears SO_REUSEADDR, unless `reuse` is set. */
static inline int tcp_repair_end(int fd, bool reuse)
{
	int err = tcp_repair_set_option(fd, TCP_REPAIR, TCP_REPAIR_OFF_NO_WP);

	return err || !reuse || sockopt_set(fd, SOL_SOCKET, SO_REUSEADDR, 1) ? err : -errno;
}

/* Selects TCP_SEND_QUEUE or TCP_RECV_QUEUE for send(), recv() and tcp_repair_get_sequence(). */
static inline int tcp_repair_select_queue(int fd, int queue)
{
	return tcp_repair_set_option(fd, TCP_REPAIR_QUEUE, queue);
}

/* Returns the sequence number at the end of the selected queue. */
static inline uint32_t tcp_repair_get_sequence(int fd)
{
	return (uint32_t)sockopt_get(fd, SOL_TCP, TCP_QUEUE_SEQ);
}

static inline int tcp_repair_set_sequence(int fd, int queue, uint32_t sequence)
{
	return tcp_repair_select_queue(fd, queue) ?: tcp_repair_set_option(fd, TCP_QUEUE_SEQ, (int)sequence);
}

#endif
