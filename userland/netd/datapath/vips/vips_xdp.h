/* SPDX-License-Identifier: GPL-2.0 */
/* The XDP program on the VIPs' interfaces. Private to the data path. Event loop thread only. */
#ifndef SSI_VIPS_XDP_H
#define SSI_VIPS_XDP_H

struct datapath;
struct vip;

/*
 * Attaches or detaches the program on the interfaces of all exposed VIPs, at once or in this node's turn. Sets
 * their fields xdp and xdp_choice.
 */
void vips_xdp_apply(struct datapath *dp);
/* Returns why the VIP's interface has the program, or why it does not. */
const char *vips_xdp_reason(const struct vip *v);

#endif
