/* SPDX-License-Identifier: GPL-2.0 */
/* The records that the iterators in task_state.bpf.c write. Each record begins with its kind. */
#ifndef SSI_BPF_TASK_STATE_H
#define SSI_BPF_TASK_STATE_H

#include <linux/types.h>

/* A supervisor that outlives an upgrade passes its own iterators to CRIU, so a record that changes its size needs a new kind. */
enum task_record { TASK_UNDO = 1, TASK_RANGE = 3, TASK_THREAD };

/* The value of an attribute that this kernel lacks, or of a process attribute in a secondary thread. */
#define TASK_UNKNOWN (~0ULL)

/* ckpt/task/attributes.c describes the attributes, and restores them in this order. */
enum task_attribute {
	ATTR_UID,
	ATTR_EUID,
	ATTR_SUID,
	ATTR_FSUID,
	ATTR_GID,
	ATTR_EGID,
	ATTR_SGID,
	ATTR_FSGID,
	ATTR_GROUPS,
	ATTR_CAP_INHERITABLE,
	ATTR_CAP_PERMITTED,
	ATTR_CAP_EFFECTIVE,
	ATTR_CAP_BOUNDING,
	ATTR_CAP_AMBIENT,
	ATTR_SECUREBITS,
	ATTR_NO_NEW_PRIVS,
	ATTR_SECCOMP,
	ATTR_NICE,
	ATTR_LIMITS,
	ATTR_HANDLERS,
	ATTR_SIGNAL_STACK,
	ATTR_ROBUST_LIST,
	ATTR_TID_ADDRESS,
	ATTR_RSEQ,
	ATTR_MEMBARRIER,
	ATTR_THP_DISABLED,
	ATTR_DEATH_SIGNAL,
	ATTR_SUBREAPER,
	ATTR_OWN_FS,
	ATTR_UMASK,
	ATTR_PERSONALITY,
	ATTR_POLICY,
	ATTR_POLICY_NODES,
	ATTR_STORE_BYPASS,
	ATTR_INDIRECT_BRANCH,
	ATTR_MCE_KILL,
	ATTR_IO_FLUSHER,
	ATTR_DUMP_FILTER,
	ATTR_MERGE_ALL,
	ATTR_AMX,
	ATTR_PKEYS,
	ATTR_LOCK_FUTURE,
	ATTR_MDWE,
	ATTR_NEXT_TIMER,
	TASK_ATTRIBUTES
};

/* State that cannot be restored. ckpt/task/blockers.c describes each trait. */
enum task_trait {
	TRAIT_LANDLOCK,
	TRAIT_OWN_FILES,
	TRAIT_OWN_ROOT,
	TRAIT_OWN_NAMESPACES,
	TRAIT_SHARED_UNDO,
	TRAIT_DEADLINE,
	TRAIT_CORE_COOKIE,
	TRAIT_DISPATCH,
	TRAIT_IO_PORTS,
	TRAIT_LDT,
	TRAIT_OWN_KEYRING,
	TRAIT_SESSION_KEYS,
	TRAIT_EXIT_SIGNAL,
	TRAIT_CPU_CONTROLS,
	TRAIT_CPU_TIME,
	TRAIT_TIMER_OVERRUN,
	TASK_TRAITS
};

#define TASK_CPU_WORDS 16 /* as many CPUs as a cpu_set_t holds */

#define OVERRUN_OLD 0xffff /* the highest age, which also stands for an unknown one */

struct task_thread {
	__u32 kind;
	__s32 tid, pid;		    /* in the application's PID namespace */
	__s32 outer_tid, outer_pid; /* in the reader's PID namespace */
	__u32 traits;		    /* bits of enum task_trait */
	__u16 security_words;	    /* which of the first words in the credentials' LSM data are not zero */
	__u16 overrun_ms;	    /* the age of the oldest overrun of a POSIX timer, or 0 */
	__s32 ptracer;		    /* the argument of PR_SET_PTRACER */
	__u64 value[TASK_ATTRIBUTES];
	__u64 cpus[TASK_CPU_WORDS];
};

/* The amount that the kernel adds to a System V semaphore when the process exits (SEM_UNDO). */
struct task_undo {
	__u32 kind;
	__s32 pid;
	__s32 set, number, amount;
	__u32 padding;
};

enum task_range_flag {
	RANGE_LOCKED = 1 << 0,
	RANGE_LOCKED_ON_FAULT = 1 << 1,
	RANGE_SEALED = 1 << 2,
	RANGE_WIPE_ON_FORK = 1 << 3,
	RANGE_DONT_FORK = 1 << 4,
	RANGE_DONT_DUMP = 1 << 5,
	RANGE_MERGEABLE = 1 << 6,
	RANGE_HUGE = 1 << 7,
	RANGE_NOT_HUGE = 1 << 8,
	RANGE_SEQUENTIAL = 1 << 9,
	RANGE_RANDOM = 1 << 10,
	RANGE_FILE_LOCK = 1 << 11,  /* the mapping's open file owns an flock() or OFD lock */
	RANGE_POSIX_LOCK = 1 << 12, /* the process holds a POSIX lock on the mapped file */
	RANGE_FLOCK = 1 << 13,	    /* the mapping is shared, and its only lock is an exclusive flock() */
};

enum task_range_type {
	RANGE_UNTYPED, /* a checkpoint of release 0.4 lists only the mappings with a flag, a protection key or a memory policy */
	RANGE_ANONYMOUS,
	RANGE_STACK, /* it grows down */
	RANGE_DROPPABLE,
	RANGE_PRIVATE_FILE,
	RANGE_SHARED,
	RANGE_SPECIAL, /* the kernel or a driver has chosen its properties, as for the vDSO */
};

/* A mapping. */
struct task_range {
	__u32 kind;
	__s32 pid;
	__u64 start, end;
	__u32 flags, protection, pkey, policy;
	__u64 policy_nodes;
	__u32 type;
	__u32 may_have_guards; /* kernels before Linux 6.19 do not record this */
	__u64 first_page;      /* the position of RANGE_PRIVATE_FILE in its file */
};

/* The output of a separate iterator, for every mapping. It has no kind. */
struct task_vm_flags {
	__u64 start, flags;
};

#endif
