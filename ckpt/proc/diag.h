/* SPDX-License-Identifier: GPL-2.0 */
/* Lists the TCP or UDP sockets of this network namespace through sock_diag. */
#ifndef SSI_CKPT_DIAG_H
#define SSI_CKPT_DIAG_H

#include <netinet/in.h>
#include <stdint.h>

#include "userland/lib/kernel/net/nl.h"

/*
 * Calls cb with a struct inet_diag_msg for each IPv4 and IPv6 socket of `protocol` (IPPROTO_TCP or
 * IPPROTO_UDP) whose state is in `states`, a mask of 1 << TCP_*. `keys` also requests the TCP MD5
 * attribute, at some cost per socket. Returns 0 or -errno.
 */
int sock_diag_for_each(int protocol, uint32_t states, bool keys, mnl_cb_t cb, void *arg);
/* Returns true if a TCP connection that was not closed has these addresses. IPv4 addresses are mapped. */
bool sock_diag_has_open_connection(const struct in6_addr *local, in_port_t port,
				   const struct in6_addr *remote, in_port_t peer);

#endif
