// SPDX-License-Identifier: GPL-2.0
/*
 * Iterators that read the state of threads and mappings. Most of it is visible neither in /proc nor through
 * a system call that another process could make. See ckpt/task/state.h.
 */
#include "task_reading.h"

#define HASH(hash, word) (((hash) ^ (word)) * 0x100000001b3ULL)

#define SECURITY_WORDS	16
#define READERS_MAX	256
#define IMAGE_BYTES_MAX (256ULL << 20)

/*
 * A record is too large for the stack. The node's supervisors share these programs and can preempt each other, so
 * each reader has an entry while it describes a thread.
 */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, READERS_MAX);
	__type(key, __u64); /* the reader's thread */
	__type(value, struct task_thread);
} records SEC(".maps");

struct yama_search {
	void *list;	/* of Yama's PR_SET_PTRACER settings, or NULL */
	__u64 thread;	/* that is making a setting in order to find the list */
	void *relation; /* the memory that the kernel has allocated for it */
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct yama_search);
} yama SEC(".maps");

static const struct task_thread blank = {.kind = TASK_THREAD,
					 .value = {[0 ... TASK_ATTRIBUTES - 1] = TASK_UNKNOWN}};

static __always_inline void set_trait(struct task_thread *out, enum task_trait trait, __u64 present)
{
	if (present)
		out->traits |= 1U << trait;
}

/* ---- memory policies ---- */

static __always_inline __u32 policy_mode(struct mempolicy *policy)
{
	if (!policy || !HAS(policy, mode))
		return 0;
	return BPF_CORE_READ(policy, mode) | (BPF_CORE_READ(policy, flags) & MPOL_USER_FLAGS);
}

static __always_inline __u64 policy_nodes(struct mempolicy *policy)
{
	/* The kernel does not initialize the nodes of MPOL_LOCAL, and mbind() refuses that mode with a non-empty mask. */
	if (!policy || !HAS(policy, mode) || BPF_CORE_READ(policy, mode) == MPOL_MODE_LOCAL)
		return 0;
	if (BPF_CORE_READ(policy, flags) & MPOL_KEEPS_USER_NODES)
		return word_at(ADDRESS(policy, w.user_nodemask));
	return word_at(ADDRESS(policy, nodes));
}

/* ---- credentials and keys ---- */

/*
 * A login session links the user's keyring, and systemd adds the service's invocation ID. A keyring with so few keys
 * has them all in its first node.
 */
__noinline int count_standard_keys(__u64 keyring)
{
	const __u64 root = (__u64)BPF_CORE_READ((struct key *)keyring, keys.root);
	struct assoc_array_node *node = (void *)(root & ~ASSOC_ARRAY_TYPE_BITS);
	int n = 0;

	for (int i = 0; root && i < ASSOC_ARRAY_SLOTS; i++) {
		const __u64 slot = word_at((__u64 *)ADDRESS(node, slots) + i);
		struct key *key = (void *)(slot & ~ASSOC_ARRAY_TYPE_BITS);
		char name[16] = "";

		if (!slot || slot & ASSOC_ARRAY_IS_NODE)
			continue;
		bpf_probe_read_kernel_str(name, sizeof(name), BPF_CORE_READ(key, description));
		n += !__builtin_memcmp(name, "_uid.", 5) || !__builtin_memcmp(name, "invocation_id", 14);
	}
	return n;
}

static __noinline void read_keys(struct task_thread *out, struct cred *cred)
{
	struct key *session;

	if (!HAS(cred, session_keyring))
		return;
	set_trait(out, TRAIT_OWN_KEYRING,
		  BPF_CORE_READ(cred, process_keyring) || BPF_CORE_READ(cred, thread_keyring));
	session = BPF_CORE_READ(cred, session_keyring);
	if (session)
		set_trait(out, TRAIT_SESSION_KEYS,
			  BPF_CORE_READ(session, keys.nr_leaves_on_tree) >
				  (unsigned long)count_standard_keys((__u64)session));
}

static __noinline void read_credentials(struct task_thread *out, struct cred *cred)
{
	__u64 *security = (__u64 *)OPTIONAL(cred, security, 0);

	out->value[ATTR_UID] = BPF_CORE_READ(cred, uid.val);
	out->value[ATTR_EUID] = BPF_CORE_READ(cred, euid.val);
	out->value[ATTR_SUID] = BPF_CORE_READ(cred, suid.val);
	out->value[ATTR_FSUID] = BPF_CORE_READ(cred, fsuid.val);
	out->value[ATTR_GID] = BPF_CORE_READ(cred, gid.val);
	out->value[ATTR_EGID] = BPF_CORE_READ(cred, egid.val);
	out->value[ATTR_SGID] = BPF_CORE_READ(cred, sgid.val);
	out->value[ATTR_FSGID] = BPF_CORE_READ(cred, fsgid.val);
	out->value[ATTR_GROUPS] = BPF_CORE_READ(cred, group_info, ngroups);
	out->value[ATTR_CAP_INHERITABLE] = word_at(ADDRESS(cred, cap_inheritable));
	out->value[ATTR_CAP_PERMITTED] = word_at(ADDRESS(cred, cap_permitted));
	out->value[ATTR_CAP_EFFECTIVE] = word_at(ADDRESS(cred, cap_effective));
	out->value[ATTR_CAP_BOUNDING] = word_at(ADDRESS(cred, cap_bset));
	out->value[ATTR_CAP_AMBIENT] = word_at(ADDRESS(cred, cap_ambient));
	out->value[ATTR_SECUREBITS] = BPF_CORE_READ(cred, securebits);
	for (int i = 0; security && i < SECURITY_WORDS; i++) {
		__u64 word = word_at(security + i);

		barrier_var(word);
		out->security_words |= (__u32)((word | -word) >> 63)
				       << i; /* a branch would multiply the paths */
	}
	read_keys(out, cred);
}

/* ---- threads ---- */

static __noinline void read_scheduling(struct task_thread *out, struct task_struct *task)
{
	struct mempolicy *policy = (void *)OPTIONAL(task, mempolicy, 0);
	__u32 size = bpf_core_field_size(task->cpus_mask);

	out->value[ATTR_NICE] = BPF_CORE_READ(task, static_prio);
	out->value[ATTR_POLICY] = policy_mode(policy);
	out->value[ATTR_POLICY_NODES] = policy_nodes(policy);
	bpf_probe_read_kernel(out->cpus, size < sizeof(out->cpus) ? size : sizeof(out->cpus),
			      ADDRESS(task, cpus_mask));
	set_trait(out, TRAIT_DEADLINE, BPF_CORE_READ(task, policy) > SCHED_IDLE);
	set_trait(out, TRAIT_CORE_COOKIE, OPTIONAL(task, core_cookie, 0));
}

static __always_inline __u64 rseq_address(struct task_struct *task)
{
	struct task_struct___6_19 *newer = (void *)task;

	return HAS(newer, rseq.usrptr) ? (__u64)BPF_CORE_READ(newer, rseq.usrptr)
				       : OPTIONAL(task, rseq, TASK_UNKNOWN);
}

/* Only x86 has these flags. Linux 6.18 has renumbered them, and has also changed the type of mm_struct's flags. */
static __always_inline __u64 cpu_controls(struct task_struct *task)
{
	if (!HAS(task, thread.io_bitmap))
		return 0;
	return BPF_CORE_READ(task, thread_info.flags) &
	       (HAS((struct mm_struct___6_18 *)NULL, flags.__mm_flags) ? TIF_CPU_CONTROLS_6_18
								       : TIF_CPU_CONTROLS);
}

static __noinline void read_controls(struct task_thread *out, struct task_struct *task)
{
	__u64 atomic = BPF_CORE_READ(task, atomic_flags), flags = BPF_CORE_READ(task, flags);

	out->value[ATTR_NO_NEW_PRIVS] = BIT(atomic, PFA_NO_NEW_PRIVS);
	out->value[ATTR_STORE_BYPASS] = (atomic >> PFA_SPEC_SSB_DISABLE & 3) |
					BIT(atomic, PFA_SPEC_SSB_NOEXEC) << 2;
	out->value[ATTR_INDIRECT_BRANCH] = atomic >> PFA_SPEC_IB_DISABLE & 3;
	out->value[ATTR_MCE_KILL] = BIT(flags, PF_MCE_PROCESS_BIT) | BIT(flags, PF_MCE_EARLY_BIT) << 1;
	out->value[ATTR_IO_FLUSHER] = BIT(flags, PF_MEMALLOC_NOIO_BIT) & BIT(flags, PF_LOCAL_THROTTLE_BIT);
	out->value[ATTR_SECCOMP] = OPTIONAL(task, seccomp.mode, TASK_UNKNOWN);
	out->value[ATTR_SIGNAL_STACK] = BPF_CORE_READ(task, sas_ss_sp) + BPF_CORE_READ(task, sas_ss_size);
	out->value[ATTR_ROBUST_LIST] = OPTIONAL(task, robust_list, TASK_UNKNOWN);
	out->value[ATTR_TID_ADDRESS] = OPTIONAL(task, clear_child_tid, TASK_UNKNOWN);
	out->value[ATTR_RSEQ] = rseq_address(task);
	out->value[ATTR_DEATH_SIGNAL] = BPF_CORE_READ(task, pdeath_signal);
	out->value[ATTR_PERSONALITY] = BPF_CORE_READ(task, personality);
	out->value[ATTR_UMASK] = BPF_CORE_READ(task, fs, umask);
	set_trait(out, TRAIT_CPU_CONTROLS, cpu_controls(task));
	set_trait(out, TRAIT_DISPATCH,
		  BIT(OPTIONAL(task, thread_info.syscall_work, 0), SYSCALL_WORK_USER_DISPATCH));
	set_trait(out, TRAIT_IO_PORTS,
		  OPTIONAL(task, thread.io_bitmap, 0) | OPTIONAL(task, thread.iopl_emul, 0));
}

static __always_inline __u64 has_undo_entries(struct sem_undo_list *list)
{
	return list && BPF_CORE_READ(list, list_proc.next) != ADDRESS(list, list_proc);
}

/* CRIU assumes that all threads share these resources with the main thread. */
static __noinline void read_sharing(struct task_thread *out, struct task_struct *task,
				    struct task_struct *leader)
{
	struct sem_undo_list *undo = (void *)OPTIONAL(task, sysvsem.undo_list, 0);

	if (!BPF_CORE_READ(leader, nsproxy)) /* the main thread has exited, which has its own refusal */
		return;
	out->value[ATTR_OWN_FS] = BPF_CORE_READ(task, fs) != BPF_CORE_READ(leader, fs);
	set_trait(out, TRAIT_OWN_FILES, BPF_CORE_READ(task, files) != BPF_CORE_READ(leader, files));
	set_trait(out, TRAIT_OWN_ROOT,
		  BPF_CORE_READ(task, fs, root.dentry) != BPF_CORE_READ(leader, fs, root.dentry));
	set_trait(out, TRAIT_OWN_NAMESPACES,
		  BPF_CORE_READ(task, nsproxy, mnt_ns) != BPF_CORE_READ(leader, nsproxy, mnt_ns) ||
			  BPF_CORE_READ(task, nsproxy, net_ns) != BPF_CORE_READ(leader, nsproxy, net_ns) ||
			  BPF_CORE_READ(task, nsproxy, ipc_ns) != BPF_CORE_READ(leader, nsproxy, ipc_ns) ||
			  BPF_CORE_READ(task, nsproxy, uts_ns) != BPF_CORE_READ(leader, nsproxy, uts_ns));
	if (has_undo_entries(undo))
		set_trait(out, TRAIT_SHARED_UNDO,
			  (__u64)undo != OPTIONAL(leader, sysvsem.undo_list, 0) ||
				  BPF_CORE_READ(undo, refcnt.refs.counter) >
					  BPF_CORE_READ(task, signal, nr_threads));
}

/* ---- processes ---- */

/* The kernel itself allocates and assigns the key for execute-only mappings. */
static __always_inline __u32 own_pkeys(struct mm_struct *mm)
{
	if (!HAS(mm, context.pkey_allocation_map) || !HAS(mm, context.execute_only_pkey))
		return 0;
	return BPF_CORE_READ(mm, context.pkey_allocation_map) & ~1U &
	       ~(1U << (BPF_CORE_READ(mm, context.execute_only_pkey) & 31));
}

static __noinline void read_address_space(struct task_thread *out, struct mm_struct *mm)
{
	__u64 flags = mm_flags(mm), future = OPTIONAL(mm, def_flags, 0);

	out->value[ATTR_MEMBARRIER] = OPTIONAL(mm, membarrier_state.counter, TASK_UNKNOWN);
	out->value[ATTR_THP_DISABLED] = BIT(flags, MMF_DISABLE_THP);
	out->value[ATTR_DUMP_FILTER] = flags >> MMF_DUMP_FILTER_SHIFT & MMF_DUMP_FILTER_BITS;
	out->value[ATTR_MERGE_ALL] = BIT(flags, MMF_VM_MERGE_ANY);
	out->value[ATTR_MDWE] = flags >> MMF_HAS_MDWE & 3;
	out->value[ATTR_LOCK_FUTURE] = BIT(future, VM_LOCKED_BIT) | BIT(future, VM_LOCKONFAULT_BIT) << 1;
	out->value[ATTR_PKEYS] = own_pkeys(mm);
	set_trait(out, TRAIT_LDT, OPTIONAL(mm, context.ldt, 0));
}

static __always_inline __u64 may_use_amx(struct task_struct *task)
{
	struct fpu *fpu = (void *)task + bpf_core_type_size(struct task_struct); /* from Linux 6.16 */

	if (!HAS(fpu, perm.__state_perm))
		return TASK_UNKNOWN;
	if (HAS(task, thread.fpu))
		fpu = ADDRESS(task, thread.fpu);
	return BIT(BPF_CORE_READ(fpu, perm.__state_perm), XFEATURE_XTILE_DATA);
}

static __always_inline __u64 next_timer_id(struct signal_struct *signal)
{
	struct signal_struct___6_12 *older = (void *)signal;
	struct signal_struct___6_1 *oldest = (void *)signal;

	if (HAS(signal, next_posix_timer_id.counter))
		return (__u32)BPF_CORE_READ(signal, next_posix_timer_id.counter);
	return OPTIONAL(older, next_posix_timer_id, OPTIONAL(oldest, posix_timer_id, TASK_UNKNOWN));
}

struct list_search {
	void *head, *at;
	struct task_struct *task;
	int found;
};

/* The list of timers is circular only before Linux 6.12. */
static __always_inline int advance(struct list_search *s)
{
	s->at = (void *)word_at(s->at);
	return s->at && s->at != s->head;
}

/*
 * The kernel counts a periodic timer's overruns while its signal is queued, and no call can set that count. it_overrun starts
 * at -1, and timer_gettime() adds the periods by which it advances the timer.
 */
static __always_inline __u16 pending_overrun_ms(struct k_itimer *timer)
{
	const long long counted = BPF_CORE_READ(timer, it_overrun);
	const int clock = BPF_CORE_READ(timer, it_clock);
	long long age;

	if (clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID)
		return counted > 0 ? OVERRUN_OLD : 0;
	age = (long long)bpf_ktime_get_ns() + BPF_CORE_READ(timer, it.real.timer.base, offset) -
	      BPF_CORE_READ(timer, it.real.timer._softexpires) + counted * BPF_CORE_READ(timer, it_interval);
	if (age <= 0)
		return 0;
	return (__u64)age / 1000000 < OVERRUN_OLD ? (__u64)age / 1000000 : OVERRUN_OLD;
}

/* it_overrun_last is the result of timer_getoverrun(). */
static long find_overrun(__u32 count, struct list_search *s)
{
	struct k_itimer___6_12 *older;
	struct k_itimer *timer;
	struct sigqueue *signal;
	__u16 age = 0;

	(void)count;
	if (!advance(s))
		return 1;
	timer = s->at - bpf_core_field_offset(struct k_itimer, list);
	older = (void *)timer;
	signal = HAS(older, sigq) ? BPF_CORE_READ(older, sigq) : ADDRESS(timer, sigq);
	if (BPF_CORE_READ(timer, it_overrun_last) > 0)
		age = OVERRUN_OLD;
	else if (BPF_CORE_READ(timer, it_interval) &&
		 BPF_CORE_READ(signal, list.next) != ADDRESS(signal, list))
		age = pending_overrun_ms(timer);
	if (age > s->found)
		s->found = age;
	return 0;
}

static long find_ptracer(__u32 count, struct list_search *s)
{
	struct ptrace_relation *relation;
	struct task_struct *tracer;

	(void)count;
	if (!bpf_core_type_exists(struct ptrace_relation) || !advance(s))
		return 1;
	relation = s->at - bpf_core_field_offset(struct ptrace_relation, node);
	if (BPF_CORE_READ(relation, tracee) != s->task || BPF_CORE_READ(relation, invalid))
		return 0;
	tracer = BPF_CORE_READ(relation, tracer);
	s->found = tracer ? number_at(tracer, level_of(s->task)) : PTRACER_ANY;
	return 1;
}

static __noinline void read_timers_and_ptracer(struct task_thread *out, struct task_struct *task)
{
	struct signal_struct *signal = BPF_CORE_READ(task, signal);
	void *timers = ADDRESS(signal, posix_timers);
	struct yama_search *y = bpf_map_lookup_elem(&yama, &(__u32){0});
	struct list_search s = {.head = timers, .at = timers};

	bpf_loop(LIST_MAX, find_overrun, &s, 0);
	set_trait(out, TRAIT_TIMER_OVERRUN, s.found);
	out->overrun_ms = s.found;
	if (!y || !y->list)
		return;
	s = (struct list_search){.head = y->list, .at = y->list, .task = task};
	bpf_loop(LIST_MAX, find_ptracer, &s, 0);
	out->ptracer = s.found;
}

/*
 * No call reads PR_SET_PTRACER, and a kernel may hide the symbol of Yama's list. The reader therefore makes a setting of its own
 * between two runs of task_find_yama(), and that entry leads to the head of the list.
 */
SEC("raw_tp/kmalloc")
int task_see_relation(struct bpf_raw_tracepoint_args *ctx)
{
	struct yama_search *y = bpf_map_lookup_elem(&yama, &(__u32){0});

	if (y && !y->relation && y->thread == bpf_get_current_pid_tgid() &&
	    ctx->args[2] == bpf_core_type_size(struct ptrace_relation))
		y->relation = (void *)ctx->args[1];
	return 0;
}

/* Only the head is in the kernel's image, as a scheduling class is. */
static long find_head(__u32 count, struct list_search *s)
{
	struct task_struct *reader = s->task;
	const __u64 image = (__u64)BPF_CORE_READ(reader, sched_class);

	(void)count;
	if (!advance(s))
		return 1;
	s->found = (__u64)s->at - image + IMAGE_BYTES_MAX < 2 * IMAGE_BYTES_MAX;
	return s->found != 0;
}

/* Returns 1 if the list is known. */
SEC("syscall")
int task_find_yama(void *ctx)
{
	struct yama_search *y = bpf_map_lookup_elem(&yama, &(__u32){0});
	struct task_struct *reader = (void *)bpf_get_current_task();
	struct list_search s = {.task = reader};
	struct ptrace_relation *relation;

	(void)ctx;
	if (!y || !bpf_core_type_exists(struct ptrace_relation))
		return 0;
	relation = y->relation;
	if (!y->list && BPF_CORE_READ(relation, tracee) == BPF_CORE_READ(reader, group_leader)) {
		s.head = s.at = ADDRESS(relation, node);
		bpf_loop(LIST_MAX, find_head, &s, 0);
	}
	if (s.found)
		y->list = s.at;
	y->thread = bpf_get_current_pid_tgid();
	y->relation = NULL;
	return y->list != NULL;
}

static __noinline void read_process(struct task_thread *out, struct task_struct *task)
{
	struct signal_struct *signal = BPF_CORE_READ(task, signal);
	struct sighand_struct *sighand = BPF_CORE_READ(task, sighand);
	__u64 *limit = (void *)ADDRESS(signal, rlim), limits = 0, handlers = 0;
	void *handler = ADDRESS(sighand, action[0].sa.sa_handler);

	/* The other limits depend on the machine, and CRIU cannot raise them without CAP_SYS_RESOURCE. */
	for (int i = RLIMIT_CPU; i <= RLIMIT_STACK; i++)
		limits = HASH(limits, word_at(limit + 2 * i));
	for (int i = 0; i < SIGNAL_COUNT; i++)
		handlers = HASH(handlers, word_at(handler + i * bpf_core_type_size(struct k_sigaction)));
	out->value[ATTR_LIMITS] = limits;
	out->value[ATTR_HANDLERS] = handlers;
	out->value[ATTR_SUBREAPER] = BPF_CORE_READ_BITFIELD_PROBED(signal, is_child_subreaper);
	out->value[ATTR_NEXT_TIMER] = next_timer_id(signal);
	out->value[ATTR_AMX] = may_use_amx(task);
	set_trait(out, TRAIT_CPU_TIME, word_at(limit + 2 * RLIMIT_CPU) != RLIM_INFINITY);
	set_trait(out, TRAIT_EXIT_SIGNAL, BPF_CORE_READ(task, exit_signal) != SIGCHLD);
}

/* ---- SEM_UNDO ---- */

struct undo_walk {
	struct seq_file *seq;
	struct ipc_namespace *ipc;
	struct list_head *head, *at;
	short *amounts;
	struct task_undo record;
};

/* Looks up an index in the namespace's radix tree of semaphore sets. */
static __noinline struct sem_array *set_at(struct ipc_namespace *ipc, __u32 index)
{
	__u64 entry = (__u64)BPF_CORE_READ(ipc, ids[0].ipcs_idr.idr_rt.xa_head);

	for (int depth = 0; depth < XA_DEPTH_MAX && (entry & 3) == XA_INTERNAL; depth++) {
		struct xa_node *node = (void *)(entry - XA_INTERNAL);
		__u32 slots = bpf_core_field_size(node->slots) / sizeof(void *);

		entry = word_at((__u64 *)ADDRESS(node, slots) +
				(index >> BPF_CORE_READ(node, shift) & (slots - 1)));
	}
	return (void *)entry;
}

/* The number of index bits in an identifier depends on the boot parameter ipcmni_extend. */
static __always_inline __u32 set_size(struct ipc_namespace *ipc, int id)
{
	struct sem_array *set = set_at(ipc, id & IPC_INDEX_MASK);

	if (!set || BPF_CORE_READ(set, sem_perm.id) != id)
		set = set_at(ipc, id & IPC_EXTENDED_INDEX_MASK);
	return set && BPF_CORE_READ(set, sem_perm.id) == id ? BPF_CORE_READ(set, sem_nsems) : 0;
}

static long write_amount(__u32 number, struct undo_walk *walk)
{
	short amount = 0;

	bpf_probe_read_kernel(&amount, sizeof(amount), walk->amounts + number);
	walk->record.number = (__s32)number;
	walk->record.amount = amount;
	if (amount)
		bpf_seq_write(walk->seq, &walk->record, sizeof(walk->record));
	return 0;
}

static long write_next_set(__u32 count, struct undo_walk *walk)
{
	struct sem_undo___6_1 *older;
	struct sem_undo *undo;

	(void)count;
	walk->at = (void *)word_at(walk->at);
	if (!walk->at || walk->at == walk->head)
		return 1;
	undo = (void *)walk->at - bpf_core_field_offset(struct sem_undo, list_proc);
	older = (void *)undo;
	walk->amounts = HAS(older, semadj) ? BPF_CORE_READ(older, semadj) : (short *)ADDRESS(undo, semadj);
	walk->record.set = BPF_CORE_READ(undo, semid);
	if (walk->record.set >= 0) /* otherwise the set has been removed */
		bpf_loop(set_size(walk->ipc, walk->record.set), write_amount, walk, 0);
	return 0;
}

static __always_inline void write_undo(struct seq_file *seq, struct task_struct *task, __s32 pid)
{
	struct sem_undo_list *list = (void *)OPTIONAL(task, sysvsem.undo_list, 0);
	struct undo_walk walk = {.seq = seq, .record = {.kind = TASK_UNDO, .pid = pid}};

	if (!list)
		return;
	walk.ipc = BPF_CORE_READ(task, nsproxy, ipc_ns);
	walk.head = walk.at = ADDRESS(list, list_proc);
	bpf_loop(LIST_MAX, write_next_set, &walk, 0);
}

static __always_inline void read_thread(struct task_thread *out, struct task_struct *task,
					struct mm_struct *mm)
{
	unsigned int outer = level_of((void *)bpf_get_current_task());
	struct task_struct *leader = BPF_CORE_READ(task, group_leader);

	out->tid = number_at(task, level_of(task));
	out->pid = number_at(leader, level_of(task));
	out->outer_tid = number_at(task, outer);
	out->outer_pid = number_at(leader, outer);
	read_credentials(out, BPF_CORE_READ(task, real_cred));
	read_scheduling(out, task);
	read_controls(out, task);
	read_sharing(out, task, leader);
	if (out->tid == out->pid) {
		read_process(out, task);
		read_timers_and_ptracer(out, task);
		read_address_space(out, mm);
	}
}

SEC("iter/task")
int task_threads(struct bpf_iter__task *ctx)
{
	const __u64 reader = bpf_get_current_pid_tgid();
	struct task_struct *task = ctx->task;
	struct task_thread *out;
	struct mm_struct *mm;

	if (!task)
		return 0;
	mm = BPF_CORE_READ(task, mm);
	if (!mm) /* the thread is exiting */
		return 0;
	bpf_map_update_elem(&records, &reader, &blank, BPF_ANY);
	out = bpf_map_lookup_elem(&records, &reader);
	if (!out)
		return 1; /* read() fails with EAGAIN, and the next one continues with this thread */
	read_thread(out, task, mm);
	bpf_seq_write(ctx->meta->seq, out, sizeof(*out));
	if (out->tid == out->pid)
		write_undo(ctx->meta->seq, task, out->pid);
	bpf_map_delete_elem(&records, &reader);
	return 0;
}

/* ---- mappings ---- */

static __always_inline __u32 range_flags(__u64 vm)
{
	return BIT(vm, VM_LOCKED_BIT) * RANGE_LOCKED | BIT(vm, VM_LOCKONFAULT_BIT) * RANGE_LOCKED_ON_FAULT |
	       (BIT(vm, VM_SEALED_BIT) | BIT(vm, VM_SEALED_BIT_6_10)) * RANGE_SEALED |
	       BIT(vm, VM_WIPEONFORK_BIT) * RANGE_WIPE_ON_FORK | BIT(vm, VM_DONTCOPY_BIT) * RANGE_DONT_FORK |
	       BIT(vm, VM_DONTDUMP_BIT) * RANGE_DONT_DUMP | BIT(vm, VM_MERGEABLE_BIT) * RANGE_MERGEABLE |
	       BIT(vm, VM_HUGEPAGE_BIT) * RANGE_HUGE | BIT(vm, VM_NOHUGEPAGE_BIT) * RANGE_NOT_HUGE |
	       BIT(vm, VM_SEQ_READ_BIT) * RANGE_SEQUENTIAL | BIT(vm, VM_RAND_READ_BIT) * RANGE_RANDOM;
}

/* A private mapping of /dev/zero has a file but no operations, and one of huge pages may have a hidden file. */
static __always_inline enum task_range_type range_type(struct vm_area_struct *vma, __u64 vm)
{
	if (vm & VM_SPECIAL && !BIT(vm, VM_HUGETLB_BIT))
		return RANGE_SPECIAL;
	if (BIT(vm, VM_MAYSHARE_BIT))
		return RANGE_SHARED;
	if (vma->vm_ops && !BIT(vm, VM_HUGETLB_BIT))
		return RANGE_PRIVATE_FILE;
	if (BIT(vm, VM_GROWSDOWN_BIT))
		return RANGE_STACK;
	return BIT(vm, VM_DROPPABLE_BIT) ? RANGE_DROPPABLE : RANGE_ANONYMOUS;
}

SEC("iter/task_vma")
int task_ranges(struct bpf_iter__task_vma *ctx)
{
	struct task_range range = {.kind = TASK_RANGE};
	struct vm_area_struct *vma = ctx->vma;
	struct task_struct *task = ctx->task;
	struct mempolicy *policy;
	struct file *file;
	__u64 vm;

	if (!task || !vma)
		return 0;
	vm = vma->vm_flags;
	policy = (void *)OPTIONAL(vma, vm_policy, 0);
	file = BPF_CORE_READ(vma, vm_file);
	range.type = range_type(vma, vm);
	if (range.type != RANGE_SPECIAL)
		range.flags = range_flags(vm) | lock_flags(task, file, vm);
	range.pkey = vm >> VM_PKEY_SHIFT & VM_PKEY_MASK;
	if (range.pkey && !BIT(own_pkeys(BPF_CORE_READ(vma, vm_mm)), range.pkey))
		range.pkey = 0;
	range.pid = number_at(BPF_CORE_READ(task, group_leader), level_of(task));
	range.start = vma->vm_start;
	range.end = vma->vm_end;
	range.first_page = range.type == RANGE_PRIVATE_FILE ? vma->vm_pgoff : 0;
	range.may_have_guards = BIT(vm, VM_MAYBE_GUARD_BIT);
	range.protection = vm & VM_PROTECTION;
	range.policy = policy_mode(policy);
	range.policy_nodes = policy_nodes(policy);
	bpf_seq_write(ctx->meta->seq, &range, sizeof(range));
	return 0;
}

SEC("iter/task_vma")
int task_flags(struct bpf_iter__task_vma *ctx)
{
	struct vm_area_struct *vma = ctx->vma;
	struct task_vm_flags record;

	if (!vma)
		return 0;
	record.start = BPF_CORE_READ(vma, vm_start);
	record.flags = BPF_CORE_READ(vma, vm_flags);
	bpf_seq_write(ctx->meta->seq, &record, sizeof(record));
	return 0;
}

char _license[] SEC("license") = "GPL";
