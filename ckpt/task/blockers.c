// SPDX-License-Identifier: GPL-2.0
/*
 * Task state that cannot be restored. It blocks migration if the program would lose a protection or could
 * corrupt data without it, and is reported otherwise.
 */
#include <linux/capability.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/criu/criu.h"
#include "ckpt/task/state.h"
#include "ckpt/task/tasks.h"
#include "userland/lib/kernel/procfs.h"

#define RESTART_THERE "restart the application on the target node instead"

static const struct {
	enum error_kind kind;
	const char *reason, *remedy;
} traits[TASK_TRAITS] = {
	[TRAIT_LANDLOCK] = {KIND_LANDLOCK, "a Landlock sandbox cannot be migrated",
			    "restart the application without --calls all; it then runs without Landlock"},
	[TRAIT_OWN_FILES] = {KIND_THREAD_STATE,
			     "a thread with its own file descriptor table cannot be migrated",
			     "wait until the thread has exited, or " RESTART_THERE},
	[TRAIT_OWN_ROOT] = {KIND_THREAD_STATE, "a thread with its own root directory cannot be migrated",
			    "wait until the thread has exited, or " RESTART_THERE},
	[TRAIT_OWN_NAMESPACES] = {KIND_NAMESPACE, "a thread in its own namespace cannot be migrated",
				  "wait until the thread has exited, or " RESTART_THERE},
	[TRAIT_SHARED_UNDO] =
		{KIND_SHARED_STATE,
		 "SEM_UNDO adjustments that do not belong to exactly one process (CLONE_SYSVSEM) "
		 "cannot be migrated",
		 "make the program use ordinary threads or processes"},
	[TRAIT_DEADLINE] = {KIND_SCHEDULING,
			    "a thread with the policy SCHED_DEADLINE or SCHED_EXT cannot be migrated",
			    "change its policy with chrt first"},
	[TRAIT_CORE_COOKIE] = {KIND_SCHEDULING, "a core scheduling cookie (PR_SCHED_CORE) cannot be migrated",
			       RESTART_THERE},
	[TRAIT_DISPATCH] = {KIND_CALL_DISPATCH,
			    "system call interception (PR_SET_SYSCALL_USER_DISPATCH) cannot be migrated",
			    RESTART_THERE},
	[TRAIT_IO_PORTS] = {KIND_IO_PORTS, "access to the node's I/O ports (ioperm, iopl) cannot be migrated",
			    RESTART_THERE},
	[TRAIT_LDT] = {KIND_LDT, "a local descriptor table (modify_ldt) cannot be migrated", RESTART_THERE},
	/* The program created this keyring and knows its keys by serial numbers, which the kernel chooses. */
	[TRAIT_OWN_KEYRING] = {KIND_KEYRING, "a process or thread keyring (keyrings(7)) cannot be migrated",
			       "make the program keep its keys in memory or in files; for Kerberos, use a "
			       "FILE: credential cache"},
	[TRAIT_SESSION_KEYS] = {KIND_PROCESS_ATTRIBUTE, "the keys in the session keyring are not migrated",
				"make the program keep its keys in memory or in files; if it has only "
				"inherited them, start it with `keyctl session - ssi-run ...`"},
	[TRAIT_EXIT_SIGNAL] =
		{KIND_PROCESS_ATTRIBUTE,
		 "a child that was created with another exit signal sends SIGCHLD after migration",
		 "wait until the child has exited, or " RESTART_THERE},
	[TRAIT_CPU_CONTROLS] =
		{KIND_PROCESS_ATTRIBUTE,
		 "a thread's traps for RDTSC or CPUID, or its flushing of the L1 data cache, would end",
		 RESTART_THERE},
	[TRAIT_CPU_TIME] = {KIND_CPU_TIME, "the CPU time that counts towards RLIMIT_CPU restarts from zero",
			    "remove the limit with `prlimit --pid PID --cpu=unlimited`"},
	[TRAIT_TIMER_OVERRUN] = {KIND_PENDING_INPUT,
				 "a POSIX timer that has missed a period would lose its overrun count",
				 "try again after the program has accepted its next signal"},
};

/* ---- locked memory ---- */

static bool may_lock_any_amount(pid_t pid)
{
	struct __user_cap_data_struct has[_LINUX_CAPABILITY_U32S_3] = {0};

	syscall(SYS_capget, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3, pid}, has);
	return has[0].effective & 1U << CAP_IPC_LOCK;
}

/* After mlockall(MCL_FUTURE), the code and the stacks that CRIU maps into the process are locked too. */
static void check_lock_limit(struct migration_check *c, pid_t pid)
{
	int64_t needed_kib = procfs_status(pid, "VmLck", 0, 0) +
			     criu_parasite_size_kib(procfs_status(pid, "Threads", 0, 0));
	struct rlimit limit;

	if (procfs_limit(pid, RLIMIT_MEMLOCK, &limit) && (rlim_t)needed_kib > limit.rlim_cur / 1024 &&
	    !may_lock_any_amount(pid))
		migration_check_add(
			c, KIND_RESOURCE_LIMIT, pid, -1, "",
			"this process has reached its limit of locked memory, and CRIU needs to map its "
			"code into it",
			"raise the limit with `prlimit --pid PID --memlock=BYTES`");
}

/* ---- all tasks ---- */

/* CRIU makes every private mapping readable while it dumps the pages. */
static void check_seals(struct migration_check *c, const struct task_snapshot *all)
{
	pid_t refused = 0;

	for (size_t i = 0; i < all->ranges; i++) {
		const struct task_range *r = &all->range[i];
		const struct task_thread *t;

		if (!(r->flags & RANGE_SEALED) || r->protection & PROT_READ || r->type == RANGE_SHARED ||
		    r->pid == refused || !(t = task_snapshot_find_thread(all, r->pid)))
			continue;
		refused = r->pid;
		migration_check_add(c, KIND_MAPPING, t->outer_pid, -1, "",
				    "sealed memory that is not readable cannot be migrated",
				    "make the program call mseal() only for readable memory");
	}
}

void task_snapshot_check_restorable(struct migration_check *c, const struct task_snapshot *all)
{
	const __u32 landlock = task_probe_landlock_domain_bit();
	__u32 seen = 0;

	for (size_t i = 0; i < all->threads; i++) {
		const struct task_thread *t = &all->thread[i];
		__u32 has = t->traits | (t->security_words & landlock ? 1U << TRAIT_LANDLOCK : 0);

		for (int k = 0; k < TASK_TRAITS; k++)
			if ((has & ~seen) >> k & 1)
				migration_check_add(c, traits[k].kind, t->outer_pid, -1, "", traits[k].reason,
						    traits[k].remedy);
		seen |= has;
		if (t->tid == t->pid && t->value[ATTR_LOCK_FUTURE])
			check_lock_limit(c, t->outer_pid);
	}
	check_seals(c, all);
	task_snapshot_check_mmap_file_locks(c, all);
}
