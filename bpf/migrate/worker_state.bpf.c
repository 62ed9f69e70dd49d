// SPDX-License-Identifier: GPL-2.0
/*
 * Iterators that read what a child process may have changed since fork(), and compare the rest with its parent.
 * They need Linux 6.12. See ckpt/workers/workers.h.
 *
 * The loader of a light skeleton fails if the object has more than 32 functions that are not inlined.
 */
#include "task_reading.h"

#include "worker_state.h"

#define READERS_MAX	 32
#define FILTERS_MAX	 4096
#define WATCHERS_MAX	 1024
#define NSPROXY_WORDS	 16
#define PIDTYPE_PGID	 2
#define PIDTYPE_SID	 3
#define DEFAULT_PRIO	 120
#define RESET_ON_FORK	 0x40000000
#define STACK_AUTODISARM (1U << 31)
#define PIPE_BUFFERS	 16
#define AF_INET		 2
#define AF_INET6	 10
#define IPPROTO_TCP	 6
#define TCP_ESTABLISHED	 1

/*
 * These flags must be the parent's: those of an exiting task and of PR_SET_IO_FLUSHER, and the settings for huge pages,
 * MDWE, KSM and the layout. Other code reproduces the remaining settings. A kernel also keeps its own records in both
 * words, which differ even directly after fork(), and CRIU would not restore an unknown flag either.
 */
#define TASK_FLAGS_COMPARED 0x0018060cULL
#define MM_FLAGS_COMPARED   0xf1000000ULL

#define DIFFER(a, b, ...)	   (BPF_CORE_READ(a, __VA_ARGS__) != BPF_CORE_READ(b, __VA_ARGS__))
#define DIFFER_IF_ANY(a, b, field) (OPTIONAL(a, field, 0) != OPTIONAL(b, field, 0))

/* As in task_state.bpf.c, each reader has an entry while it describes a process. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, READERS_MAX);
	__type(key, __u64);
	__type(value, struct worker_process);
} records SEC(".maps");

static const struct worker_process blank = {.obstacle = WORKER_EXITED};

static __always_inline void read_name(struct worker_name *out, struct path *path)
{
	out->mount = (__u64)BPF_CORE_READ(path, mnt);
	out->dentry = (__u64)BPF_CORE_READ(path, dentry);
}

/*
 * The functions that walk the lists of a file are global, so that the verifier checks each of them once and not
 * for every path of the caller, which takes hundreds of megabytes on Linux 7.3. A global function must receive
 * kernel addresses as numbers.
 */
__noinline __u32 locks_of_file(__u64 task, __u64 file)
{
	return lock_flags((void *)task, (void *)file, 0);
}

/* ---- the comparison with the parent ---- */

struct filter_walk {
	struct seccomp_filter *own, *theirs;
	__u64 *own_code, *their_code;
	__u64 differ;
};

static long compare_instruction(__u32 i, struct filter_walk *walk)
{
	walk->differ = word_at(walk->own_code + i) ^ word_at(walk->their_code + i);
	return walk->differ != 0;
}

static long compare_filter(__u32 count, struct filter_walk *walk)
{
	struct seccomp_filter *own = walk->own, *theirs = walk->theirs;

	(void)count;
	if (own == theirs || !own || !theirs || DIFFER(own, theirs, log) ||
	    DIFFER(own, theirs, prog, orig_prog, len))
		return 1;
	walk->own_code = BPF_CORE_READ(own, prog, orig_prog, filter);
	walk->their_code = BPF_CORE_READ(theirs, prog, orig_prog, filter);
	bpf_loop(BPF_CORE_READ(own, prog, orig_prog, len), compare_instruction, walk, 0);
	if (walk->differ)
		return 1;
	walk->own = BPF_CORE_READ(own, prev);
	walk->theirs = BPF_CORE_READ(theirs, prev);
	return 0;
}

/* CRIU gives each process its own copy of a filter, so the instructions are compared. */
static __noinline int has_other_filters(struct task_struct *task, struct task_struct *parent)
{
	struct filter_walk walk = {BPF_CORE_READ(task, seccomp.filter), BPF_CORE_READ(parent, seccomp.filter),
				   0, 0, 0};

	bpf_loop(FILTERS_MAX, compare_filter, &walk, 0);
	return walk.own != walk.theirs;
}

/* CRIU also gives each process its own nsproxy. Its first word is a reference count. */
static __noinline int has_other_namespaces(struct task_struct *task, struct task_struct *parent)
{
	__u64 *own = (void *)BPF_CORE_READ(task, nsproxy), *theirs = (void *)BPF_CORE_READ(parent, nsproxy);
	__u64 differ = 0;

	for (__u32 i = 1; i < NSPROXY_WORDS && i < bpf_core_type_size(struct nsproxy) / sizeof(*own); i++)
		differ |= word_at(own + i) ^ word_at(theirs + i);
	return differ || level_of(task) != level_of(parent) || DIFFER(task, parent, real_cred, user_ns) ||
	       DIFFER(task, parent, cgroups) || DIFFER(task, parent, fs, root.dentry) ||
	       DIFFER(task, parent, fs, root.mnt);
}

static __always_inline int leads_others(struct task_struct *task, int type)
{
	struct pid *pid = BPF_CORE_READ(task, thread_pid);
	const __u64 first =
		word_at((void *)ADDRESS(pid, tasks) + type * bpf_core_type_size(struct hlist_head));
	void *own = (void *)ADDRESS(task, pid_links) + type * bpf_core_type_size(struct hlist_node);

	return first && (first != (__u64)own || word_at(own));
}

/* fork(), setsid() and setpgid() must give the process its session, its group and its terminal. */
static __noinline int has_other_session(struct task_struct *task, struct task_struct *parent)
{
	struct pid *pid = BPF_CORE_READ(task, thread_pid);

	if (leads_others(task, PIDTYPE_PGID) || leads_others(task, PIDTYPE_SID))
		return 1;
	if (BPF_CORE_READ(task, signal, pids[PIDTYPE_SID]) == pid)
		return BPF_CORE_READ(task, signal, tty) != NULL;
	if (DIFFER(task, parent, signal, pids[PIDTYPE_SID]) || DIFFER(task, parent, signal, tty))
		return 1;
	if (BPF_CORE_READ(task, signal, pids[PIDTYPE_PGID]) == pid)
		return BPF_CORE_READ(task, signal, tty) !=
		       NULL; /* it may be the terminal's foreground group */
	return DIFFER(task, parent, signal, pids[PIDTYPE_PGID]);
}

static __noinline int has_other_flags(struct task_struct *task, struct task_struct *parent)
{
	return (BPF_CORE_READ(task, flags) ^ BPF_CORE_READ(parent, flags)) & TASK_FLAGS_COMPARED ||
	       (mm_flags(BPF_CORE_READ(task, mm)) ^ mm_flags(BPF_CORE_READ(parent, mm))) &
		       MM_FLAGS_COMPARED ||
	       DIFFER(task, parent, atomic_flags) || DIFFER_IF_ANY(task, parent, loginuid.val) ||
	       OPTIONAL(task, io_uring, 0) || DIFFER_IF_ANY(task, parent, io_uring_restrict);
}

static __noinline enum worker_obstacle find_obstacle(struct task_struct *task, struct task_struct *parent)
{
	struct signal_struct *signal = BPF_CORE_READ(task, signal);

	if (BPF_CORE_READ(signal, nr_threads) != 1)
		return WORKER_THREADS;
	if (word_at(ADDRESS(task, children)) != (__u64)ADDRESS(task, children))
		return WORKER_CHILDREN;
	if (BPF_CORE_READ(signal,
			  flags)) /* it is stopped or exiting, or wait() can report its continuation */
		return WORKER_STOPPED;
	if (BPF_CORE_READ(task, thread_pid, stashed))
		return WORKER_REFERENCED;
	if (!DIFFER(task, parent, mm) || BPF_CORE_READ(task, files, count.counter) != 1 ||
	    BPF_CORE_READ(task, fs, users) != 1 || BPF_CORE_READ(task, sighand, count.refs.counter) != 1)
		return WORKER_SHARES;
	if (BPF_CORE_READ(signal, posix_timers.first) || BPF_CORE_READ(signal, it[0].expires) ||
	    BPF_CORE_READ(signal, it[1].expires))
		return WORKER_TIMERS;
	if (BPF_CORE_READ(task, real_cred, group_info, ngroups) > WORKER_GROUPS_MAX)
		return WORKER_CREDENTIALS;
	if (has_other_session(task, parent))
		return WORKER_SESSION;
	if (has_other_namespaces(task, parent))
		return WORKER_NAMESPACES;
	if (has_other_filters(task, parent))
		return WORKER_FILTERS;
	return has_other_flags(task, parent) ? WORKER_ATTRIBUTE : WORKER_QUALIFIES;
}

/* ---- the process ---- */

/* Returns the number of `pid` in the PID namespace of `viewer`, or 0 if that namespace does not contain it. */
static __always_inline int id_for(struct pid *pid, struct task_struct *viewer)
{
	const unsigned int level = level_of(viewer);
	struct upid *seen = upid_at(pid, level), *own = upid_at(BPF_CORE_READ(viewer, thread_pid), level);

	if (!pid || BPF_CORE_READ(pid, level) < level || DIFFER(seen, own, ns))
		return 0;
	return BPF_CORE_READ(seen, nr);
}

static __always_inline void read_users(struct worker_identity *out, struct cred *cred)
{
	struct group_info *groups = BPF_CORE_READ(cred, group_info);
	__u64 size;

	out->uid[0] = BPF_CORE_READ(cred, uid.val);
	out->uid[1] = BPF_CORE_READ(cred, euid.val);
	out->uid[2] = BPF_CORE_READ(cred, suid.val);
	out->uid[3] = BPF_CORE_READ(cred, fsuid.val);
	out->gid[0] = BPF_CORE_READ(cred, gid.val);
	out->gid[1] = BPF_CORE_READ(cred, egid.val);
	out->gid[2] = BPF_CORE_READ(cred, sgid.val);
	out->gid[3] = BPF_CORE_READ(cred, fsgid.val);
	out->groups = BPF_CORE_READ(groups, ngroups);
	size = out->groups * sizeof(kgid_t);
	barrier_var(size);
	if (size <= sizeof(out->supplementary))
		bpf_probe_read_kernel(out->supplementary, size, ADDRESS(groups, gid));
}

static __always_inline void read_layout(struct worker_identity *out, struct mm_struct *mm)
{
	const __u32 size = bpf_core_field_size(mm->saved_auxv);

	out->layout[0] = BPF_CORE_READ(mm, start_code);
	out->layout[1] = BPF_CORE_READ(mm, end_code);
	out->layout[2] = BPF_CORE_READ(mm, start_data);
	out->layout[3] = BPF_CORE_READ(mm, end_data);
	out->layout[4] = BPF_CORE_READ(mm, start_brk);
	out->layout[5] = BPF_CORE_READ(mm, brk);
	out->layout[6] = BPF_CORE_READ(mm, start_stack);
	out->layout[7] = BPF_CORE_READ(mm, arg_start);
	out->layout[8] = BPF_CORE_READ(mm, arg_end);
	out->layout[9] = BPF_CORE_READ(mm, env_start);
	out->layout[10] = BPF_CORE_READ(mm, env_end);
	bpf_probe_read_kernel(out->auxv, size < sizeof(out->auxv) ? size : sizeof(out->auxv),
			      ADDRESS(mm, saved_auxv));
}

static __noinline void read_identity(struct worker_identity *out, struct task_struct *task)
{
	struct sighand_struct *sighand = BPF_CORE_READ(task, sighand);
	struct mm_struct *mm = BPF_CORE_READ(task, mm);

	out->pid = number_at(task, level_of(task));
	out->parent = id_for(BPF_CORE_READ(task, real_parent, group_leader, thread_pid), task);
	out->group = id_for(BPF_CORE_READ(task, signal, pids[PIDTYPE_PGID]), task);
	out->session = id_for(BPF_CORE_READ(task, signal, pids[PIDTYPE_SID]), task);
	out->dumpable =
		(HAS(task, exec_state) ? BPF_CORE_READ(task, exec_state, dumpable) : mm_flags(mm) & 3) == 1;
	out->policy = BPF_CORE_READ(task, policy) |
		      BPF_CORE_READ_BITFIELD_PROBED(task, sched_reset_on_fork) * RESET_ON_FORK;
	out->priority = BPF_CORE_READ(task, rt_priority);
	out->nice = BPF_CORE_READ(task, static_prio) - DEFAULT_PRIO;
	out->stack = BPF_CORE_READ(task, sas_ss_sp);
	out->stack_size = BPF_CORE_READ(task, sas_ss_size);
	out->stack_flags = out->stack_size ? BPF_CORE_READ(task, sas_ss_flags) & STACK_AUTODISARM : 0;
	out->tid_address = (__u64)BPF_CORE_READ(task, clear_child_tid);
	bpf_probe_read_kernel_str(out->name, sizeof(out->name), ADDRESS(task, comm));
	bpf_probe_read_kernel(out->action, sizeof(out->action), ADDRESS(sighand, action));
	read_users(out, BPF_CORE_READ(task, real_cred));
	read_layout(out, mm);
}

struct queue_walk {
	struct worker_task *out;
	struct list_head *head, *at;
	__u64 unlisted, is_shared;
};

static long read_next_signal(__u32 count, struct queue_walk *walk)
{
	__u64 n = walk->out->signals;
	struct sigqueue *entry;

	(void)count;
	walk->at = (void *)word_at(walk->at);
	barrier_var(n);
	if (walk->at == walk->head || n >= WORKER_PENDING_MAX)
		return 1;
	entry = (void *)walk->at - bpf_core_field_offset(struct sigqueue, list);
	walk->out->signal[n].is_shared = walk->is_shared;
	bpf_probe_read_kernel(walk->out->signal[n].info, sizeof(walk->out->signal[n].info),
			      ADDRESS(entry, info));
	walk->unlisted &= ~(1ULL << ((walk->out->signal[n].info[0] - 1) & 63));
	walk->out->signals++;
	return 0;
}

/* Returns 0 if the record lacks a pending signal. */
static __noinline int read_signals(struct worker_task *out, struct sigpending *pending, __u64 is_shared)
{
	struct queue_walk walk = {out, ADDRESS(pending, list), ADDRESS(pending, list),
				  word_at(ADDRESS(pending, signal)), is_shared};

	bpf_loop(WORKER_PENDING_MAX + 1, read_next_signal, &walk, 0);
	return walk.at == walk.head && !walk.unlisted;
}

static __always_inline int is_queued(struct hrtimer *timer)
{
	return HAS(timer, is_queued) ? BPF_CORE_READ(timer, is_queued) : OPTIONAL(timer, state, 0) & 1;
}

/* The timer keeps running while the process is stopped. */
static __noinline void read_alarm_and_signals(struct worker_process *out, struct task_struct *task)
{
	struct signal_struct *signal = BPF_CORE_READ(task, signal);
	struct hrtimer *timer = ADDRESS(signal, real_timer);
	const int was_queued = is_queued(timer);
	const __s64 left_ns = BPF_CORE_READ(timer, _softexpires) - bpf_ktime_get_ns();

	out->is_unsettled = BPF_CORE_READ(timer, base, running) == timer;
	out->task.alarm_ns = !was_queued ? 0 : left_ns > 0 ? left_ns : 1;
	out->task.alarm_interval_ns = BPF_CORE_READ(signal, it_real_incr);
	if (!read_signals(&out->task, ADDRESS(task, pending), 0) ||
	    !read_signals(&out->task, ADDRESS(signal, shared_pending), 1))
		out->obstacle = WORKER_SIGNALS;
	out->is_unsettled |= is_queued(timer) != was_queued;
}

static __noinline void read_process(struct worker_process *out, struct task_struct *task)
{
	struct signal_struct *signal = BPF_CORE_READ(task, signal);
	struct file *program = BPF_CORE_READ(task, mm, exe_file);
	struct fs_struct *fs = BPF_CORE_READ(task, fs);

	read_identity(&out->task.is, task);
	bpf_probe_read_kernel(out->task.limit, sizeof(out->task.limit), ADDRESS(signal, rlim));
	out->task.oom_score_adj = BPF_CORE_READ(signal, oom_score_adj);
	read_name(&out->program, ADDRESS(program, f_path));
	read_name(&out->directory, ADDRESS(fs, pwd));
	out->program_inode = (__u64)BPF_CORE_READ(program, f_inode);
	out->credentials = (__u64)BPF_CORE_READ(task, real_cred);
	out->obstacle = find_obstacle(task, BPF_CORE_READ(task, real_parent));
	read_alarm_and_signals(out, task);
}

/* The verifier restricts arithmetic on the pointers that an iterator receives. */
static __always_inline void *as_address(void *pointer)
{
	return (void *)word_at(&pointer);
}

SEC("iter/task")
int worker_process(struct bpf_iter__task *ctx)
{
	const __u64 reader = bpf_get_current_pid_tgid();
	struct task_struct *task = as_address(ctx->task);
	struct worker_process *out;

	if (!task || task != BPF_CORE_READ(task, group_leader) || !BPF_CORE_READ(task, mm))
		return 0;
	bpf_map_update_elem(&records, &reader, &blank, BPF_ANY);
	out = bpf_map_lookup_elem(&records, &reader);
	if (!out)
		return 1; /* read() fails with EAGAIN */
	read_process(out, task);
	bpf_seq_write(ctx->meta->seq, out, sizeof(*out));
	bpf_map_delete_elem(&records, &reader);
	return 0;
}

/* ---- mappings ---- */

SEC("iter/task_vma")
int worker_vmas(struct bpf_iter__task_vma *ctx)
{
	struct vm_area_struct *vma = ctx->vma;
	struct task_struct *task = ctx->task;
	struct worker_vma out = {0};
	struct file *file;

	if (!task || !vma)
		return 0;
	file = BPF_CORE_READ(vma, vm_file);
	out.start = vma->vm_start;
	out.end = vma->vm_end;
	out.flags = vma->vm_flags;
	out.has_pages = vma->anon_vma != NULL;
	out.lineage = out.has_pages ? (__u64)BPF_CORE_READ(vma, anon_vma, root) : 0;
	out.has_policy = OPTIONAL(vma, vm_policy, 0) != 0;
	if (file) {
		out.offset = vma->vm_pgoff << 12;
		out.object = (__u64)BPF_CORE_READ(file, f_inode);
		out.file = (__u64)file;
		out.has_lock = locks_of_file((__u64)as_address(task), (__u64)file) != 0;
		read_name(&out.name, ADDRESS(file, f_path));
	} else if (vma->vm_ops) { /* struct vm_special_mapping begins with the name */
		out.is_special = 1;
		bpf_probe_read_kernel_str(&out.offset, sizeof(out.offset),
					  (void *)word_at(vma->vm_private_data));
	}
	bpf_seq_write(ctx->meta->seq, &out, sizeof(out));
	return 0;
}

/* ---- descriptors ---- */

static __noinline enum worker_file_kind socket_kind(struct socket *socket)
{
	struct sock *sk = BPF_CORE_READ(socket, sk);
	struct sock_common *c = ADDRESS(sk, __sk_common);
	const int family = BPF_CORE_READ(c, skc_family);
	__u64 differ = BPF_CORE_READ(c, skc_daddr) ^ BPF_CORE_READ(c, skc_rcv_saddr);

	if ((family != AF_INET && family != AF_INET6) || BPF_CORE_READ(sk, sk_protocol) != IPPROTO_TCP)
		return WORKER_FILE_SOCKET;
	for (int i = 0; family == AF_INET6 && HAS(c, skc_v6_daddr) && i < 2; i++)
		differ |= word_at((__u64 *)ADDRESS(c, skc_v6_daddr) + i) ^
			  word_at((__u64 *)ADDRESS(c, skc_v6_rcv_saddr) + i);
	return differ && BPF_CORE_READ(c, skc_state) == TCP_ESTABLISHED ? WORKER_FILE_CONNECTION
									: WORKER_FILE_TCP;
}

/* The target gives a new pipe to the user and group of its process. */
static __noinline enum worker_file_kind pipe_kind(struct task_struct *task, struct file *file)
{
	struct pipe_inode_info *pipe = BPF_CORE_READ(file, private_data);

	if ((BPF_CORE_READ(file, f_inode, i_mode) & 07777) != 0600 ||
	    BPF_CORE_READ(file, f_inode, i_uid.val) != BPF_CORE_READ(task, real_cred, fsuid.val) ||
	    BPF_CORE_READ(file, f_inode, i_gid.val) != BPF_CORE_READ(task, real_cred, fsgid.val))
		return WORKER_FILE_OTHER;
	return BPF_CORE_READ(pipe, head) == BPF_CORE_READ(pipe, tail) && BPF_CORE_READ(pipe, files) == 2 &&
			       BPF_CORE_READ(pipe, max_usage) == PIPE_BUFFERS
		       ? WORKER_FILE_IDLE_PIPE
		       : WORKER_FILE_OTHER;
}

static __always_inline enum worker_file_kind epoll_kind(struct eventpoll *set)
{
	return OPTIONAL(set, busy_poll_usecs, 0) || OPTIONAL(set, busy_poll_budget, 0) ||
			       OPTIONAL(set, prefer_busy_poll, 0)
		       ? WORKER_FILE_OTHER
		       : WORKER_FILE_EPOLL;
}

static __noinline enum worker_file_kind read_anonymous(struct worker_fd *out, struct file *file)
{
	struct eventfd_ctx *eventfd = BPF_CORE_READ(file, private_data);
	char name[16] = {0};

	bpf_probe_read_kernel_str(name, sizeof(name), BPF_CORE_READ(file, f_path.dentry, d_name.name));
	if (bpf_strncmp(name, sizeof(name), "[eventpoll]") == 0)
		return epoll_kind(BPF_CORE_READ(file, private_data));
	if (bpf_strncmp(name, sizeof(name), "[signalfd]") == 0) {
		out->value = ~word_at(BPF_CORE_READ(file, private_data));
		return WORKER_FILE_SIGNALFD;
	}
	if (bpf_strncmp(name, sizeof(name), "[eventfd]") != 0)
		return WORKER_FILE_OTHER;
	out->value = BPF_CORE_READ(eventfd, count);
	out->is_semaphore = BPF_CORE_READ(eventfd, flags) & 1;
	return WORKER_FILE_EVENTFD;
}

static __noinline enum worker_file_kind read_contents(struct worker_fd *out, struct task_struct *task,
						      struct file *file)
{
	const __u64 magic = BPF_CORE_READ(file, f_inode, i_sb, s_magic);

	if (magic == SOCKFS_MAGIC)
		return socket_kind(BPF_CORE_READ(file, private_data));
	if (magic == PIPEFS_MAGIC)
		return pipe_kind(task, file);
	if (magic == ANON_INODE_FS_MAGIC)
		return read_anonymous(out, file);
	out->value = BPF_CORE_READ(file, f_pos);
	return WORKER_FILE_NAMED;
}

static __noinline struct pid *subject_of(struct file *file)
{
	struct inode *inode = BPF_CORE_READ(file, f_inode);
	struct proc_inode *in_proc = (void *)inode - bpf_core_field_offset(struct proc_inode, vfs_inode);
	struct socket *socket = BPF_CORE_READ(file, private_data);
	const __u64 magic = BPF_CORE_READ(inode, i_sb, s_magic);

	if (magic == SOCKFS_MAGIC)
		return BPF_CORE_READ(socket, sk, sk_peer_pid);
	return magic == PROC_SUPER_MAGIC ? BPF_CORE_READ(in_proc, pid) : NULL;
}

static __always_inline struct pid *owner_of(struct file *file)
{
	return BPF_CORE_READ(file, f_owner) ? BPF_CORE_READ(file, f_owner, pid) : NULL;
}

struct passed_walk {
	struct sk_buff_head *head;
	struct sk_buff *at;
	struct file **files;
	__s64 named;
	struct task_struct *task;
};

static __always_inline void note_named(struct passed_walk *walk, int pid)
{
	if (pid)
		walk->named = walk->named && walk->named != pid ? WORKER_ANY_PID : pid;
}

static long examine_passed_file(__u32 i, struct passed_walk *walk)
{
	struct file *file = (void *)word_at(walk->files + i);

	note_named(walk, id_for(owner_of(file), walk->task));
	note_named(walk, queue_with_files(file) ? WORKER_ANY_PID : id_for(subject_of(file), walk->task));
	return 0;
}

static long examine_next_message(__u32 count, struct passed_walk *walk)
{
	struct unix_skb_parms *parameters;
	struct scm_fp_list *list;

	(void)count;
	walk->at = (void *)word_at(walk->at); /* both types begin with `next` */
	if (!walk->at || (void *)walk->at == walk->head)
		return 1;
	parameters = (void *)walk->at + bpf_core_field_offset(struct sk_buff, cb);
	list = BPF_CORE_READ(parameters, fp);
	walk->files = (void *)list + bpf_core_field_offset(struct scm_fp_list, fp);
	bpf_loop((__u8)BPF_CORE_READ(list, count), examine_passed_file, walk, 0);
	return 0;
}

__noinline int named_by_passed_files(__u64 file, __u64 task)
{
	struct sk_buff_head *queue = queue_with_files((void *)file);
	struct passed_walk walk = {queue, (void *)queue, NULL, 0, (void *)task};

	if (queue)
		bpf_loop(LIST_MAX, examine_next_message, &walk, 0);
	return walk.named;
}

struct watcher_walk {
	__u64 at, n;
};

static long count_watcher(__u32 count, struct watcher_walk *walk)
{
	walk->at = word_at((void *)walk->at);
	walk->n = count;
	return !walk->at;
}

__noinline __u32 count_watchers(__u64 list)
{
	struct watcher_walk walk = {list, 0};

	if (list)
		bpf_loop(WATCHERS_MAX, count_watcher, &walk, 0);
	return walk.n;
}

static __noinline void read_users_of_file(struct worker_fd *out, struct task_struct *task, struct file *file)
{
	struct file_lock_context *locks = BPF_CORE_READ(file, f_inode, i_flctx);
	struct pid *owner = owner_of(file);
	const __u32 lock = locks_of_file((__u64)task, (__u64)file);

	out->has_process_lock = (lock & RANGE_POSIX_LOCK) != 0;
	out->has_file_lock = lock & RANGE_FILE_LOCK || (locks && word_at(ADDRESS(locks, flc_lease)) !=
									 (__u64)ADDRESS(locks, flc_lease));
	out->has_owner = owner || (BPF_CORE_READ(file, f_owner) && BPF_CORE_READ(file, f_owner, signum));
	out->owner = id_for(owner, task);
	out->subject = id_for(subject_of(file), task);
	out->watchers = count_watchers((__u64)BPF_CORE_READ(file, f_ep));
}

/* `borrowed` counts the references of the iterator. */
static __always_inline void write_fd(struct seq_file *seq, struct task_struct *task, struct file *file,
				     __u32 fd, __u32 borrowed)
{
	struct worker_fd out = {.file = (__u64)file, .fd = fd};

	out.inode_number = BPF_CORE_READ(file, f_inode, i_ino);
	out.flags = BPF_CORE_READ(file, f_flags);
	out.cloexec = BIT(word_at(BPF_CORE_READ(task, files, fdt, close_on_exec) + fd / 64), fd % 64);
	/* From Linux 6.13, the counter is one less than the references. */
	out.references = (HAS(file, f_ref) ? OPTIONAL(file, f_ref.refcnt.counter, 0) + 1
					   : OPTIONAL(file, f_count.counter, 0)) -
			 borrowed;
	out.kind = read_contents(&out, task, file);
	read_name(&out.name, ADDRESS(file, f_path));
	read_users_of_file(&out, task, file);
	out.value |= (__u32)named_by_passed_files((__u64)file, (__u64)task);
	bpf_seq_write(seq, &out, sizeof(out));
}

SEC("iter/task_file")
int worker_fds(struct bpf_iter__task_file *ctx)
{
	if (ctx->task && ctx->file)
		write_fd(ctx->meta->seq, as_address(ctx->task), as_address(ctx->file), ctx->fd, 1);
	return 0;
}

struct table_walk {
	struct seq_file *seq;
	struct task_struct *task;
	struct file **table;
	__u64 written;
};

static long write_next_fd(__u32 fd, struct table_walk *walk)
{
	struct file *file = (void *)word_at(walk->table + fd);

	if (!file)
		return 0;
	write_fd(walk->seq, walk->task, file, fd, 0);
	bpf_probe_read_kernel(&walk->written, sizeof(__u64),
			      &(__u64){walk->written + 1}); /* hides it from the verifier */
	return walk->written == WORKER_RUNNING_FDS_MAX;
}

/* A reference of the iterator would delay the close() of a running process, so this only reads its table. */
SEC("iter/task")
int worker_running_fds(struct bpf_iter__task *ctx)
{
	struct task_struct *task = as_address(ctx->task);
	struct table_walk walk = {ctx->meta->seq, task, BPF_CORE_READ(task, files, fdt, fd), 0};

	if (task && task == BPF_CORE_READ(task, group_leader))
		bpf_loop(BPF_CORE_READ(task, files, fdt, max_fds), write_next_fd, &walk, 0);
	return 0;
}

char _license[] SEC("license") = "GPL";
