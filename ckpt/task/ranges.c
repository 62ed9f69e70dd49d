// SPDX-License-Identifier: GPL-2.0
/* Restores the properties of mappings: advice, memory policy, protection key, lock and seal. */
#include <sys/mman.h>
#include <sys/syscall.h>

#include "ckpt/task/restore.h"

#define SYSCALL_MSEAL 462 /* on all architectures; older headers lack it */
#define NODE_BITS     64

static void keep_error(int *err, long result)
{
	if (result < 0)
		*err = (int)result;
}

int task_range_restore(struct remote *r, const struct task_range *was, __u32 lacks)
{
	static const struct {
		__u32 flag;
		unsigned long advice;
	} advice[] = {{RANGE_WIPE_ON_FORK, MADV_WIPEONFORK}, {RANGE_DONT_FORK, MADV_DONTFORK},
		      {RANGE_DONT_DUMP, MADV_DONTDUMP},	     {RANGE_MERGEABLE, MADV_MERGEABLE},
		      {RANGE_HUGE, MADV_HUGEPAGE},	     {RANGE_NOT_HUGE, MADV_NOHUGEPAGE},
		      {RANGE_SEQUENTIAL, MADV_SEQUENTIAL},   {RANGE_RANDOM, MADV_RANDOM}};
	const unsigned long start = was->start, len = was->end - was->start;
	int err = 0;

	for (size_t i = 0; i < sizeof(advice) / sizeof(advice[0]); i++)
		if (lacks & advice[i].flag)
			keep_error(&err, remote_call(r, SYS_madvise, start, len, advice[i].advice));
	/* The policy applies to new pages. Moving the restored ones would lengthen the downtime. */
	if (lacks & RANGE_LACKS_POLICY)
		keep_error(&err, remote_call(r, SYS_mbind, start, len, was->policy,
					     remote_data(r, &was->policy_nodes, sizeof(was->policy_nodes)),
					     NODE_BITS + 1));
	if (lacks & (RANGE_LOCKED | RANGE_LOCKED_ON_FAULT))
		keep_error(&err, remote_call(r, SYS_mlock2, start, len,
					     was->flags & RANGE_LOCKED_ON_FAULT ? MLOCK_ONFAULT : 0));
	if (lacks & RANGE_LACKS_PKEY)
		keep_error(&err, remote_call(r, SYS_pkey_mprotect, start, len, was->protection, was->pkey));
	/* The seal comes last, because it forbids some of the other calls. */
	if (lacks & RANGE_SEALED)
		keep_error(&err, remote_call(r, SYSCALL_MSEAL, start, len));
	return err;
}
