/* SPDX-License-Identifier: GPL-2.0 */
/* The key of the map dip_sources. Its value is the VIP from which applications send to that prefix, or zero. */
#ifndef SSI_BPF_SOURCE_MAP_H
#define SSI_BPF_SOURCE_MAP_H

#include <ssi/dip.h>

#define SOURCE_FAMILY_BITS 32

struct source_key {
	__u32 bits; /* SOURCE_FAMILY_BITS plus the prefix length */
	__u32 family;
	union dip_addr addr;
};

#endif
