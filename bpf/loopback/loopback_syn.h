/* SPDX-License-Identifier: GPL-2.0 */
/* The state with which loopback.bpf.c starts connections through the tunnel; see userland/streams/loopback/tcp/tunnel_calls.h. */
#ifndef SSI_LOOPBACK_SYN_H
#define SSI_LOOPBACK_SYN_H

#include <linux/types.h>

#include "loopback_pair.h"

#define LOOPBACK_LEASES 64

/* The location of a server, as netd has leased it (userland/netd/streams/route_lease.h). */
struct loopback_lease {
	__u64 until_ns;	  /* by CLOCK_BOOTTIME */
	__u64 generation; /* the lease is revoked when netd stores another one */
	__u32 interface;  /* the tunnel to the server's node */
};

/* The report of a connection whose entries the tc program has added. */
struct loopback_new_call {
	struct loopback_pair pair; /* from the client to the server */
	__u32 interface, room;
	bool is_client; /* the client is the local end */
};

/* ssi-streams stops the tc programs from adding entries by clearing `is_open` and then waiting until `users` is zero. */
struct loopback_gate {
	__u32 is_open, users;
};

#endif
