/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The key of the map in loopback.bpf.c: the addresses and ports of one direction of a loopback TCP
 * connection. A key with a zero `from` matches all datagrams to `to`.
 */
#ifndef SSI_LOOPBACK_PAIR_H
#define SSI_LOOPBACK_PAIR_H

#include <linux/types.h>
#include <stdbool.h>

#define LOOPBACK_PAIRS	126976 /* maximum split connections per node; each uses two entries */
#define LOOPBACK_FEW	4096   /* connections that fit without the overflow map; see loopback.bpf.c */
#define LOOPBACK_PLACES 8192   /* maximum UDP sockets whose location is tracked */

/* An IPv4 address is stored as ::ffff:A.B.C.D, which never appears in an IPv6 packet. */
struct loopback_end {
	__u8 addr[16];
	__be16 port;
};

struct loopback_pair {
	struct loopback_end from, to;
};

static inline struct loopback_pair loopback_reverse(const struct loopback_pair *p)
{
	return (struct loopback_pair){.from = p->to, .to = p->from};
}

/*
 * Is this 127.0.0.0/8 or ::1? Traffic to the node's other addresses also passes lo, and many IPv6 addresses
 * end in 1, so all bytes are checked.
 */
static inline bool loopback_is_localhost(const struct loopback_end *e)
{
	__u8 rest = 0;

	if (e->addr[10] == 0xff)
		return e->addr[12] == 127;
	for (int i = 0; i < 15; i++)
		rest |= e->addr[i];
	return !rest && e->addr[15] == 1;
}

#endif
