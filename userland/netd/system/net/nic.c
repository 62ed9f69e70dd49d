// SPDX-License-Identifier: GPL-2.0
#include "nic.h"

#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"

#define BLOCK_BITS 32

int nic_ethtool(const char *ifname, void *command)
{
	_close_ int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ifreq rq = {.ifr_data = command};

	snprintf(rq.ifr_name, sizeof(rq.ifr_name), "%s", ifname);
	return fd < 0 || ioctl(fd, SIOCETHTOOL, &rq) ? -errno : 0;
}

int nic_get_driver(const char *ifname, char driver[NIC_DRIVER_SIZE])
{
	struct ethtool_drvinfo info = {.cmd = ETHTOOL_GDRVINFO};
	int err = nic_ethtool(ifname, &info);

	snprintf(driver, NIC_DRIVER_SIZE, "%.*s", NIC_DRIVER_SIZE - 1, info.driver);
	return err;
}

static int get_features(const char *ifname, struct ethtool_gfeatures *features, unsigned int blocks)
{
	features->cmd = ETHTOOL_GFEATURES;
	features->size = blocks;
	return nic_ethtool(ifname, features);
}

/* Only the names of the features are stable, and not their bit numbers. */
int nic_merges_packets(const char *ifname, bool *merges)
{
	_free_ struct ethtool_gfeatures *features = nullptr;
	_free_ struct ethtool_gstrings *names = nullptr;
	struct ethtool_gfeatures count;
	int err = get_features(ifname, &count, 0);

	*merges = false;
	if (err)
		return err;
	features = must(calloc(1, sizeof(*features) + count.size * sizeof(features->features[0])));
	names = must(calloc(1, sizeof(*names) + count.size * BLOCK_BITS * ETH_GSTRING_LEN));
	names->cmd = ETHTOOL_GSTRINGS;
	names->string_set = ETH_SS_FEATURES;
	err = get_features(ifname, features, count.size) ?: nic_ethtool(ifname, names);
	for (unsigned int i = 0; !err && i < names->len; i++) {
		const struct ethtool_get_features_block *block = &features->features[i / BLOCK_BITS];
		const char *name = (const char *)names->data + i * ETH_GSTRING_LEN;

		if (!strncmp(name, "rx-lro", ETH_GSTRING_LEN) || !strncmp(name, "rx-gro-hw", ETH_GSTRING_LEN))
			*merges |= (block->requested | block->active) >> i % BLOCK_BITS & 1;
	}
	return err;
}
