// SPDX-License-Identifier: GPL-2.0
/*
 * Record when each process of a PID namespace last moved whole page tables. This happens in an mremap() of
 * 2 MB or more whose old and new addresses are equal modulo 2 MB. The kernel does not mark such pages
 * soft-dirty, although the content at the new address has changed. The probe slows down no other call. This
 * is a separate BPF object because some kernels cannot load it.
 */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <linux/ptrace.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>
#include <bpf/bpf_tracing.h>

#include "remapped.h"

#define TABLE	  (2ULL << 20) /* bytes mapped by one page table */
#define PROCESSES 16384

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

/* The argument of move_page_tables() since Linux 6.15. Older kernels pass the values separately. */
struct pagetable_move_control {
	unsigned long old_addr, old_end, new_addr;
};

#pragma clang attribute pop

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, PROCESSES);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __u32);   /* PID in the namespace */
	__type(value, __u64); /* CLOCK_MONOTONIC, ns */
} remapped_at SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct remap_watch);
} watch SEC(".maps");

SEC("kprobe/" REMAP_FUNCTION)
int note_remap(struct pt_regs *ctx)
{
	struct remap_watch *w = bpf_map_lookup_elem(&watch, &(__u32){0});
	struct bpf_pidns_info who = {};
	__u64 from, to, len, now;

	if (bpf_core_type_exists(struct pagetable_move_control)) {
		struct pagetable_move_control *c = (void *)PT_REGS_PARM1(ctx);

		from = BPF_CORE_READ(c, old_addr);
		to = BPF_CORE_READ(c, new_addr);
		len = BPF_CORE_READ(c, old_end) - from;
	} else {
		from = PT_REGS_PARM2(ctx);
		to = PT_REGS_PARM4(ctx);
		len = PT_REGS_PARM5(ctx);
	}
	if ((from ^ to) % TABLE || from % TABLE + len < TABLE)
		return 0;
	if (!w || bpf_get_ns_current_pid_tgid(w->ns_dev, w->ns_ino, &who, sizeof(who)))
		return 0;
	now = bpf_ktime_get_ns();
	if (bpf_map_update_elem(&remapped_at, &who.tgid, &now, BPF_ANY))
		w->lost_at = now;
	w->last_at = now;
	return 0;
}

char _license[] SEC("license") = "GPL";
