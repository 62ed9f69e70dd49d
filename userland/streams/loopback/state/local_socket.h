/* SPDX-License-Identifier: GPL-2.0 */
/* Looks up local sockets through sock_diag. */
#ifndef SSI_STREAMS_LOCAL_SOCKET_H
#define SSI_STREAMS_LOCAL_SOCKET_H

#include <stddef.h>

#include "userland/lib/bpf/network/loopback.h"

/*
 * Return the state (TCP_ESTABLISHED etc.) of the socket that sends in direction p, 0 if there is none, or
 * -errno.
 */
int local_socket(const struct loopback_pair *p);
/* Return true if that socket is a time-wait socket, which a closed socket in the state FIN_WAIT2 is too. */
bool local_socket_is_time_wait(const struct loopback_pair *p);
/* Return true if that socket has received its peer's FIN, and no data or keepalive probe of its own is unanswered. */
bool local_socket_is_idle_after_fin(const struct loopback_pair *p);
/* Return true if that socket has received its peer's FIN, and only its own FIN is unanswered. */
bool local_socket_awaits_last_ack(const struct loopback_pair *p);
/* Return true if a local socket accepts connections to this address. */
bool local_listener(const struct loopback_end *at);
/* Destroy the socket that sends in direction p, if the kernel permits it. */
void local_socket_destroy(const struct loopback_pair *p);
/* Like local_socket(), for n connections, batched to save system calls. */
void local_sockets(const struct loopback_pair *p, size_t n, int *state);
/* Return the cgroup ID of the unconnected UDP socket that receives at this address, or 0. */
uint64_t local_udp_receiver(const struct loopback_end *at);
/* Call fn for each localhost address at which a local UDP socket receives, with the socket's cgroup ID. */
typedef void local_udp_fn(const struct loopback_end *at, uint64_t cgroup, void *arg);
void local_udp_sockets(local_udp_fn *fn, void *arg);

#endif
