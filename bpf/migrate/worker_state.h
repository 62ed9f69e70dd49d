/* SPDX-License-Identifier: GPL-2.0 */
/* The records of the iterators in worker_state.bpf.c. A kernel address identifies an object on its own node. */
#ifndef SSI_BPF_WORKER_STATE_H
#define SSI_BPF_WORKER_STATE_H

#include <linux/types.h>

/* The reason why CRIU migrates a child process. ckpt/workers/obstacles.h has the texts. */
enum worker_obstacle {
	WORKER_QUALIFIES,
	WORKER_EXITED,
	WORKER_THREADS,
	WORKER_CHILDREN,
	WORKER_STOPPED,
	WORKER_SESSION,
	WORKER_REFERENCED,
	WORKER_SHARES,
	WORKER_NAMESPACES,
	WORKER_FILTERS,
	WORKER_TIMERS,
	WORKER_SIGNALS,
	WORKER_ATTRIBUTE,
	WORKER_CREDENTIALS,
	WORKER_PARENT,
	WORKER_LIMITS,
	WORKER_REGISTERS,
	WORKER_PROGRAM,
	WORKER_MAPPING,
	WORKER_LARGE,
	WORKER_FILE,
	WORKER_LOCK,
	WORKER_SOCKET,
	WORKER_SHARED_FILE,
	WORKER_DESCRIPTOR,
	WORKER_EPOLL,
	WORKER_SIBLINGS,
	WORKER_TRACKED,
	WORKER_UNREADABLE,
	WORKER_SLOW_CONNECTION,
	WORKER_MANY_FILES,
	WORKER_GUARDS,
	WORKER_OBSTACLES
};

#define WORKER_LIMIT_COUNT  16
#define WORKER_SIGNAL_COUNT 64
#define WORKER_PENDING_MAX  16
#define WORKER_GROUPS_MAX   64
#define WORKER_AUXV_MAX	    64

/* The properties of a task that must be equal on both nodes. The structure has no padding. */
struct worker_identity {
	__s32 pid, parent, group, session; /* in the application's PID namespace */
	__u32 uid[4], gid[4];		   /* real, effective, saved and file system */
	__u32 groups, supplementary[WORKER_GROUPS_MAX];
	__u32 dumpable, policy, priority;
	__s32 nice;
	__u32 stack_flags;
	__u64 stack, stack_size, tid_address;
	char name[16];
	__u64 layout[11]; /* as in struct prctl_mm_map */
	__u64 auxv[WORKER_AUXV_MAX];
	__u64 action[WORKER_SIGNAL_COUNT][4]; /* as for rt_sigaction() */
};

struct worker_signal {
	__u64 is_shared; /* it is pending for the process, and not for its thread */
	__u64 info[6];
};

struct worker_task {
	struct worker_identity is;
	struct worker_limit {
		__u64 soft, hard;
	} limit[WORKER_LIMIT_COUNT];
	__s64 alarm_ns, alarm_interval_ns;
	__s32 oom_score_adj;
	__u32 signals;
	struct worker_signal signal[WORKER_PENDING_MAX];
};

struct worker_name {
	__u64 mount, dentry;
};

struct worker_process {
	struct worker_task task;
	struct worker_name program, directory;
	__u64 program_inode, credentials;
	__u32 obstacle; /* the first one that the comparison with the parent has found */
	__u32 is_unsettled; /* its timer was expiring, so the record may have the timer and its signal, or neither */
};

struct worker_vma {
	__u64 start, end, flags;
	__u64 offset;	    /* in the file; a special mapping has the first bytes of its name here */
	__u64 object, file; /* the inode and the open file, or 0 */
	__u64 lineage; /* equal for the anonymous pages of a mapping and of its forked copies; 0 without pages */
	struct worker_name name;
	__u16 is_special, has_pages, has_policy, has_lock;
};

enum worker_file_kind {
	WORKER_FILE_OTHER,
	WORKER_FILE_NAMED,	/* a regular file, a directory or a character device */
	WORKER_FILE_SOCKET,	/* except TCP */
	WORKER_FILE_TCP,	/* except the next kind */
	WORKER_FILE_CONNECTION, /* it is established, and its addresses differ */
	WORKER_FILE_IDLE_PIPE, /* it is empty, has the default size, owner and mode, and has two open files */
	WORKER_FILE_EPOLL,
	WORKER_FILE_SIGNALFD,
	WORKER_FILE_EVENTFD,
};

#define WORKER_RUNNING_FDS_MAX 384 /* their records fill the buffer of an iterator */

#define WORKER_ANY_PID (-1)

/* A supervisor that outlives an upgrade passes its own iterators to the library in CRIU, so the layout must stay. */
struct worker_fd {
	__u64 file, inode_number;
	/*
	 * The position in a named file, the mask of a signalfd, or the counter of an eventfd. A WORKER_FILE_SOCKET has
	 * the owner or subject of the files in its unread messages, 0, or WORKER_ANY_PID.
	 */
	__u64 value;
	struct worker_name name;
	__u32 fd, flags, references;
	__u32 watchers; /* the epoll entries for this file */
	__s32 owner;	/* the PID or group of F_SETOWN, or 0 */
	__s32 subject;	/* the peer of a UNIX socket, the process of a file in /proc, or 0 */
	__u8 kind, cloexec, is_semaphore;
	__u8 has_file_lock, has_process_lock;
	__u8 has_owner; /* or a signal of F_SETSIG */
	__u16 pad;
};

#endif
