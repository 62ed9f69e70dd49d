// SPDX-License-Identifier: GPL-2.0
#include "xdp_rules.h"

#include <string.h>

/* A larger frame may not fit into one receive buffer, next to the headroom that XDP needs. */
#define ONE_BUFFER_MTU 3000

static bool is_listed(const char *const *names, const char *name)
{
	while (*names && strcmp(*names, name))
		names++;
	return *names;
}

/*
 * These drivers keep their checksum offload, their queues and their range of MTUs under XDP. Most others do
 * not: veth, virtio_net and tun no longer receive large segments, hv_netvsc and vmxnet3 lose LRO, ena and
 * gve need half of the queues, and igb, igc, ixgbe and mlx4 refuse a later change to jumbo frames. A bond
 * passes the program on to any driver that is added to it.
 */
static bool keeps_offloads(const char *driver)
{
	static const char *const drivers[] = {"mlx5_core", "bnxt_en", "i40e", "ice", nullptr};

	return is_listed(drivers, driver);
}

bool xdp_driver_keeps_link(const char *driver)
{
	static const char *const drivers[] = {
		"veth",	   "virtio_net", "tun",	  "mlx5_core",		 "bnxt_en", "bridge",
		"macvlan", "ipvlan",	 "dummy", "802.1Q VLAN Support", nullptr};

	return is_listed(drivers, driver);
}

enum xdp_choice xdp_choose(const struct xdp_facts *f)
{
	if (!strcmp(f->setting, "off"))
		return XDP_SET_OFF;
	if (f->netfilter)
		return XDP_NETFILTER;
	if (strcmp(f->setting, "auto"))
		return XDP_SET_ON;
	if (!f->flooded)
		return XDP_NOT_FLOODED;
	if (!keeps_offloads(f->driver))
		return XDP_COSTLY_DRIVER;
	if (f->merges)
		return XDP_MERGING_NIC;
	return f->mtu > ONE_BUFFER_MTU ? XDP_JUMBO_FRAMES : XDP_PAYS;
}

bool xdp_is_wanted(enum xdp_choice choice)
{
	return choice == XDP_SET_ON || choice == XDP_PAYS;
}

const char *xdp_choice_text(enum xdp_choice choice)
{
	static const char *const texts[] = {
		[XDP_NO_VIP] = "no VIP is exposed",
		[XDP_SET_OFF] = "netd.conf disables XDP",
		[XDP_NETFILTER] = "the netfilter data path does not use XDP",
		[XDP_NOT_FLOODED] = "no frames are flooded to several nodes",
		[XDP_COSTLY_DRIVER] = "the driver may lose offloads with XDP",
		[XDP_MERGING_NIC] = "XDP would disable LRO or hardware GRO",
		[XDP_JUMBO_FRAMES] = "the MTU is too large for one XDP buffer",
		[XDP_REFUSED] = "the interface refused the program; netd's log has the error",
		[XDP_SET_ON] = "netd.conf requests XDP",
		[XDP_PAYS] = "frames are flooded, and the driver keeps its offloads",
	};

	return texts[choice];
}
