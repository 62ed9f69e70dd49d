/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Adapts the exposed VIPs to settings that belong to the host: its routing rules, arp_ignore and
 * forwarding. Private to the data path. Event loop thread only.
 */
#ifndef SSI_VIPS_HOST_H
#define SSI_VIPS_HOST_H

#include <jansson.h>

#include "userland/netd/system/vip/gateway_nft.h"

struct datapath;
struct vip;

struct vips_host_nft_state {
	struct gateway_pair pairs[DIP_VIPS_MAX]; /* the contents of the nftables table */
	size_t n;
	bool known; /* false until this netd has written or deleted that table */
	int error;  /* -errno if the table could not be written */
};

/* Installs the routing rules of the exposed VIPs and removes all others. Returns 0 or -errno. */
int vips_host_install_routing_rules(struct datapath *dp);
/* Applies the other settings. Call this regularly too, because the kernel reports no change of some. */
void vips_host_sync_addresses_and_nftables(struct datapath *dp);
/* Aborts the TCP connections on a VIP that the cluster no longer has. */
void vips_host_abort_tcp_connections(struct datapath *dp, const struct ipaddr *addr);
/* Makes the data path drop the forged packets that netd's accept_local would let in. */
void vips_host_guard_own_addresses(struct datapath *dp);
/* Returns the value of net.ipv4.conf.*.arp_ignore that applies to the VIP's interface. */
int vips_host_read_arp_ignore_sysctl(const struct vip *v);
/* Returns a problem for `status`, or NULL. */
json_t *vips_host_describe_problem(const struct datapath *dp);

#endif
