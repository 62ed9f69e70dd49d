/* SPDX-License-Identifier: GPL-2.0 */
/* The memory that remapped.bpf.c shares with its loader. Times are CLOCK_MONOTONIC, in ns. */
#ifndef SSI_BPF_REMAPPED_H
#define SSI_BPF_REMAPPED_H

#include <linux/types.h>

#define REMAP_FUNCTION "move_page_tables"

struct remap_watch {
	__u64 ns_dev, ns_ino; /* identify the PID namespace */
	__u64 last_at;	      /* the last remap by any of its processes */
	__u64 lost_at;	      /* the last remap that did not fit in the map */
};

#endif
