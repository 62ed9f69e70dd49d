/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel's constants and types that task_state.bpf.c uses. CO-RE relocates the members, so only their
 * names and types matter. A suffix such as ___6_18 marks the form that a type has in that version of Linux.
 * The constants are macros in the kernel and so are not in its BTF; tests/net/state/attributes.sh checks
 * them.
 */
#ifndef SSI_BPF_TASK_TYPES_H
#define SSI_BPF_TASK_TYPES_H

#define SIGCHLD	     17
#define SIGNAL_COUNT 64
#define RLIMIT_CPU   0
#define RLIMIT_STACK 3
#define SCHED_IDLE   5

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

#define MMF_DUMP_FILTER_SHIFT 2
#define MMF_DUMP_FILTER_BITS  0x1ff
#define MMF_DISABLE_THP	      24
#define MMF_HAS_MDWE	      28 /* the next bit is PR_MDWE_NO_INHERIT */
#define MMF_VM_MERGE_ANY      30

#define VM_PROTECTION	   7	      /* the same bits as PROT_READ, PROT_WRITE and PROT_EXEC */
#define VM_SPECIAL	   0x10044400 /* the vDSO, devices and hugetlbfs */
#define VM_MAYSHARE_BIT	   7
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
#define VM_SEALED_BIT	   42
#define VM_SEALED_BIT_6_10 63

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
struct upid {
	int nr;
};
struct pid {
	unsigned int level;
	struct upid numbers[1];
};
struct group_info {
	int ngroups;
};
struct key {
	int serial;
	struct {
		unsigned long nr_leaves_on_tree;
	} keys;
};

struct cred {
	kuid_t uid, euid, suid, fsuid;
	kgid_t gid, egid, sgid, fsgid;
	unsigned int securebits;
	kernel_cap_t cap_inheritable, cap_permitted, cap_effective, cap_bset, cap_ambient;
	struct key *session_keyring, *process_keyring, *thread_keyring;
	void *security;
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
	unsigned long flags, def_flags;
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
	struct list_head flc_flock, flc_posix;
};
struct inode {
	struct file_lock_context *i_flctx;
};
struct file {
	struct inode *f_inode;
};

struct vm_area_struct {
	unsigned long vm_start, vm_end, vm_flags;
	struct mm_struct *vm_mm;
	struct file *vm_file;
	struct mempolicy *vm_policy;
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
	int umask;
	struct {
		void *dentry;
	} root;
};
struct rlimit {
	unsigned long rlim_cur;
};

struct signal_struct {
	int nr_threads;
	unsigned int is_child_subreaper : 1;
	unsigned long long sum_sched_runtime;
	struct rlimit rlim[1];
};

struct k_sigaction {
	struct {
		void *sa_handler;
	} sa;
};
struct sighand_struct {
	struct k_sigaction action[1];
};
struct fpu {
	struct {
		__u64 __state_perm;
	} perm;
};
struct uclamp_se {
	unsigned int user_defined : 1;
};

struct task_struct {
	struct {
		unsigned long syscall_work;
	} thread_info;
	unsigned int flags, policy, personality;
	int static_prio, exit_signal, pdeath_signal;
	unsigned long atomic_flags, core_cookie, sas_ss_sp, sas_ss_size;
	struct {
		unsigned char custom_slice;
		__u64 sum_exec_runtime;
	} se;
	struct uclamp_se uclamp_req[2];
	struct {
		unsigned long bits[1];
	} cpus_mask;
	struct {
		int mode;
	} seccomp;
	struct {
		struct sem_undo_list *undo_list;
	} sysvsem;
	struct {
		void *io_bitmap;
		unsigned long iopl_emul;
		struct fpu fpu;
	} thread;
	struct task_struct *group_leader;
	struct pid *thread_pid;
	struct mm_struct *mm;
	struct cred *real_cred;
	struct fs_struct *fs;
	struct nsproxy *nsproxy;
	struct signal_struct *signal;
	struct sighand_struct *sighand;
	struct mempolicy *mempolicy;
	void *files, *robust_list, *clear_child_tid, *rseq;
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

#pragma clang attribute pop

#endif
