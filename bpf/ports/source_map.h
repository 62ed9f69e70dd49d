/* SPDX-License-Identifier: GPL-2.0 */
/* The key of the map dip_sources. Its value is the VIP from which applications send to that prefix, or zero. */
#ifndef SSI_BPF_SOURCE_MAP_H
#define SSI_BPF_SOURCE_MAP_H

#include <ssi/dip.h>

#define SOURCE_FAMILY_BITS 32

/* In `family`: the routes may differ from the plan, so only applications with `--source VIP` use the entry. */
#define SOURCE_UNCERTAIN 0x80

/* The mark with which connect() selects the VIP in this slot of the BPF tables; see source_route.h. */
#define SOURCE_CHOICE_SHIFT	 27
#define SOURCE_CHOICE_MARK(slot) (DIP_SOURCE_MARK | ((__u32)(slot) + 1) << SOURCE_CHOICE_SHIFT)

/* The value of the map dip_source_groups: the address in `--source VIP`. */
struct source_choice {
	union dip_addr addr;
	__u64 family;
};

struct source_key {
	__u32 bits; /* SOURCE_FAMILY_BITS plus the prefix length */
	__u32 family;
	union dip_addr addr;
};

#endif
