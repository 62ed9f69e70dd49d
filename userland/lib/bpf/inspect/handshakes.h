/* SPDX-License-Identifier: GPL-2.0 */
/* Lists the TCP handshakes in progress in this network namespace, with bpf/migrate/handshakes.bpf.c. */
#ifndef SSI_HANDSHAKES_H
#define SSI_HANDSHAKES_H

#include "bpf/migrate/half_open.h"

/* Loads the iterator. Returns the fd of its link, or a negative number if the kernel lacks TCP iterators. */
int handshakes_open(void);
/* Calls fn for each handshake. `link` comes from handshakes_open(). Returns 0 or -errno. */
int handshakes_each(int link, void (*fn)(void *arg, const struct half_open *h), void *arg);
/* With SYN cookies disabled, the kernel also ignores the request sockets that BPF programs create. */
bool handshakes_cookies_on(void);

#endif
