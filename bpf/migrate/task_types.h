/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel's constants and types that the iterators over tasks use. CO-RE relocates the members, so only their
 * names and types matter. A suffix such as ___6_18 marks the form that a type has in that version of Linux.
 * The constants are macros in the kernel and so are not in its BTF; tests/net/state/attributes.sh checks
 * them.
 */
#ifndef SSI_BPF_TASK_TYPES_H
#define SSI_BPF_TASK_TYPES_H

#include "bpf/pid_types.h"

#define SIGCHLD			 17
#define SIGNAL_COUNT		 64
#define RLIMIT_CPU		 0
#define RLIMIT_STACK		 3
#define RLIM_INFINITY		 (~0ULL)
#define SCHED_IDLE		 5
#define CLOCK_PROCESS_CPUTIME_ID 2
#define CLOCK_THREAD_CPUTIME_ID	 3
#define PTRACER_ANY		 (-1)

#define PFA_NO_NEW_PRIVS	   0
#define PFA_SPEC_SSB_DISABLE	   3 /* the next bit forces it */
#define PFA_SPEC_IB_DISABLE	   5 /* the next bit forces it */
#define PFA_SPEC_SSB_NOEXEC	   7
#define PF_MCE_PROCESS_BIT	   7
#define PF_MEMALLOC_NOIO_BIT	   19
#define PF_LOCAL_THROTTLE_BIT	   20
#define PF_MCE_EARLY_BIT	   27
#define SYSCALL_WORK_USER_DISPATCH 5
#define XFEATURE_XTILE_DATA	   18

/* The thread flags for flushing the L1 data cache, and for the traps of CPUID and RDTSC. */
#define TIF_CPU_CONTROLS      (1 << 10 | 1 << 15 | 1 << 16)
#define TIF_CPU_CONTROLS_6_18 (1 << 18 | 1 << 20 | 1 << 21)

#define ASSOC_ARRAY_SLOTS     16
#define ASSOC_ARRAY_IS_NODE   1
#define ASSOC_ARRAY_TYPE_BITS 3ULL

#define MMF_DUMP_FILTER_SHIFT 2
#define MMF_DUMP_FILTER_BITS  0x1ff
#define MMF_DISABLE_THP	      24
#define MMF_HAS_MDWE	      28 /* the next bit is PR_MDWE_NO_INHERIT */
#define MMF_VM_MERGE_ANY      30

#define VM_PROTECTION	   7	      /* the same bits as PROT_READ, PROT_WRITE and PROT_EXEC */
#define VM_SPECIAL	   0x10044400 /* the vDSO, devices and hugetlbfs */
#define VM_MAYSHARE_BIT	   7
#define VM_GROWSDOWN_BIT   8
#define VM_MAYBE_GUARD_BIT 11
#define VM_LOCKED_BIT	   13
#define VM_SEQ_READ_BIT	   15
#define VM_RAND_READ_BIT   16
#define VM_DONTCOPY_BIT	   17
#define VM_LOCKONFAULT_BIT 19
#define VM_HUGETLB_BIT	   22
#define VM_WIPEONFORK_BIT  25
#define VM_DONTDUMP_BIT	   26
#define VM_HUGEPAGE_BIT	   29
#define VM_NOHUGEPAGE_BIT  30
#define VM_MERGEABLE_BIT   31
#define VM_PKEY_SHIFT	   32
#define VM_PKEY_MASK	   15
#define VM_DROPPABLE_BIT   40
#define VM_SEALED_BIT	   42
#define VM_SEALED_BIT_6_10 63

#define MPOL_MODE_LOCAL	      4
#define MPOL_USER_FLAGS	      0xe000 /* MPOL_F_STATIC_NODES, _RELATIVE_NODES and _NUMA_BALANCING */
#define MPOL_KEEPS_USER_NODES 0xc000

#define XA_INTERNAL		2
#define XA_DEPTH_MAX		6
#define IPC_INDEX_MASK		0x7fff
#define IPC_EXTENDED_INDEX_MASK 0xffffff

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

typedef struct {
	int counter;
} atomic_t;
typedef struct {
	unsigned int val;
} kuid_t, kgid_t;
typedef struct {
	__u64 val;
} kernel_cap_t;
typedef struct {
	unsigned long bits[1];
} nodemask_t;

struct list_head {
	struct list_head *next;
};
struct group_info {
	int ngroups;
	kgid_t gid[];
};
struct assoc_array_node {
	void *slots[1];
};
struct key {
	char *description;
	struct {
		void *root;
		unsigned long nr_leaves_on_tree;
	} keys;
};

struct cred {
	kuid_t uid, euid, suid, fsuid;
	kgid_t gid, egid, sgid, fsgid;
	unsigned int securebits;
	kernel_cap_t cap_inheritable, cap_permitted, cap_effective, cap_bset, cap_ambient;
	struct key *session_keyring, *process_keyring, *thread_keyring;
	void *security, *user_ns;
	struct group_info *group_info;
};

struct mempolicy {
	unsigned short mode, flags;
	nodemask_t nodes;
	union {
		nodemask_t user_nodemask;
	} w;
};

struct mm_struct {
	unsigned long flags, def_flags, saved_auxv[1];
	unsigned long start_code, end_code, start_data, end_data, start_brk, brk, start_stack;
	unsigned long arg_start, arg_end, env_start, env_end;
	struct file *exe_file;
	atomic_t membarrier_state;
	struct {
		void *ldt;
		__u16 pkey_allocation_map;
		__s16 execute_only_pkey;
	} context;
};

struct mm_struct___6_18 {
	struct {
		unsigned long __mm_flags[1];
	} flags;
};

struct file_lock_core {
	struct list_head flc_list;
	void *flc_owner;
	unsigned char flc_type;
};
struct file_lock_context {
	struct list_head flc_flock, flc_posix, flc_lease;
};
struct super_block {
	unsigned long s_magic;
};
struct inode {
	unsigned short i_mode;
	unsigned int i_nlink;
	unsigned long i_ino;
	struct {
		__u32 val;
	} i_uid, i_gid;
	struct super_block *i_sb;
	struct file_lock_context *i_flctx;
};
struct dentry {
	struct {
		const unsigned char *name;
	} d_name;
};
struct path {
	void *mnt;
	struct dentry *dentry;
};
struct fown_struct {
	struct pid *pid;
	int signum;
};
struct file {
	unsigned int f_mode, f_flags;
	long long f_pos;
	struct inode *f_inode;
	struct path f_path;
	struct fown_struct *f_owner;
	struct hlist_head *f_ep;
	void *private_data;
	struct {
		long counter;
	} f_count;
	struct {
		struct {
			long counter;
		} refcnt;
	} f_ref;
};

struct vm_area_struct {
	unsigned long vm_start, vm_end, vm_flags, vm_pgoff;
	struct mm_struct *vm_mm;
	struct file *vm_file;
	struct mempolicy *vm_policy;
	struct anon_vma {
		struct anon_vma *root;
	} *anon_vma;
	void *vm_ops, *vm_private_data;
};

struct xa_node {
	unsigned char shift;
	void *slots[1];
};
struct ipc_ids {
	struct {
		struct {
			void *xa_head;
		} idr_rt;
	} ipcs_idr;
};
struct ipc_namespace {
	struct ipc_ids ids[1];
};
struct sem_array {
	struct {
		int id;
	} sem_perm;
	int sem_nsems;
};
struct sem_undo {
	struct list_head list_proc;
	int semid;
	short semadj[];
};
struct sem_undo___6_1 {
	short *semadj;
};
struct sem_undo_list {
	struct {
		atomic_t refs;
	} refcnt;
	struct list_head list_proc;
};

struct nsproxy {
	void *mnt_ns, *net_ns, *uts_ns;
	struct ipc_namespace *ipc_ns;
};
struct fs_struct {
	int users, umask;
	struct path root, pwd;
};
struct fdtable {
	unsigned int max_fds;
	struct file **fd;
	unsigned long *close_on_exec;
};
struct files_struct {
	atomic_t count;
	struct fdtable *fdt;
};
struct rlimit {
	unsigned long rlim_cur;
};

struct sigpending {
	struct list_head list;
	struct {
		unsigned long sig[1];
	} signal;
};
struct hrtimer_clock_base {
	struct hrtimer *running;
	long long offset;
};
struct hrtimer {
	long long _softexpires;
	struct hrtimer_clock_base *base;
	unsigned char state;
	_Bool is_queued;
};
struct cpu_itimer {
	__u64 expires;
};

struct signal_struct {
	int nr_threads;
	unsigned int flags;
	short oom_score_adj;
	struct sigpending shared_pending;
	struct hrtimer real_timer;
	long long it_real_incr;
	struct cpu_itimer it[2];
	struct hlist_head posix_timers;
	struct pid *pids[4];
	void *tty;
	unsigned int is_child_subreaper : 1;
	struct rlimit rlim[1];
	struct {
		int counter;
	} next_posix_timer_id;
};
struct signal_struct___6_12 {
	unsigned int next_posix_timer_id;
};
struct signal_struct___6_1 {
	int posix_timer_id;
};

struct k_sigaction {
	struct {
		void *sa_handler;
	} sa;
};
struct sighand_struct {
	struct {
		atomic_t refs;
	} count;
	struct k_sigaction action[1];
};
struct sigqueue {
	struct list_head list;
	struct kernel_siginfo {
		int si_signo;
	} info;
};
struct k_itimer {
	struct list_head list;
	int it_clock;
	long long it_interval, it_overrun, it_overrun_last;
	struct sigqueue sigq;
	union {
		struct {
			struct hrtimer timer;
		} real;
	} it;
};
struct k_itimer___6_12 {
	struct sigqueue *sigq;
};
struct ptrace_relation {
	struct task_struct *tracer, *tracee;
	_Bool invalid;
	struct list_head node;
};
struct fpu {
	struct {
		__u64 __state_perm;
	} perm;
};

struct sock_fprog_kern {
	unsigned short len;
	__u64 *filter;
};
struct bpf_prog {
	struct sock_fprog_kern *orig_prog;
};
struct seccomp_filter {
	_Bool log;
	struct seccomp_filter *prev;
	struct bpf_prog *prog;
};

struct task_struct {
	struct {
		unsigned long flags, syscall_work;
	} thread_info;
	unsigned int flags, policy, rt_priority, personality, sas_ss_flags;
	unsigned int sched_reset_on_fork : 1;
	char comm[16];
	kuid_t loginuid;
	void *sched_class;
	struct list_head children;
	struct hlist_node {
		void *next, *pprev;
	} pid_links[1];
	struct sigpending pending;
	struct task_exec_state {
		enum task_dumpable { TASK_DUMPABLE_OFF } dumpable;
	} *exec_state;
	int static_prio, exit_signal, pdeath_signal;
	unsigned long atomic_flags, core_cookie, sas_ss_sp, sas_ss_size;
	struct {
		unsigned long bits[1];
	} cpus_mask;
	struct {
		int mode;
		struct seccomp_filter *filter;
	} seccomp;
	struct {
		struct sem_undo_list *undo_list;
	} sysvsem;
	struct {
		void *io_bitmap;
		unsigned long iopl_emul;
		struct fpu fpu;
	} thread;
	struct task_struct *group_leader, *real_parent;
	struct pid *thread_pid;
	struct mm_struct *mm;
	struct cred *real_cred;
	struct fs_struct *fs;
	struct nsproxy *nsproxy;
	struct signal_struct *signal;
	struct sighand_struct *sighand;
	struct mempolicy *mempolicy;
	struct files_struct *files;
	void *robust_list, *clear_child_tid, *rseq, *cgroups, *io_uring, *io_uring_restrict;
};

struct task_struct___6_19 {
	struct {
		void *usrptr;
	} rseq;
};

struct bpf_iter_meta {
	struct seq_file *seq;
};
struct bpf_iter__task {
	struct bpf_iter_meta *meta;
	struct task_struct *task;
};

struct bpf_iter__task_vma {
	struct bpf_iter_meta *meta;
	struct task_struct *task;
	struct vm_area_struct *vma;
};

struct bpf_iter__task_file {
	struct bpf_iter_meta *meta;
	struct task_struct *task;
	__u32 fd;
	struct file *file;
};

struct proc_inode {
	struct pid *pid;
	struct inode vfs_inode;
};
struct pipe_inode_info {
	unsigned int head, tail, max_usage, files;
};
struct eventpoll {
	__u32 busy_poll_usecs;
	__u16 busy_poll_budget;
	_Bool prefer_busy_poll;
};
struct eventfd_ctx {
	__u64 count;
	unsigned int flags;
};
struct in6_addr {
	union {
		__u32 u6_addr32[4];
	} in6_u;
};
struct scm_fp_list {
	short count;
	struct file *fp[1];
};
struct unix_skb_parms {
	struct scm_fp_list *fp;
};
struct sk_buff {
	struct sk_buff *next;
	char cb[48];
};
struct sk_buff_head {
	struct sk_buff *next;
};
struct unix_sock {
	struct {
		struct {
			int counter;
		} nr_fds;
	} scm_stat;
};
struct sock {
	struct sock_common {
		__u32 skc_daddr, skc_rcv_saddr;
		unsigned short skc_family;
		unsigned char skc_state;
		struct in6_addr skc_v6_daddr, skc_v6_rcv_saddr;
	} __sk_common;
	__u16 sk_protocol;
	struct pid *sk_peer_pid;
	struct sk_buff_head sk_receive_queue;
};
struct socket {
	struct sock *sk;
};

#pragma clang attribute pop

#endif
