/* SPDX-License-Identifier: GPL-2.0 */
/* The kernel's record of a task's PID in each of its namespaces. CO-RE relocates the members. */
#ifndef SSI_BPF_PID_TYPES_H
#define SSI_BPF_PID_TYPES_H

#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#define PID_LEVELS 32 /* MAX_PID_NS_LEVEL */

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct hlist_head {
	void *first;
};
struct ns_common {
	unsigned int inum;
};
struct pid_namespace {
	struct ns_common ns;
};
struct upid {
	int nr;
	struct pid_namespace *ns;
};
struct pid {
	unsigned int level;
	void *stashed;
	struct hlist_head tasks[1];
	struct upid numbers[1];
};

#pragma clang attribute pop

static __always_inline struct upid *upid_at(struct pid *pid, unsigned int level)
{
	return (void *)pid + bpf_core_field_offset(struct pid, numbers) +
	       level * bpf_core_type_size(struct upid);
}

#endif
