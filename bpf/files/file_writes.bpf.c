// SPDX-License-Identifier: GPL-2.0
/*
 * Reports the ranges of regular files that the system calls of one cgroup change. A range is reported when the
 * call returns, so a reader that has the report also finds the new content. AIO writes are the exception; they
 * are reported in advance, because the program may reuse their control blocks before io_submit() returns.
 *
 * The page cache's tracepoints miss O_DIRECT, tmpfs, punched holes and every write to a page that is already
 * dirty. They serve only for shared mappings of files that the reader keeps writing back.
 */
#include <linux/aio_abi.h>
#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "bpf/pid_types.h"
#include "file_writes.h"

#define THREADS	     32768
#define PROCESSES    4096
#define LENGTHS	     4096
#define MAPPED_FILES 4096
#define RING_SIZE    (4 << 20)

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
#define FALLOC_KEEP_SIZE 0x01
#define FALLOC_ZEROES	 0x12 /* FALLOC_FL_PUNCH_HOLE and FALLOC_FL_ZERO_RANGE */

#define IOVECS_MAX 1024
/* The type and number of the ioctls that exchange the blocks of two files. */
#define EXT4_MOVE_EXTENTS  0x660f
#define XFS_SWAP_EXTENTS   0x586d
#define XFS_EXCHANGE_RANGE 0x5881
#define XFS_COMMIT_RANGE   0x5883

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
	long long i_size;
};
struct address_space {
	struct inode *host;
};
struct folio {
	unsigned long index, _flags_1;
};
struct folio___6_1 {
	unsigned char _folio_order;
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
struct task_struct {
	struct task_struct *group_leader;
	struct pid *thread_pid;
	struct files_struct *files;
};
struct vm_area_struct {
	unsigned long vm_end, vm_flags;
};

#pragma clang attribute pop

enum pageflags { PG_head };

/* A regular file that is open for writing. `inode` is its file_key(), or 0 for any other fd. */
struct target {
	__u64 inode, position, size;
	__u32 append;
	__u32 truncation; /* see struct file_write */
};

/* A call in progress. Another thread can close the fd or move its position meanwhile. */
struct start {
	struct target target;
	__u64 truncations_ended;
	__u64 incomplete; /* io_submit(): a write was not reported */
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

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, THREADS);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __u32);
	__type(value, struct start);
} started SEC(".maps");

/*
 * truncate() has only a path, which cannot be resolved here. But it leaves the file with a known size, which the
 * next call on that file finds. This map has a number for each such size, which every truncation changes.
 */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, LENGTHS);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __u64);
	__type(value, __u32);
} lengths SEC(".maps");

/* The file_key() of each file whose pages are reported when they become dirty. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, MAPPED_FILES);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __u64);
	__type(value, __u8);
} mapped SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, RING_SIZE);
} writes SEC(".maps");

static __always_inline void doubt(struct file_writes_state *s, enum file_doubt what)
{
	__sync_fetch_and_add(&s->doubts[what], 1);
}

static __always_inline long put(struct file_write *w)
{
	return bpf_ringbuf_output(&writes, w, sizeof(*w), BPF_RB_NO_WAKEUP);
}

static __always_inline void report(struct file_writes_state *s, const struct target *t,
				   enum file_write_kind kind, __u64 from, __u64 to)
{
	if (t->inode && put(&(struct file_write){t->inode, from, to, kind, .truncation = t->truncation}))
		doubt(s, FILE_DOUBT_LOST);
}

static __always_inline struct file_writes_state *get_state(void)
{
	const __u32 zero = 0;

	return bpf_map_lookup_elem(&state, &zero);
}

static __always_inline __u64 key_of(struct inode *inode)
{
	return file_key(BPF_CORE_READ(inode, i_sb, s_dev), BPF_CORE_READ(inode, i_ino));
}

/* ---- the call and its file ---- */

static __always_inline enum file_call kind_of(struct file_writes_state *s, __u64 number, int is_32_bit)
{
	if (is_32_bit)
		return FILE_CALL_OPAQUE; /* its calls have other numbers */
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

/* Returns NULL unless the call can change a file. */
static __always_inline struct file_writes_state *read_call(void *regs, struct call *c)
{
	struct file_writes_state *s = get_state();

	if (!s)
		return NULL;
	if (bpf_core_field_exists(struct pt_regs___x86, orig_ax))
		read_x86(s, regs, c);
	else
		read_arm64(s, regs, c);
	return c->kind ? s : NULL;
}

static __always_inline int is_application(void)
{
	return bpf_current_task_under_cgroup(&cgroup, 0) == 1;
}

/* `mode` has the FMODE bits that the file must have. */
static __always_inline struct target file_at(__u32 fd, unsigned int mode)
{
	struct task_struct *task = (void *)bpf_get_current_task();
	struct fdtable *table = BPF_CORE_READ(task, files, fdt);
	struct file *file = NULL;
	const __u32 *truncation;
	struct inode *inode;
	__u64 size;

	if (fd < BPF_CORE_READ(table, max_fds))
		bpf_probe_read_kernel(&file, sizeof(file), BPF_CORE_READ(table, fd) + fd);
	inode = file ? BPF_CORE_READ(file, f_inode) : NULL;
	if (!inode || (BPF_CORE_READ(inode, i_mode) & S_IFMT) != S_IFREG ||
	    (BPF_CORE_READ(file, f_mode) & mode) != mode)
		return (struct target){};
	size = BPF_CORE_READ(inode, i_size);
	truncation = bpf_map_lookup_elem(&lengths, &size);
	return (struct target){key_of(inode), BPF_CORE_READ(file, f_pos), size,
			       BPF_CORE_READ(file, f_flags) & O_APPEND, truncation ? *truncation : 0};
}

static __always_inline struct target target_at(__u32 fd)
{
	return file_at(fd, FMODE_WRITE);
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

/* ---- processes ---- */

/* Returns the PID that fanotify reports to the reader, or 0. */
static __always_inline __u32 pid_for_reader(const struct file_writes_state *s, struct pid *pid)
{
	unsigned int level = BPF_CORE_READ(pid, level);

	for (unsigned int i = 0; i <= level && i <= PID_LEVELS; i++) {
		struct upid *seen = upid_at(pid, i);

		/* Linux 6.1 cannot verify the loop if the compiler joins its two limits. */
		barrier_var(level);
		if (BPF_CORE_READ(seen, ns, ns.inum) == s->reader)
			return BPF_CORE_READ(seen, nr);
	}
	return 0;
}

/* Returns its PID. */
static __always_inline __u32 note_process(const struct file_writes_state *s)
{
	struct task_struct *task = (void *)bpf_get_current_task();
	const __u32 pid = pid_for_reader(s, BPF_CORE_READ(task, group_leader, thread_pid));
	const __u8 yes = 1;

	if (pid && !bpf_map_lookup_elem(&traced, &pid))
		bpf_map_update_elem(&traced, &pid, &yes, BPF_ANY);
	return pid;
}

/* An exited process stays in `traced`, because its events may be unread. The next owner of its PID must not. */
SEC("raw_tp/sched_process_fork")
int pid_is_reused(struct bpf_raw_tracepoint_args *ctx)
{
	const struct file_writes_state *s = get_state();
	struct task_struct *child = (void *)ctx->args[1];
	const __u32 pid = s ? pid_for_reader(s, BPF_CORE_READ(child, thread_pid)) : 0;

	bpf_map_delete_elem(&traced, &pid);
	return 0;
}

/* ---- Linux AIO ---- */

struct submission {
	__u64 requests; /* the address of the program's array of pointers */
	__u64 iovecs, bytes;
	__u64 incomplete;
	__u32 process; /* 0 for another program */
};

static long add_iovec(__u32 index, struct submission *all)
{
	__u64 iovec[2];

	if (bpf_probe_read_user(iovec, sizeof(iovec), (void *)all->iovecs + index * sizeof(iovec)))
		return all->incomplete = 1;
	all->bytes += iovec[1];
	return 0;
}

static long report_request(__u32 index, struct submission *all)
{
	struct file_write w = {.submitter = bpf_get_current_pid_tgid(), .process = all->process};
	struct iocb request;
	struct target t;
	void *address;

	if (bpf_probe_read_user(&address, sizeof(address), (void **)all->requests + index) ||
	    bpf_probe_read_user(&request, sizeof(request), address))
		return all->incomplete = 1;
	if (request.aio_lio_opcode != IOCB_CMD_PWRITE && request.aio_lio_opcode != IOCB_CMD_PWRITEV)
		return 0;
	t = target_at(request.aio_fildes);
	if (!t.inode)
		return 0;
	if (!all->process) {
		all->incomplete |= put(&(struct file_write){t.inode, .kind = FILE_WRITE_UNTRACKED}) != 0;
		return 0;
	}
	all->iovecs = request.aio_buf;
	all->bytes = request.aio_lio_opcode == IOCB_CMD_PWRITE ? request.aio_nbytes : 0;
	if (request.aio_lio_opcode == IOCB_CMD_PWRITEV && request.aio_nbytes <= IOVECS_MAX)
		bpf_loop(request.aio_nbytes, add_iovec, all, 0);
	w.inode = t.inode;
	w.truncation = t.truncation;
	w.from = request.aio_offset;
	w.to = w.from + all->bytes;
	w.kind = FILE_WRITE_RANGE;
	/* Appending writes start at the present end or later, and can complete in any order. */
	if (t.append || request.aio_rw_flags & RWF_APPEND) {
		w.from = t.append && request.aio_rw_flags & RWF_NOAPPEND && w.from < t.size ? w.from : t.size;
		w.to = FILE_WRITE_END;
	}
	all->incomplete |= put(&w) != 0;
	return 0;
}

/* Returns 1 if a write may be missing from the reports. */
static __always_inline __u64 report_submission(const struct call *c, __u32 process)
{
	struct submission all = {.requests = c->arg[2], .process = process};

	return (c->arg[1] >> 32 || bpf_loop(c->arg[1], report_request, &all, 0) < 0) | all.incomplete;
}

/* ---- the start of a call ---- */

/* Returns false if the map is full. */
static __always_inline int note_length(struct file_writes_state *s, __u64 length)
{
	const __u32 number = s->truncations_begun + s->truncations_ended;

	return bpf_map_update_elem(&lengths, &length, &number, BPF_ANY) == 0;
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

/* The end of these calls needs to know that their start was seen. */
static __always_inline int is_paired(enum file_call kind)
{
	return kind == FILE_CALL_SUBMIT || kind == FILE_CALL_DESTROY || kind == FILE_CALL_TRUNCATE;
}

static __always_inline void note_start(struct file_writes_state *s, const struct call *c,
				       const struct start *start)
{
	const __u32 thread = bpf_get_current_pid_tgid();

	if ((!start->target.inode && !is_paired(c->kind)) ||
	    bpf_map_update_elem(&started, &thread, start, BPF_ANY))
		return;
	if (c->kind == FILE_CALL_DESTROY)
		__sync_fetch_and_add(&s->destructions, 1);
	if (c->kind == FILE_CALL_TRUNCATE) {
		__sync_fetch_and_add(&s->truncations_begun, 1);
		note_length(s, c->arg[1]);
	}
}

SEC("raw_tp/sys_enter")
int call_starts(struct bpf_raw_tracepoint_args *ctx)
{
	struct call c = {};
	struct file_writes_state *s = read_call((void *)ctx->args[0], &c);
	struct start start = {};
	__u32 process;

	if (!s)
		return 0;
	process = is_application() ? note_process(s) : 0;
	start.truncations_ended = s->truncations_ended;
	if (c.kind == FILE_CALL_SUBMIT)
		start.incomplete = report_submission(&c, process);
	if (!process)
		return 0;
	if (c.kind == FILE_CALL_OPAQUE)
		doubt(s, FILE_DOUBT_BLIND);
	start.target = target_of(&c);
	note_start(s, &c, &start);
	if (c.kind == FILE_CALL_MPROTECT && c.arg[2] & PROT_WRITE && !is_private(c.arg[0], c.arg[1]))
		doubt(s, FILE_DOUBT_UNPROTECTED);
	return 0;
}

/* ---- the end of a call ---- */

static __always_inline void report_at_position(struct file_writes_state *s, const struct target *before,
					       const struct target *after, __u64 bytes)
{
	if (after->position < before->position + bytes) /* another thread has moved the position back */
		report(s, before, FILE_WRITE_ANYWHERE, 0, 0);
	else
		report(s, before, FILE_WRITE_RANGE, before->position, after->position);
}

static __always_inline void report_fallocate(struct file_writes_state *s, const struct target *t,
					     const struct call *c)
{
	const __u32 mode = c->arg[1] & ~FALLOC_KEEP_SIZE;

	if (!mode)
		report(s, t, FILE_WRITE_RANGE, 0, 0);
	else
		report(s, t, FILE_WRITE_RANGE, c->arg[2],
		       mode & ~FALLOC_ZEROES ? FILE_WRITE_END : c->arg[2] + c->arg[3]);
}

/* A call that has extended a file during a truncate() may have hidden the size that the latter left. */
static __always_inline int may_hide_truncation(const struct file_writes_state *s, const struct call *c,
					       const struct start *start, const struct target *after,
					       long bytes)
{
	const int is_positioned = c->kind == FILE_CALL_PWRITE && (__s64)c->arg[3] >= 0;
	const __u64 end = is_positioned ? c->arg[3] + bytes : after->position;

	if (s->truncations_begun == start->truncations_ended)
		return 0;
	return (c->kind != FILE_CALL_WRITE && c->kind != FILE_CALL_PWRITE) ||
	       after->size != start->target.size || end >= after->size;
}

static __always_inline void report_change(struct file_writes_state *s, const struct call *c,
					  const struct start *start, const struct target *after, long result)
{
	const struct target *before = &start->target;

	if (result < 0 || before->inode != after->inode || (c->kind == FILE_CALL_SPLICE && c->arg[3]) ||
	    may_hide_truncation(s, c, start, after, result)) {
		report(s, before, FILE_WRITE_ANYWHERE, 0, 0);
		report(s, after, FILE_WRITE_ANYWHERE, 0, 0);
	} else if (c->kind == FILE_CALL_FALLOCATE) {
		report_fallocate(s, before, c);
	} else if (c->kind == FILE_CALL_FTRUNCATE) {
		report(s, before, FILE_WRITE_RANGE, c->arg[1], FILE_WRITE_END);
	} else if (c->kind == FILE_CALL_PWRITE && (__s64)c->arg[3] >= 0) {
		report(s, before, FILE_WRITE_RANGE, c->arg[3], c->arg[3] + result);
	} else if (c->kind == FILE_CALL_WRITE && before->append && after->append) {
		report(s, before, FILE_WRITE_RANGE, after->position < result ? 0 : after->position - result,
		       after->position);
	} else {
		report_at_position(s, before, after, result);
	}
}

static __always_inline int exchanges_blocks(__u16 ioctl)
{
	return ioctl == EXT4_MOVE_EXTENTS || ioctl == XFS_SWAP_EXTENTS || ioctl == XFS_EXCHANGE_RANGE ||
	       ioctl == XFS_COMMIT_RANGE;
}

static __always_inline void file_call_ends(struct file_writes_state *s, const struct call *c,
					   const struct start *start, long result)
{
	const struct target after = target_of(c);

	if (!start->target.inode && !after.inode)
		return;
	if (c->kind == FILE_CALL_MMAP) {
		const int kind = c->arg[2] & PROT_WRITE ? FILE_WRITE_MAPPED : FILE_WRITE_MAPPED_READ_ONLY;

		report(s, &start->target, kind, 0, 0);
		report(s, &after, kind, 0, 0);
	} else if (c->kind != FILE_CALL_IOCTL) {
		report_change(s, c, start, &after, result);
	} else if (c->arg[1] & IOC_IN) { /* it may have cloned or exchanged ranges */
		report(s, &after, FILE_WRITE_ANYWHERE, 0, 0);
		if (exchanges_blocks(c->arg[1]))
			doubt(s, FILE_DOUBT_UNNAMED);
	}
}

/* Linux also truncates a file that is opened for reading. */
static __always_inline void open_ends(struct file_writes_state *s, const struct call *c, long fd)
{
	const __u64 flags = c->kind == FILE_CALL_OPEN ? c->arg[1] : c->arg[2];
	struct target t;

	if (fd < 0 || (c->kind != FILE_CALL_OPEN_OTHER && !(flags & O_TRUNC)))
		return;
	t = file_at(fd, c->kind == FILE_CALL_OPEN_OTHER ? FMODE_WRITE : 0);
	if (c->kind == FILE_CALL_OPEN_OTHER)
		report(s, &t, FILE_WRITE_ANYWHERE, 0, 0);
	else
		report(s, &t, FILE_WRITE_RANGE, 0, FILE_WRITE_END);
}

/* `start` is NULL if the call is older than the tracer. */
static __always_inline void truncate_ends(struct file_writes_state *s, const struct call *c,
					  const struct start *start)
{
	if (start)
		__sync_fetch_and_add(&s->truncations_ended, 1);
	if (!start || !note_length(s, c->arg[1]))
		doubt(s, FILE_DOUBT_UNNAMED);
}

static __always_inline void submit_ends(struct file_writes_state *s, const struct start *start)
{
	struct file_write w = {.kind = FILE_WRITE_SUBMITTED, .submitter = bpf_get_current_pid_tgid()};

	if (put(&w) || !start || start->incomplete || s->truncations_begun != start->truncations_ended)
		doubt(s, FILE_DOUBT_SUBMITTED);
}

/* The mprotect() calls of other programs are not traced, so their mappings always count as writable. */
static __always_inline void outside_call_ends(struct file_writes_state *s, const struct call *c)
{
	struct target t;

	if (c->kind != FILE_CALL_MMAP)
		return;
	t = target_of(c);
	report(s, &t, FILE_WRITE_MAPPED, 0, 0);
}

SEC("raw_tp/sys_exit")
int call_ends(struct bpf_raw_tracepoint_args *ctx)
{
	const __u32 thread = bpf_get_current_pid_tgid();
	struct call c = {};
	struct file_writes_state *s = read_call((void *)ctx->args[0], &c);
	const long result = ctx->args[1];
	const struct start *saved;
	struct start start = {};

	if (!s)
		return 0;
	if (!is_application()) {
		outside_call_ends(s, &c);
		return 0;
	}
	saved = bpf_map_lookup_elem(&started, &thread);
	if (saved) {
		start = *saved;
		bpf_map_delete_elem(&started, &thread);
	}
	switch (c.kind) {
	case FILE_CALL_TRUNCATE:
		truncate_ends(s, &c, saved ? &start : NULL);
		break;
	case FILE_CALL_DESTROY:
		if (saved)
			__sync_fetch_and_add(&s->destructions, -1);
		else
			doubt(s, FILE_DOUBT_SUBMITTED);
		break;
	case FILE_CALL_SUBMIT:
		submit_ends(s, saved ? &start : NULL);
		break;
	case FILE_CALL_OPEN:
	case FILE_CALL_OPENAT:
	case FILE_CALL_OPEN_OTHER:
		open_ends(s, &c, result);
		break;
	default:
		file_call_ends(s, &c, &start, result);
	}
	return 0;
}

/* ---- shared mappings ---- */

static __always_inline unsigned int folio_order(struct folio *folio)
{
	struct folio___6_1 *older = (void *)folio;
	unsigned long flags = 0;

	bpf_probe_read_kernel(&flags, sizeof(flags), folio);
	if (!(flags >> bpf_core_enum_value(enum pageflags, PG_head) & 1))
		return 0;
	return bpf_core_field_exists(older->_folio_order) ? BPF_CORE_READ(older, _folio_order)
							  : BPF_CORE_READ(folio, _flags_1) & 0xff;
}

/* A clean page is write-protected in every mapping, so the first write to it arrives here. */
SEC("raw_tp/writeback_dirty_folio")
int page_becomes_dirty(struct bpf_raw_tracepoint_args *ctx)
{
	struct address_space *cache = (void *)ctx->args[1];
	const struct target t = {key_of(BPF_CORE_READ(cache, host))};
	struct folio *folio = (void *)ctx->args[0];
	struct file_writes_state *s = get_state();
	__u64 first;

	if (!s || !bpf_map_lookup_elem(&mapped, &t.inode))
		return 0;
	first = BPF_CORE_READ(folio, index);
	report(s, &t, FILE_WRITE_RANGE, first << s->page_shift,
	       (first + (1ULL << folio_order(folio))) << s->page_shift);
	return 0;
}

char _license[] SEC("license") = "GPL";
