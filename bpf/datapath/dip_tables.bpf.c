// SPDX-License-Identifier: GPL-2.0
/*
 * Defines the tables that all data path programs share, and a program that samples jiffies and
 * CLOCK_MONOTONIC together. netd uses the sample to convert lease times to jiffies.
 */
#define DIP_MAPS_DEFINE
#include "vmlinux.h"
#include "dip_maps.h"

struct dip_clock {
	__u64 jiffies;
	__u64 monotonic; /* in ns; read just before jiffies */
};

SEC("syscall")
int dip_clock(struct dip_clock *c)
{
	c->monotonic = bpf_ktime_get_ns();
	c->jiffies = bpf_jiffies64();
	return 0;
}

char _license[] SEC("license") = "GPL";
