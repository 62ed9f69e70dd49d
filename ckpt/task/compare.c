// SPDX-License-Identifier: GPL-2.0
/* Compares the task state of the source with that of the target. This file makes no system calls. */
#include <errno.h>
#include <sys/mman.h>

#include "ckpt/task/attributes.h"
#include "ckpt/task/restore.h"

#define VDSO_DATA_MAX (32 << 10)

/* The target may have split the range into several mappings. */
__u32 task_vma_missing_flags(const struct task_range *was, const struct task_snapshot *is)
{
	const __u32 all = was->flags | (was->pkey ? RANGE_LACKS_PKEY : 0) |
			  (was->policy ? RANGE_LACKS_POLICY : 0);
	const struct task_range *part;
	__u32 lacks = 0;

	for (__u64 at = was->start; at < was->end; at = part->end) {
		part = task_snapshot_find_memory_range(is, was->pid, at);
		if (!part)
			return all;
		lacks |= ~part->flags & ~(RANGE_LACKS_PKEY | RANGE_LACKS_POLICY);
		if (part->pkey != was->pkey)
			lacks |= RANGE_LACKS_PKEY;
		if (part->policy != was->policy || part->policy_nodes != was->policy_nodes)
			lacks |= RANGE_LACKS_POLICY;
	}
	return lacks & all;
}

/*
 * On a kernel with a different vDSO, CRIU leaves an ordinary mapping in place of the vDSO's data. Back on the
 * first kernel, it becomes a special mapping again, which has no range.
 */
static bool may_be_vdso_data(const struct task_range *was, const struct task_snapshot *is)
{
	return was->protection == PROT_READ && was->flags & RANGE_DONT_DUMP &&
	       was->end - was->start <= VDSO_DATA_MAX &&
	       !task_snapshot_find_memory_range(is, was->pid, was->start);
}

/* The other properties of a range affect only performance, and the target's kernel may lack them. */
static int compare_range(const struct task_range *was, const struct task_snapshot *is,
			 char error[CKPT_ERROR_MAX])
{
	static const struct {
		__u32 flag;
		const char *name;
	} required[] = {{RANGE_LOCKED, "lock (mlock)"},
			{RANGE_SEALED, "seal (mseal)"},
			{RANGE_WIPE_ON_FORK, "MADV_WIPEONFORK"},
			{RANGE_DONT_FORK, "MADV_DONTFORK"},
			{RANGE_DONT_DUMP, "MADV_DONTDUMP"},
			{RANGE_LACKS_PKEY, "protection key"},
			{RANGE_FLOCK, "file lock"}};
	__u32 lacks = task_vma_missing_flags(was, is) & ~(may_be_vdso_data(was, is) ? RANGE_DONT_DUMP : 0);

	for (size_t i = 0; i < sizeof(required) / sizeof(required[0]); i++) {
		if (!(lacks & required[i].flag))
			continue;
		snprintf(error, CKPT_ERROR_MAX, "the memory of process %d at %#llx would lose its %s",
			 was->pid, was->start, required[i].name);
		return -EXDEV;
	}
	return 0;
}

static int compare_thread(const struct task_thread *was, const struct task_thread *is,
			  char error[CKPT_ERROR_MAX])
{
	if (!is) {
		snprintf(error, CKPT_ERROR_MAX, "thread %d of process %d would be missing", was->tid,
			 was->pid);
		return -EXDEV;
	}
	for (int i = 0; i < TASK_ATTRIBUTES; i++) {
		if (!task_attribute_violates_restore_rule(i, was->value[i], is->value[i]))
			continue;
		snprintf(error, CKPT_ERROR_MAX,
			 "the %s of thread %d in process %d would change from %#llx to %#llx",
			 task_attributes[i].name, was->tid, was->pid, was->value[i], is->value[i]);
		return -EXDEV;
	}
	return 0;
}

int tasks_verify_restored_state(const struct task_snapshot *was, const struct task_snapshot *is,
				char error[CKPT_ERROR_MAX])
{
	int err = 0;

	for (size_t i = 0; !err && i < was->threads; i++)
		err = compare_thread(&was->thread[i], task_snapshot_find_thread(is, was->thread[i].tid),
				     error);
	for (size_t i = 0; !err && i < was->ranges; i++)
		err = compare_range(&was->range[i], is, error);
	if (err || was->undos == is->undos)
		return err;
	snprintf(error, CKPT_ERROR_MAX, "the application had %zu SEM_UNDO adjustments but would have %zu",
		 was->undos, is->undos);
	return -EXDEV;
}
