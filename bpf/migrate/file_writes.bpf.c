// SPDX-License-Identifier: GPL-2.0
/*
 * Reports the ranges of regular files that the system calls of one cgroup change. A range is reported when the
 * call returns, so a reader that has the report also finds the new content. The page cache has tracepoints too,
 * but they miss O_DIRECT, tmpfs, punched holes and every write to a page that is already dirty.
 */
#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "file_writes.h"

#define LEVELS	  32 /* MAX_PID_NS_LEVEL */
#define THREADS	  32768
#define PROCESSES 4096
#define RING_SIZE (2 << 20)

/* These values are the same on x86-64 and arm64. */
#define S_IFMT		 0170000
#define S_IFREG		 0100000
#define FMODE_WRITE	 2
#define O_TRUNC		 01000
#define O_APPEND	 02000
#define PROT_WRITE	 2
#define MAP_SHARED	 1
#define MAP_ANONYMOUS	 0x20
#define VM_SHARED	 8
#define IOC_IN		 (1U << 30)
#define FALLOC_KEEP_SIZE 0x01
#define FALLOC_ZEROES	 0x12 /* FALLOC_FL_PUNCH_HOLE and FALLOC_FL_ZERO_RANGE */

#define X86_CS_32     0x23
#define X86_X32_CALL  0x40000000
#define ARM64_MODE_32 0x10

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct pt_regs___x86 {
	unsigned long di, si, dx, r10, r8, orig_ax;
	unsigned short cs;
};
struct pt_regs___arm64 {
	__u64 regs[31], pstate, orig_x0;
	__s32 syscallno;
};
struct super_block {
	__u32 s_dev;
};
struct inode {
	struct super_block *i_sb;
	unsigned short i_mode;
	unsigned long i_ino;
};
struct file {
	unsigned int f_mode, f_flags;
	struct inode *f_inode;
	long long f_pos;
};
struct fdtable {
	unsigned int max_fds;
	struct file **fd;
};
struct files_struct {
	struct fdtable *fdt;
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
	struct upid numbers[1];
};
struct task_struct {
	struct task_struct *group_leader;
	struct pid *thread_pid;
	struct files_struct *files;
};
struct vm_area_struct {
	unsigned long vm_end, vm_flags;
};

#pragma clang attribute pop

/* A regular file that is open for writing. `inode` is its file_key(), or 0 for any other fd. */
struct target {
	__u64 inode, position, append;
};

struct call {
	enum file_call kind;
	__u64 arg[5];
};

struct {
	__uint(type, BPF_MAP_TYPE_CGROUP_ARRAY);
	__uint(max_entries, 1);
	__uint(key_size, sizeof(__u32));
	__uint(value_size, sizeof(__u32));
} cgroup SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct file_writes_state);
} state SEC(".maps");

/* The processes whose calls have been seen. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, PROCESSES);
	__type(key, __u32);
	__type(value, __u8);
} traced SEC(".maps");

/* The file of each thread's call at its start. Another thread can close the fd or move its position. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, THREADS);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __u32);
	__type(value, struct target);
} started SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, RING_SIZE);
} writes SEC(".maps");

static __always_inline void doubt(struct file_writes_state *s, enum file_doubt what)
{
	__sync_fetch_and_add(&s->doubts[what], 1);
}

static __always_inline void report(struct file_writes_state *s, __u64 inode, enum file_write_kind kind,
				   __u64 from, __u64 to)
{
	struct file_write w = {inode, from, to, kind};

	if (inode && bpf_ringbuf_output(&writes, &w, sizeof(w), BPF_RB_NO_WAKEUP))
		doubt(s, FILE_DOUBT_LOST);
}

/* ---- the call and its file ---- */

static __always_inline enum file_call kind_of(struct file_writes_state *s, __u64 number, int is_32_bit)
{
	if (is_32_bit)
		return FILE_CALL_ASYNC; /* its calls have other numbers */
	barrier_var(number);
	return number < FILE_CALLS ? s->calls[number] : FILE_CALL_NONE;
}

static __always_inline void read_x86(struct file_writes_state *s, struct pt_regs___x86 *regs, struct call *c)
{
	const __u32 number = BPF_CORE_READ(regs, orig_ax);

	c->kind = kind_of(s, number,
			  BPF_CORE_READ(regs, cs) == X86_CS_32 || number >> 30 == X86_X32_CALL >> 30);
	if (!c->kind)
		return;
	c->arg[0] = BPF_CORE_READ(regs, di);
	c->arg[1] = BPF_CORE_READ(regs, si);
	c->arg[2] = BPF_CORE_READ(regs, dx);
	c->arg[3] = BPF_CORE_READ(regs, r10);
	c->arg[4] = BPF_CORE_READ(regs, r8);
}

static __always_inline void read_arm64(struct file_writes_state *s, struct pt_regs___arm64 *regs,
				       struct call *c)
{
	c->kind = kind_of(s, (__u32)BPF_CORE_READ(regs, syscallno),
			  BPF_CORE_READ(regs, pstate) & ARM64_MODE_32);
	if (!c->kind)
		return;
	bpf_core_read(c->arg, sizeof(c->arg), &regs->regs);
	c->arg[0] = BPF_CORE_READ(regs, orig_x0);
}

/* Returns NULL unless the current task is in the cgroup and its call can change a file. */
static __always_inline struct file_writes_state *read_call(void *regs, struct call *c)
{
	struct file_writes_state *s;
	const __u32 zero = 0;

	if (bpf_current_task_under_cgroup(&cgroup, 0) != 1)
		return NULL;
	s = bpf_map_lookup_elem(&state, &zero);
	if (!s)
		return NULL;
	if (bpf_core_field_exists(struct pt_regs___x86, orig_ax))
		read_x86(s, regs, c);
	else
		read_arm64(s, regs, c);
	return c->kind ? s : NULL;
}

static __always_inline struct target target_at(__u32 fd)
{
	struct task_struct *task = (void *)bpf_get_current_task();
	struct fdtable *table = BPF_CORE_READ(task, files, fdt);
	struct file *file = NULL;

	if (fd < BPF_CORE_READ(table, max_fds))
		bpf_probe_read_kernel(&file, sizeof(file), BPF_CORE_READ(table, fd) + fd);
	if (!file || (BPF_CORE_READ(file, f_inode, i_mode) & S_IFMT) != S_IFREG ||
	    !(BPF_CORE_READ(file, f_mode) & FMODE_WRITE))
		return (struct target){};
	return (struct target){file_key(BPF_CORE_READ(file, f_inode, i_sb, s_dev),
					BPF_CORE_READ(file, f_inode, i_ino)),
			       BPF_CORE_READ(file, f_pos), BPF_CORE_READ(file, f_flags) & O_APPEND};
}

static __always_inline struct target target_of(const struct call *c)
{
	switch (c->kind) {
	case FILE_CALL_WRITE:
	case FILE_CALL_PWRITE:
	case FILE_CALL_FALLOCATE:
	case FILE_CALL_FTRUNCATE:
	case FILE_CALL_IOCTL:
		return target_at(c->arg[0]);
	case FILE_CALL_SPLICE:
		return target_at(c->arg[2]);
	case FILE_CALL_MMAP:
		if ((c->arg[3] & (MAP_SHARED | MAP_ANONYMOUS)) == MAP_SHARED)
			return target_at(c->arg[4]);
		/* fall through */
	default:
		return (struct target){};
	}
}

/* ---- the start of a call ---- */

static __always_inline void note_process(const struct file_writes_state *s)
{
	struct task_struct *task = (void *)bpf_get_current_task();
	struct pid *pid = BPF_CORE_READ(task, group_leader, thread_pid);
	const unsigned int level = BPF_CORE_READ(pid, level);
	const __u8 yes = 1;

	for (unsigned int i = 0; i <= level && i <= LEVELS; i++) {
		struct upid *seen = (void *)pid + bpf_core_field_offset(struct pid, numbers) +
				    i * bpf_core_type_size(struct upid);
		__u32 nr;

		if (BPF_CORE_READ(seen, ns, ns.inum) != s->reader)
			continue;
		nr = BPF_CORE_READ(seen, nr);
		if (!bpf_map_lookup_elem(&traced, &nr))
			bpf_map_update_elem(&traced, &nr, &yes, BPF_ANY);
		break;
	}
}

static long note_private_end(struct task_struct *task, struct vm_area_struct *vma, __u64 *end)
{
	*end = vma->vm_flags & VM_SHARED ? 0 : vma->vm_end;
	return 0;
}

static __always_inline int is_private(__u64 address, __u64 length)
{
	__u64 end = 0;

	bpf_find_vma(bpf_get_current_task_btf(), address, note_private_end, &end, 0);
	return address + length <= end;
}

SEC("raw_tp/sys_enter")
int call_starts(struct bpf_raw_tracepoint_args *ctx)
{
	const __u32 thread = bpf_get_current_pid_tgid();
	struct call c = {};
	struct file_writes_state *s = read_call((void *)ctx->args[0], &c);
	struct target t;

	if (!s)
		return 0;
	if (c.kind == FILE_CALL_ASYNC)
		doubt(s, FILE_DOUBT_BLIND);
	note_process(s);
	t = target_of(&c);
	if (t.inode)
		bpf_map_update_elem(&started, &thread, &t, BPF_ANY);
	if (c.kind == FILE_CALL_MPROTECT && c.arg[2] & PROT_WRITE && !is_private(c.arg[0], c.arg[1]))
		doubt(s, FILE_DOUBT_UNPROTECTED);
	return 0;
}

/* ---- the end of a call ---- */

static __always_inline void report_at_position(struct file_writes_state *s, const struct target *before,
					       const struct target *after, __u64 bytes)
{
	__u64 from = before->position, to = before->position + bytes;

	if (after->position < to) /* another thread has moved the position back */
		report(s, after->inode, FILE_WRITE_ANYWHERE, 0, 0);
	else
		report(s, after->inode, FILE_WRITE_RANGE, from, after->position);
}

static __always_inline void report_fallocate(struct file_writes_state *s, __u64 inode, const struct call *c)
{
	const __u32 mode = c->arg[1] & ~FALLOC_KEEP_SIZE;

	if (!mode)
		report(s, inode, FILE_WRITE_RANGE, 0, 0);
	else
		report(s, inode, FILE_WRITE_RANGE, c->arg[2],
		       mode & ~FALLOC_ZEROES ? FILE_WRITE_END : c->arg[2] + c->arg[3]);
}

static __always_inline void report_change(struct file_writes_state *s, const struct call *c,
					  const struct target *before, const struct target *after,
					  long result)
{
	if (result < 0 || before->inode != after->inode || (c->kind == FILE_CALL_SPLICE && c->arg[3])) {
		report(s, before->inode, FILE_WRITE_ANYWHERE, 0, 0);
		report(s, after->inode, FILE_WRITE_ANYWHERE, 0, 0);
	} else if (c->kind == FILE_CALL_FALLOCATE) {
		report_fallocate(s, after->inode, c);
	} else if (c->kind == FILE_CALL_FTRUNCATE) {
		report(s, after->inode, FILE_WRITE_RANGE, c->arg[1], FILE_WRITE_END);
	} else if (c->kind == FILE_CALL_PWRITE && (__s64)c->arg[3] >= 0) {
		report(s, after->inode, FILE_WRITE_RANGE, c->arg[3], c->arg[3] + result);
	} else if (c->kind == FILE_CALL_WRITE && before->append && after->append) {
		report(s, after->inode, FILE_WRITE_RANGE,
		       after->position < result ? 0 : after->position - result, after->position);
	} else {
		report_at_position(s, before, after, result);
	}
}

static __always_inline void file_call_ends(struct file_writes_state *s, const struct call *c, long result)
{
	const __u32 thread = bpf_get_current_pid_tgid();
	const struct target *saved = bpf_map_lookup_elem(&started, &thread);
	struct target before = {}, after = target_of(c);

	if (saved) {
		before = *saved;
		bpf_map_delete_elem(&started, &thread);
	}
	if (!before.inode && !after.inode)
		return;
	if (c->kind == FILE_CALL_MMAP) {
		const int kind = c->arg[2] & PROT_WRITE ? FILE_WRITE_MAPPED : FILE_WRITE_MAPPED_READ_ONLY;

		report(s, before.inode, kind, 0, 0);
		report(s, after.inode, kind, 0, 0);
	} else if (c->kind != FILE_CALL_IOCTL) {
		report_change(s, c, &before, &after, result);
	} else if (c->arg[1] & IOC_IN) { /* cloning and exchanging ranges; the latter changes two files */
		report(s, after.inode, FILE_WRITE_ANYWHERE, 0, 0);
		doubt(s, FILE_DOUBT_UNNAMED);
	}
}

static __always_inline void open_ends(struct file_writes_state *s, const struct call *c, long fd)
{
	const __u64 flags = c->kind == FILE_CALL_OPEN ? c->arg[1] : c->arg[2];
	struct target t;

	if (fd < 0 || (c->kind != FILE_CALL_OPEN_OTHER && !(flags & O_TRUNC)))
		return;
	t = target_at(fd);
	if (c->kind == FILE_CALL_OPEN_OTHER)
		report(s, t.inode, FILE_WRITE_ANYWHERE, 0, 0);
	else
		report(s, t.inode, FILE_WRITE_RANGE, 0, FILE_WRITE_END);
	/* Linux also truncates a file that is opened for reading. */
	if (c->kind != FILE_CALL_OPEN_OTHER && !(flags & 3))
		doubt(s, FILE_DOUBT_UNNAMED);
}

SEC("raw_tp/sys_exit")
int call_ends(struct bpf_raw_tracepoint_args *ctx)
{
	struct call c = {};
	struct file_writes_state *s = read_call((void *)ctx->args[0], &c);
	const long result = ctx->args[1];

	if (!s)
		return 0;
	switch (c.kind) {
	case FILE_CALL_TRUNCATE:
		doubt(s, FILE_DOUBT_UNNAMED);
		break;
	case FILE_CALL_OPEN:
	case FILE_CALL_OPENAT:
	case FILE_CALL_OPEN_OTHER:
		open_ends(s, &c, result);
		break;
	default:
		file_call_ends(s, &c, result);
	}
	return 0;
}

char _license[] SEC("license") = "GPL";
