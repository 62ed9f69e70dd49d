// SPDX-License-Identifier: GPL-2.0
/*
 * A preloaded library that makes a veth look like a physical NIC to the ethtool ioctl. The driver's name is
 * in /run/nic/driver, and LRO is on while /run/nic/lro exists.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LRO_FILE "/run/nic/lro"
#define LRO_BIT	 15 /* NETIF_F_LRO_BIT */

static void amend(void *command)
{
	struct ethtool_drvinfo *info = command;
	struct ethtool_value *flags = command;
	int lro = !access(LRO_FILE, F_OK);
	FILE *f;

	if (flags->cmd == ETHTOOL_GDRVINFO && (f = fopen("/run/nic/driver", "re"))) {
		if (fscanf(f, "%31s", info->driver) != 1)
			info->driver[0] = '\0';
		fclose(f);
	} else if (flags->cmd == ETHTOOL_GFLAGS && lro) {
		flags->data |= ETH_FLAG_LRO;
	}
}

int ioctl(int fd, unsigned long request, ...)
{
	struct ethtool_gfeatures *features;
	struct ethtool_value *flags;
	struct ifreq *rq;
	int has_blocks;
	va_list ap;

	va_start(ap, request);
	rq = va_arg(ap, struct ifreq *);
	va_end(ap);
	if (request != SIOCETHTOOL)
		return (int)syscall(SYS_ioctl, fd, request, rq);
	flags = (void *)rq->ifr_data;
	features = (void *)rq->ifr_data;
	if (flags->cmd == ETHTOOL_SFLAGS)
		return flags->data & ETH_FLAG_LRO ? close(creat(LRO_FILE, 0600)) : unlink(LRO_FILE);
	has_blocks = flags->cmd == ETHTOOL_GFEATURES && features->size;
	if (syscall(SYS_ioctl, fd, request, rq))
		return -1;
	if (has_blocks && !access(LRO_FILE, F_OK))
		features->features[0].requested |= 1u << LRO_BIT;
	amend(flags);
	return 0;
}
