// SPDX-License-Identifier: GPL-2.0
/* Compares the task state of the source with that of the target. This file makes no system calls. */
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "ckpt/task/attributes.h"
#include "ckpt/task/restore.h"
#include "userland/lib/util/array.h"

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
 * first kernel, it becomes a special mapping again.
 */
static bool may_be_vdso_data(const struct task_range *was, const struct task_snapshot *is)
{
	const struct task_range *now = task_snapshot_find_memory_range(is, was->pid, was->start);

	return was->protection == PROT_READ && was->flags & RANGE_DONT_DUMP &&
	       was->end - was->start <= VDSO_DATA_MAX && (!now || now->type == RANGE_SPECIAL);
}

/* `change` completes "would". */
static int report_memory(char error[CKPT_ERROR_MAX], pid_t pid, __u64 address, const char *change,
			 const char *name)
{
	snprintf(error, CKPT_ERROR_MAX, "the memory of process %d at %#llx would %s%s", pid, address, change,
		 name);
	return -EXDEV;
}

/* Returns NULL if these flags affect only performance. The target's kernel may lack those, or set them itself. */
static const char *name_required(__u32 flags)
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

	for (size_t i = 0; i < ARRAY_SIZE(required); i++)
		if (flags & required[i].flag)
			return required[i].name;
	return nullptr;
}

/* Memory that is no longer droppable is still valid, and CRIU restores a mapping of some files as anonymous memory. */
static bool has_type(const struct task_range *was, const struct task_range *is)
{
	return was->type == is->type || (is->type == RANGE_ANONYMOUS &&
					 (was->type == RANGE_DROPPABLE || was->type == RANGE_PRIVATE_FILE));
}

static __u64 file_origin(const struct task_range *r)
{
	return r->first_page - r->start / (__u64)getpagesize();
}

/* Compares `was` with a mapping of the target that overlaps it at `at`. */
static int compare_part(const struct task_range *was, const struct task_range *is, __u64 at,
			char error[CKPT_ERROR_MAX])
{
	static const char *const protections[] = {"---", "r--", "-w-", "rw-", "--x", "r-x", "-wx", "rwx"};
	/* An fd may hold the lock of a mapped file. */
	const char *gained = name_required((is->flags & ~was->flags & ~(__u32)RANGE_FLOCK) |
					   (is->pkey && !was->pkey ? RANGE_LACKS_PKEY : 0));
	char change[64];

	if (is->type == RANGE_SPECIAL)
		return 0;
	if (!has_type(was, is))
		return report_memory(error, was->pid, at, "become another kind of mapping", "");
	if (is->type == RANGE_PRIVATE_FILE && file_origin(is) != file_origin(was))
		return report_memory(error, was->pid, at, "show another part of its file", "");
	if (is->protection == was->protection)
		return gained ? report_memory(error, was->pid, at, "gain a property: ", gained) : 0;
	snprintf(change, sizeof(change), "change its protection from %s to ",
		 protections[was->protection & 7]);
	return report_memory(error, was->pid, at, change, protections[is->protection & 7]);
}

static int compare_parts(const struct task_range *was, const struct task_snapshot *is,
			 char error[CKPT_ERROR_MAX])
{
	const struct task_range *part;
	int err = 0;

	for (__u64 at = was->start; !err && at < was->end; at = part->end) {
		part = task_snapshot_find_memory_range(is, was->pid, at);
		/* A stack may have grown since CRIU read it, and then grows again. */
		if (!part && was->type == RANGE_STACK && at == was->start)
			part = task_snapshot_find_memory_range(is, was->pid, was->end - 1);
		if (!part)
			return report_memory(error, was->pid, at, "not be mapped", "");
		err = compare_part(was, part, at, error);
	}
	return err;
}

static int compare_range(const struct task_range *was, const struct task_snapshot *is,
			 char error[CKPT_ERROR_MAX])
{
	const bool is_vdso_data = may_be_vdso_data(was, is);
	const char *lost =
		name_required(task_vma_missing_flags(was, is) & ~(is_vdso_data ? RANGE_DONT_DUMP : 0));

	if (lost)
		return report_memory(error, was->pid, was->start, "lose its ", lost);
	/* A checkpoint of release 0.4 does not list the plain mappings. */
	if (is_vdso_data || was->type == RANGE_UNTYPED || !is->ranges)
		return 0;
	return compare_parts(was, is, error);
}

static int compare_guards(const struct task_snapshot *was, const struct task_snapshot *is,
			  char error[CKPT_ERROR_MAX])
{
	for (size_t i = 0; i < was->guards || i < is->guards; i++) {
		const struct task_range *a = i < was->guards ? &was->guard[i] : nullptr;
		const struct task_range *b = i < is->guards ? &is->guard[i] : nullptr;

		if (!a || !b || a->pid != b->pid || a->start != b->start || a->end != b->end)
			return report_memory(error, (a ?: b)->pid, (a ?: b)->start, "have other guard pages",
					     "");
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
	err = err ?: compare_guards(was, is, error);
	if (err || was->undos == is->undos)
		return err;
	snprintf(error, CKPT_ERROR_MAX, "the application had %zu SEM_UNDO adjustments but would have %zu",
		 was->undos, is->undos);
	return -EXDEV;
}
