// SPDX-License-Identifier: GPL-2.0
/* Remembers the PID namespaces of processes that have exited; see userland/lib/bpf/inspect/exited.h. */
#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "bpf/pid_types.h"
#include "exited.h"

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct task_struct {
	struct task_struct *group_leader;
	struct pid *thread_pid;
};

#pragma clang attribute pop

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct exited_table);
} table SEC(".maps");

SEC("raw_tp/sched_process_exit")
int note_exit(struct bpf_raw_tracepoint_args *ctx)
{
	struct exited_table *exits = bpf_map_lookup_elem(&table, &(__u32){0});
	struct task_struct *task = (void *)ctx->args[0];
	struct pid *pid = BPF_CORE_READ(task, group_leader, thread_pid);
	unsigned int level = BPF_CORE_READ(pid, level);

	if (!exits)
		return 0;
	for (unsigned int i = 0; i <= level && i <= PID_LEVELS; i++) {
		struct upid *seen = upid_at(pid, i), *below = upid_at(pid, i < level ? i + 1 : i);
		__u64 nr;

		if (BPF_CORE_READ(seen, ns, ns.inum) != exits->reader)
			continue;
		nr = (__u32)BPF_CORE_READ(seen, nr);
		exits->slots[nr % EXITED_SLOTS] = nr << 32 | BPF_CORE_READ(below, ns, ns.inum);
		break;
	}
	return 0;
}

char _license[] SEC("license") = "GPL";
