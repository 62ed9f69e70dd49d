// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the open files and the memory that an application shares with other processes. A first pass enters the
 * application's into a table, and a second one looks up those of all other processes. Neither takes a reference
 * to a file, which would delay a close().
 */
#include "task_reading.h"

#include "shared_files.h"

#define S_IFMT	 0170000
#define S_IFREG	 0100000
#define S_IFDIR	 0040000
#define O_APPEND 02000

enum { READS = 1, WRITES = 2, MAPS = 4 }; /* the first two are the kernel's FMODE_READ and FMODE_WRITE */

struct entry {
	struct file_use use;
	__u64 inode_number; /* the address may be reused during the search */
	__u64 access;
};

/* The key is the address of an open file or an inode. The loader sets the size. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 1);
	__type(key, __u64);
	__type(value, struct entry);
} table SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct shared_files_search);
} search SEC(".maps");

static __always_inline struct shared_files_search *state(void)
{
	return bpf_map_lookup_elem(&search, &(__u32){0});
}

/* ---- one use of a file ---- */

static __always_inline void enter(struct shared_files_search *s, __u64 key, __u64 inode_number, __u64 access)
{
	struct entry *known = bpf_map_lookup_elem(&table, &key);

	if (known)
		known->access |= access;
	else if (bpf_map_update_elem(&table, &key, &(struct entry){s->current, inode_number, access},
				     BPF_ANY))
		s->is_full = 1;
}

/* Reports the object if the application uses it in all of these ways. */
static __always_inline void report(struct shared_files_search *s, __u64 key, __u64 inode_number, __u64 access)
{
	struct entry *own = bpf_map_lookup_elem(&table, &key);
	const __u32 n = s->n;

	if (!own || own->inode_number != inode_number || (own->access & access) != access ||
	    n >= SHARED_FILES_MAX)
		return;
	s->found[n % SHARED_FILES_MAX] = (struct shared_file){own->use, s->current.pid};
	s->n++;
	bpf_map_delete_elem(&table, &key);
}

/* From Linux 6.13, the counter is one less than the references. */
static __always_inline int has_more_references(struct file *file)
{
	return HAS(file, f_ref) ? OPTIONAL(file, f_ref.refcnt.counter, 0) > 0
				: OPTIONAL(file, f_count.counter, 0) > 1;
}

/* The open file itself has a state: it is a socket or an event descriptor, or it has a position that matters. */
__noinline int examine_open_file(__u64 address, __u64 access)
{
	struct file *file = (void *)address;
	struct inode *inode = BPF_CORE_READ(file, f_inode);
	const __u64 magic = BPF_CORE_READ(inode, i_sb, s_magic), number = BPF_CORE_READ(inode, i_ino);
	const __u32 type = BPF_CORE_READ(inode, i_mode) & S_IFMT;
	struct shared_files_search *s = state();

	if (!s ||
	    (magic != SOCKFS_MAGIC && magic != ANON_INODE_FS_MAGIC && type != S_IFREG && type != S_IFDIR))
		return 0;
	if (access == (READS | MAPS) || (access == WRITES && BPF_CORE_READ(file, f_flags) & O_APPEND))
		return 0;
	if (s->is_outside) {
		report(s, address, number, 0);
		return 0;
	}
	enter(s, address, number, 0);
	if (type == S_IFREG && magic != ANON_INODE_FS_MAGIC && access & WRITES)
		s->has_memory = 1;
	return 0;
}

/*
 * A file without a name is copied, and so is a pipe of which the application has both ends. A named file counts if the
 * application has mapped it, unless it only reads a file on a disk, such as the cache of one of the node's daemons.
 */
__noinline int examine_inode(__u64 address, __u64 access)
{
	struct inode *inode = (void *)address;
	const __u64 magic = BPF_CORE_READ(inode, i_sb, s_magic), number = BPF_CORE_READ(inode, i_ino);
	const __u32 links = BPF_CORE_READ(inode, i_nlink);
	struct shared_files_search *s = state();

	if (!s)
		return 0;
	if (magic == PIPEFS_MAGIC) {
		if (s->is_outside)
			report(s, address, number, READS | WRITES);
		else
			enter(s, address, number, access);
	} else if ((BPF_CORE_READ(inode, i_mode) & S_IFMT) != S_IFREG || magic == ANON_INODE_FS_MAGIC) {
		return 0;
	} else if (s->is_outside) {
		if (!links || access & (WRITES | MAPS))
			report(s, address, number, ~access & WRITES); /* one side must write */
	} else if (!links || (access & MAPS && (access & WRITES || magic == TMPFS_MAGIC))) {
		enter(s, address, number, access);
		s->has_memory = 1;
	}
	return 0;
}

static __always_inline void examine(struct file *file, __u64 maps)
{
	const __u64 access = BPF_CORE_READ(file, f_mode) & (READS | WRITES); /* O_PATH has neither */

	if (access && has_more_references(file))
		examine_open_file((__u64)file, access | maps);
	if (access)
		examine_inode((__u64)BPF_CORE_READ(file, f_inode), access | maps);
}

/* ---- descriptors ---- */

struct message_walk {
	void *head, *at;
	struct file **files;
};

static long visit_passed_file(__u32 i, struct message_walk *walk)
{
	examine((void *)word_at(walk->files + i), 0);
	return 0;
}

static long visit_message(__u32 count, struct message_walk *walk)
{
	struct unix_skb_parms *parameters;
	struct scm_fp_list *list;

	(void)count;
	walk->at = (void *)word_at(walk->at); /* a message and the queue both begin with `next` */
	if (!walk->at || walk->at == walk->head)
		return 1;
	parameters = walk->at + bpf_core_field_offset(struct sk_buff, cb);
	list = BPF_CORE_READ(parameters, fp);
	walk->files = (void *)list + bpf_core_field_offset(struct scm_fp_list, fp);
	bpf_loop((__u8)BPF_CORE_READ(list, count), visit_passed_file, walk, 0);
	return 0;
}

/* The verifier checks a global function once, and not for each state of the loop that calls it. */
__noinline int examine_descriptor(__u64 file, __u32 fd)
{
	struct sk_buff_head *queue = queue_with_files((void *)file);
	struct message_walk walk = {queue, queue, NULL};
	struct shared_files_search *s = state();

	if (!s)
		return 0;
	s->current.fd = (__s32)fd;
	examine((void *)file, 0);
	if (queue)
		bpf_loop(LIST_MAX, visit_message, &walk, 0);
	return 0;
}

static long visit_descriptor(__u32 fd, __u64 **files)
{
	const __u64 file = word_at(*files + fd);

	if (file)
		examine_descriptor(file, fd);
	return 0;
}

/* ---- processes ---- */

/* These hold an application's files on its behalf. */
static __always_inline int is_part_of_netssi(struct task_struct *leader)
{
	char name[8] = "";

	bpf_probe_read_kernel_str(name, sizeof(name), ADDRESS(leader, comm));
	return !__builtin_memcmp(name, "ssi-", 4) || !__builtin_memcmp(name, "netd", 5) ||
	       leader == BPF_CORE_READ((struct task_struct *)bpf_get_current_task(), group_leader);
}

/* Returns 0 for a process that this pass skips. A list of PIDs would miss the application's newest children. */
static __always_inline int begin_process(struct shared_files_search *s, struct task_struct *task)
{
	const unsigned int level = level_of((void *)bpf_get_current_task());
	struct task_struct *leader = BPF_CORE_READ(task, group_leader);
	struct upid *inner = upid_at(BPF_CORE_READ(task, thread_pid), level + 1);
	const __u64 pid_namespace = level_of(task) > level ? (__u64)BPF_CORE_READ(inner, ns) : 0;

	s->current = (struct file_use){.pid = number_at(leader, level), .fd = -1};
	if (s->is_outside)
		return pid_namespace != s->pid_namespace && !is_part_of_netssi(leader);
	s->pid_namespace = pid_namespace ?: s->pid_namespace;
	return 1;
}

SEC("iter/task")
int shared_descriptors(struct bpf_iter__task *ctx)
{
	struct task_struct *task = ctx->task;
	struct shared_files_search *s = state();
	struct fdtable *descriptors;
	__u64 *files;

	if (!task || !s || !begin_process(s, task))
		return 0;
	if (task != BPF_CORE_READ(task, group_leader) &&
	    BPF_CORE_READ(task, files) == BPF_CORE_READ(task, group_leader, files))
		return 0;
	descriptors = BPF_CORE_READ(task, files, fdt);
	files = (void *)BPF_CORE_READ(descriptors, fd);
	bpf_loop(BPF_CORE_READ(descriptors, max_fds), visit_descriptor, &files, 0);
	return 0;
}

SEC("iter/task_vma")
int shared_mappings(struct bpf_iter__task_vma *ctx)
{
	struct vm_area_struct *vma = ctx->vma;
	struct task_struct *task = ctx->task;
	struct shared_files_search *s = state();

	if (!task || !vma || !s || !BIT(vma->vm_flags, VM_MAYSHARE_BIT) || !begin_process(s, task))
		return 0;
	s->current.start = vma->vm_start;
	s->current.end = vma->vm_end;
	examine(BPF_CORE_READ(vma, vm_file), MAPS);
	return 0;
}

char _license[] SEC("license") = "GPL";
