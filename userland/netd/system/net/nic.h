/* SPDX-License-Identifier: GPL-2.0 */
/* Queries and changes a network driver through the ethtool ioctl. The functions return 0 or -errno. */
#ifndef SSI_NIC_H
#define SSI_NIC_H

#define NIC_DRIVER_SIZE 32

/* `command` is a structure of <linux/ethtool.h>. */
int nic_ethtool(const char *ifname, void *command);
int nic_get_driver(const char *ifname, char driver[NIC_DRIVER_SIZE]);
/*
 * Sets *merges if LRO or hardware GRO is on. A feature also counts if it is requested and the driver has
 * suspended it, as drivers do while an XDP program is attached.
 */
int nic_merges_packets(const char *ifname, bool *merges);

#endif
