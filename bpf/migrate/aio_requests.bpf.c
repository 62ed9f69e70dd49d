// SPDX-License-Identifier: GPL-2.0
/*
 * Counts the Linux AIO requests of a process that have not completed. The kernel's only record of them is a
 * per-CPU reference count of their context. A request takes its reference before it touches a buffer or a file,
 * and drops it after its event is in the ring and its eventfd is signalled.
 */
#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "aio_requests.h"

#define CPUS_MAX	 8192
#define PF_EXITING	 4
#define PERCPU_REF_FLAGS 3UL

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct list_head {
	struct list_head *next;
};
struct kioctx {
	struct {
		unsigned long percpu_count_ptr;
	} reqs;
	struct list_head active_reqs;
	unsigned int tail;
};
struct kioctx_table {
	unsigned int nr;
	struct kioctx *table[];
};
struct mm_struct {
	struct kioctx_table *ioctx_table;
};
struct task_struct {
	struct task_struct *group_leader;
	struct mm_struct *mm;
	void *files;
	unsigned int flags, in_execve : 1;
};
struct bpf_array {
	char value[0];
};
struct bpf_iter_meta {
	struct seq_file *seq;
};
struct bpf_iter__task {
	struct bpf_iter_meta *meta;
	struct task_struct *task;
};

#pragma clang attribute pop

/* The addresses of this element reveal each CPU's offset. The kernel's own table would need CONFIG_KALLSYMS_ALL. */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u64);
} anchor SEC(".maps");

struct context_walk {
	struct kioctx_table *table;
	__u64 anchor;  /* the per-CPU address of the element */
	__u64 counter; /* the same for the current context's count */
	struct aio_counts found;
};

static __always_inline __u64 word_at(__u64 address)
{
	__u64 word = 0;

	bpf_probe_read_kernel(&word, sizeof(word), (void *)address);
	return word;
}

/* The verifier allows no arithmetic on these pointers. */
static __always_inline __u64 address_of(void *pointer)
{
	return word_at((__u64)&pointer);
}

static long add_count_of_cpu(__u32 cpu, struct context_walk *walk)
{
	const __u32 zero = 0;
	void *element = bpf_map_lookup_percpu_elem(&anchor, &zero, cpu);

	if (!element)
		return 1;
	walk->found.in_flight += word_at(walk->counter + (address_of(element) - walk->anchor));
	return 0;
}

/*
 * The sum misses a request that starts on a CPU that has been read, but counts its end on a later one. Such an
 * end moves the tail of the ring.
 */
static long add_context(__u32 index, struct context_walk *walk)
{
	const __u64 slots = (__u64)walk->table + bpf_core_field_offset(struct kioctx_table, table);
	struct kioctx *context = (void *)word_at(slots + index * sizeof(void *));
	const __u64 earlier = walk->found.in_flight;
	__u64 polls;
	__u32 tail;

	if (!context)
		return 0;
	tail = BPF_CORE_READ(context, tail);
	walk->counter = BPF_CORE_READ(context, reqs.percpu_count_ptr) & ~PERCPU_REF_FLAGS;
	bpf_loop(CPUS_MAX, add_count_of_cpu, walk, 0);
	walk->found.in_flight--; /* the context itself holds one reference */
	if (BPF_CORE_READ(context, tail) != tail || (__s64)(walk->found.in_flight - earlier) < 0)
		walk->found.in_flight = earlier + 1;
	polls = (__u64)context + bpf_core_field_offset(struct kioctx, active_reqs);
	walk->found.polling += word_at(polls) != polls;
	return 0;
}

/* An exit or an exec gives up the address space, and with it the contexts, before it waits for their requests. */
static __always_inline int may_await_old_contexts(struct task_struct *task)
{
	return BPF_CORE_READ_BITFIELD_PROBED(task, in_execve) ||
	       (BPF_CORE_READ(task, flags) & PF_EXITING && BPF_CORE_READ(task, files));
}

SEC("iter/task")
int count_requests(struct bpf_iter__task *ctx)
{
	struct task_struct *task = ctx->task;
	struct context_walk walk = {};
	struct kioctx_table *table;

	if (!task || !bpf_core_field_exists(struct mm_struct, ioctx_table))
		return 0;
	if (may_await_old_contexts(task)) {
		walk.found.in_flight = 1;
		bpf_seq_write(ctx->meta->seq, &walk.found, sizeof(walk.found));
		return 0;
	}
	walk.table = table = BPF_CORE_READ(task, group_leader) == task ? BPF_CORE_READ(task, mm, ioctx_table)
								       : NULL;
	if (!table)
		return 0;
	/* This writes zeros that the verifier does not know. Linux 6.12 would follow every value of the sums. */
	bpf_probe_read_kernel(&walk.found, sizeof(walk.found), NULL);
	walk.anchor = word_at(address_of(&anchor) + bpf_core_field_offset(struct bpf_array, value));
	bpf_loop(BPF_CORE_READ(table, nr), add_context, &walk, 0);
	bpf_seq_write(ctx->meta->seq, &walk.found, sizeof(walk.found));
	return 0;
}

char _license[] SEC("license") = "GPL";
