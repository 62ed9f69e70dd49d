/* SPDX-License-Identifier: GPL-2.0 */
/*
 * TCP bypass for connections to a VIP. They use the bypass if the data path would loop their segments back.
 * The data path's own tables are consulted, so an expired lease or a migrating port stops the bypass just as
 * it stops segments.
 */
#ifndef DYNSTREAM_VIP_H
#define DYNSTREAM_VIP_H

#include <linux/types.h>
#include <ssi/dynstream.h>

struct bpf_map;
struct bpf_prog;
struct dip_view;
struct nf_hook_ops;
struct sock;

/* Traffic that has not yet been added to the counters of a connection's ports. */
struct vip_ports {
	struct bpf_map *stats; /* dip_port_stats, with a reference held; NULL disables counting */
	u32 slot[2];	       /* indexed by enum dip_dir: the destination and the source port */
	u32 writes;
	u32 bytes;
};

/*
 * Get the tables of the dip_tc_out program or of a device hook of the dip module. Both return false for
 * tables of another release. Call under RCU with no spinlock held.
 */
bool vip_view_of_program(const struct bpf_prog *prog, struct dip_view *view);
bool vip_view_of_hook(const struct nf_hook_ops *ops, struct dip_view *view);

/*
 * Returns SSI_DYNSTREAM_ROUTE, _WATCHED, or _SHORT with a reference held in `ports`. Call in the RCU section
 * that found the view.
 */
enum ssi_dynstream_way vip_way(const struct sock *sk, const struct dip_view *view, struct vip_ports *ports);

static inline void vip_ports_count(struct vip_ports *ports, u32 bytes)
{
	ports->writes++;
	ports->bytes += bytes;
}

/*
 * Flush the counts to the counters of `netctl stats --ports` and drop the reference. Bottom halves must be
 * disabled.
 */
void vip_ports_put(struct vip_ports *ports);

#endif
