// SPDX-License-Identifier: GPL-2.0
/* Tests which interfaces get XDP. */
#include <gtest/gtest.h>

extern "C" {
#include "userland/netd/datapath/vips/xdp_rules.h"
}

static xdp_facts flooded(const char *setting, const char *driver)
{
	return {setting, driver, false, true, false, 1500};
}

TEST(Xdp, AutoAvoidsVirtualStackedAndUnknownDrivers)
{
	for (const char *driver :
	     {"veth", "virtio_net", "hv_netvsc", "vmxnet3", "ena", "bonding", "bridge", ""}) {
		xdp_facts f = flooded("auto", driver);

		EXPECT_EQ(xdp_choose(&f), XDP_COSTLY_DRIVER) << driver;
	}
}

TEST(Xdp, OnlyTheModuleOverridesTheOperator)
{
	for (const char *setting : {"on", "turns"}) {
		xdp_facts f = {setting, "veth", false, false, true, 9000};

		EXPECT_TRUE(xdp_is_wanted(xdp_choose(&f))) << setting;
		f.netfilter = true;
		EXPECT_EQ(xdp_choose(&f), XDP_NETFILTER) << setting;
	}
	xdp_facts f = flooded("off", "ice");

	EXPECT_EQ(xdp_choose(&f), XDP_SET_OFF);
}
