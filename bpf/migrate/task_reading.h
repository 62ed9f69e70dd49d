/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The helpers of the iterators that read tasks. Members that depend on the kernel's version, configuration or
 * architecture are read with OPTIONAL().
 */
#ifndef SSI_BPF_TASK_READING_H
#define SSI_BPF_TASK_READING_H

#include <linux/types.h>

#include <linux/bpf.h>
#include <linux/magic.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "task_state.h"
#include "task_types.h"

#define HAS(p, member)		       bpf_core_field_exists((p)->member)
#define OPTIONAL(p, member, otherwise) (HAS(p, member) ? (__u64)BPF_CORE_READ(p, member) : (otherwise))
#define ADDRESS(p, member)	       __builtin_preserve_access_index(&(p)->member)
#define BIT(word, n)		       ((word) >> (n) & 1)

#define LIST_MAX (1 << 16)
#define AF_UNIX	 1

static __always_inline __u64 word_at(const void *address)
{
	__u64 word = 0;

	bpf_probe_read_kernel(&word, sizeof(word), address);
	return word;
}

static __always_inline unsigned int level_of(struct task_struct *task)
{
	return BPF_CORE_READ(task, thread_pid, level);
}

static __always_inline int number_at(struct task_struct *task, unsigned int level)
{
	return (int)word_at(upid_at(BPF_CORE_READ(task, thread_pid), level));
}

static __always_inline __u64 mm_flags(struct mm_struct *mm)
{
	struct mm_struct___6_18 *newer = (void *)mm;

	return HAS(newer, flags.__mm_flags) ? word_at(ADDRESS(newer, flags)) : BPF_CORE_READ(mm, flags);
}

/* Returns the queue of a UNIX socket whose unread messages hold files, or NULL. */
static __noinline __attribute__((unused)) struct sk_buff_head *queue_with_files(struct file *file)
{
	struct socket *socket = BPF_CORE_READ(file, private_data);
	struct sock *sk = BPF_CORE_READ(socket, sk);

	if (BPF_CORE_READ(file, f_inode, i_sb, s_magic) != SOCKFS_MAGIC ||
	    BPF_CORE_READ(sk, __sk_common.skc_family) != AF_UNIX ||
	    !BPF_CORE_READ((struct unix_sock *)sk, scm_stat.nr_fds.counter))
		return NULL;
	return ADDRESS(sk, sk_receive_queue);
}

/* ---- file locks ---- */

#define F_WRLCK_ 1

enum lock_found { LOCK_NONE, LOCK_SHARED, LOCK_EXCLUSIVE };

struct lock_walk {
	void *owner;
	struct list_head *head, *at;
	enum lock_found found;
};

static long find_next_lock(__u32 count, struct lock_walk *walk)
{
	struct file_lock_core *lock;

	(void)count;
	walk->at = (void *)word_at(walk->at);
	if (!walk->at || walk->at == walk->head)
		return 1;
	lock = (void *)walk->at - bpf_core_field_offset(struct file_lock_core, flc_list);
	if (BPF_CORE_READ(lock, flc_owner) != walk->owner)
		return 0;
	walk->found = BPF_CORE_READ(lock, flc_type) == F_WRLCK_ ? LOCK_EXCLUSIVE : LOCK_SHARED;
	return 1;
}

static __always_inline enum lock_found find_lock(struct list_head *list, void *owner)
{
	struct lock_walk walk = {.owner = owner, .head = list, .at = list};

	bpf_loop(LIST_MAX, find_next_lock, &walk, 0);
	return walk.found;
}

/* The owner of an flock() or OFD lock is the open file itself, and that of a POSIX lock the fd table. */
static __always_inline __u32 lock_flags(struct task_struct *task, struct file *file, __u64 vm)
{
	struct file_lock_context *locks = file ? BPF_CORE_READ(file, f_inode, i_flctx) : NULL;
	enum lock_found flock, ofd, posix;

	if (!locks || !bpf_core_type_exists(struct file_lock_core))
		return 0;
	flock = find_lock(ADDRESS(locks, flc_flock), file);
	ofd = find_lock(ADDRESS(locks, flc_posix), file);
	posix = find_lock(ADDRESS(locks, flc_posix), BPF_CORE_READ(task, files));
	if (flock == LOCK_EXCLUSIVE && !ofd && !posix && BIT(vm, VM_MAYSHARE_BIT))
		return RANGE_FILE_LOCK | RANGE_FLOCK;
	return (flock || ofd ? RANGE_FILE_LOCK : 0) | (posix ? RANGE_POSIX_LOCK : 0);
}

#endif
