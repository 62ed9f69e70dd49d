/* SPDX-License-Identifier: GPL-2.0 */
/* Lists and restores the ECN mode of this network namespace's TCP connections; see bpf/migrate/tcp_ecn.bpf.c. */
#ifndef SSI_TCP_ECN_H
#define SSI_TCP_ECN_H

#include <stddef.h>

#include "bpf/migrate/tcp_ecn.h"

struct tcp_ecn_programs;

/* Returns NULL if the kernel has no TCP iterators. The other functions accept NULL. */
struct tcp_ecn_programs *tcp_ecn_load(void);
void tcp_ecn_close(struct tcp_ecn_programs *p);
/* Calls `fn` for each open connection that uses ECN or is not established. Returns 0 or -errno. */
int tcp_ecn_each(struct tcp_ecn_programs *p, void (*fn)(void *arg, const struct tcp_ecn_socket *s),
		 void *arg);
/* Enables classic ECN, which needs Linux 6.4. Returns the number of these connections that remain without it. */
size_t tcp_ecn_enable(struct tcp_ecn_programs *p, const struct dip_pending_key *keys, size_t n);

#endif
