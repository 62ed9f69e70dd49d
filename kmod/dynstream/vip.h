/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connections to the address of a cluster.  They take the short way when netssi's program on the interface would turn their segments
 * round: its own tables are asked, so a lease that ends or a port that moves stops them as it stops segments.
 */
#ifndef DYNSTREAM_VIP_H
#define DYNSTREAM_VIP_H

#include <linux/types.h>
#include <ssi/dynstream.h>

struct bpf_map;
struct bpf_prog;
struct sock;

/* What is still to be counted for the ports of a connection. */
struct vip_ports {
	struct bpf_map *stats; /* dip_port_stats, a reference is held; NULL: nothing is counted */
	u32 slot[2];	       /* by enum dip_dir: the port that it goes to, and that it comes from */
	u32 writes;
	u32 bytes;
};

/* `steers` is dip_tc_out. SHORT, and `ports` is taken; ROUTE; WATCHED. Under RCU; no spinlock is held. */
enum ssi_dynstream_way vip_way(const struct sock *sk, const struct bpf_prog *steers, struct vip_ports *ports);

static inline void vip_ports_count(struct vip_ports *ports, u32 bytes)
{
	ports->writes++;
	ports->bytes += bytes;
}

/* Adds them to the counters of `netctl stats --ports`. Bottom halves are off. */
void vip_ports_put(struct vip_ports *ports);

#endif
