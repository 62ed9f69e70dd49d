/* SPDX-License-Identifier: GPL-2.0 */
/* The keys of the localhost ports that are bound on other nodes. netd lists them without a home, which ssi-streams adds. */
#ifndef SSI_LOOPBACK_BIND_H
#define SSI_LOOPBACK_BIND_H

#include <linux/types.h>
#include <stdbool.h>

#define LOOPBACK_BOUND_MAX	  65536
#define LOOPBACK_BOUND_HOME_SHIFT 49

/* What a port is bound on, besides an address in 127.0.0.0/8 in host byte order. */
enum {
	LOOPBACK_BOUND_ALL4,  /* the wildcard address, for IPv4 */
	LOOPBACK_BOUND_ALL6,  /* the same for IPv6 */
	LOOPBACK_BOUND_SOME4, /* at least one address in 127.0.0.0/8 */
	LOOPBACK_BOUND_SIX,   /* ::1 */
};

static inline __u64 loopback_bound_key(bool udp, __u16 port, __u32 on)
{
	return (__u64)udp << 48 | (__u64)port << 32 | on;
}

#endif
