// SPDX-License-Identifier: GPL-2.0
/*
 * Task state that cannot be restored. It blocks migration if the program would lose a protection or could
 * corrupt data without it, and is reported otherwise.
 */
#include <linux/capability.h>
#include <linux/keyctl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/criu/criu.h"
#include "ckpt/task/state.h"
#include "ckpt/task/tasks.h"
#include "userland/lib/kernel/procfs.h"

#define KEYS_MAX 16 /* a session keyring with more keys is in use anyway */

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
				"make the program add them again if it needs them"},
	[TRAIT_EXIT_SIGNAL] =
		{KIND_PROCESS_ATTRIBUTE,
		 "a child that was created with another exit signal sends SIGCHLD after migration",
		 "make its parent wait with __WALL"},
	[TRAIT_SCHED_HINTS] = {KIND_PROCESS_ATTRIBUTE,
			       "time slices and utilization clamps (sched_setattr) are not migrated",
			       "set them again with chrt or uclampset"},
	[TRAIT_CPU_TIME] = {KIND_CPU_TIME, "the CPU time that counts towards RLIMIT_CPU restarts from zero",
			    "remove the limit with `prlimit --pid PID --cpu=unlimited`"},
};

/* ---- keys ---- */

/* Login sessions link the user's keyring, and systemd adds the service's invocation ID. */
static bool is_standard_key(__s32 serial)
{
	char text[256] = "";
	const char *name;

	syscall(SYS_keyctl, KEYCTL_DESCRIBE, serial, text, sizeof(text) - 1);
	name = strrchr(text, ';');
	return name && (strncmp(name, ";_uid.", 6) == 0 || strcmp(name, ";invocation_id") == 0);
}

/* The supervisor can read the session keyring only if the application has inherited it. */
static bool holds_own_keys(__s32 keyring)
{
	__s32 keys[KEYS_MAX];
	long len = syscall(SYS_keyctl, KEYCTL_READ, keyring, keys, sizeof(keys));

	if (len < 0 || len > (long)sizeof(keys))
		return true;
	for (size_t i = 0; i < (size_t)len / sizeof(*keys); i++)
		if (!is_standard_key(keys[i]))
			return true;
	return false;
}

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
		migration_check_add_refusal(
			c, KIND_RESOURCE_LIMIT, pid, -1, "",
			"this process has reached its limit of locked memory, and CRIU needs to map its "
			"code into it",
			"raise the limit with `prlimit --pid PID --memlock=BYTES`");
}

/* ---- all tasks ---- */

static bool has_cpu_limit(pid_t pid)
{
	struct rlimit limit;

	return procfs_limit(pid, RLIMIT_CPU, &limit) && limit.rlim_cur != RLIM_INFINITY;
}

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
		migration_check_add_refusal(c, KIND_MAPPING, t->outer_pid, -1, "",
					    "sealed memory that is not readable cannot be migrated",
					    "make the program call mseal() only for readable memory");
	}
}

void task_snapshot_check_restorable(struct migration_check *c, const struct task_snapshot *all)
{
	const __u32 landlock = task_probe_landlock_domain_bit();
	__s32 last_keyring = 0;
	__u32 seen = 0;

	for (size_t i = 0; i < all->threads; i++) {
		const struct task_thread *t = &all->thread[i];
		__u32 has = t->traits | (t->security_words & landlock ? 1U << TRAIT_LANDLOCK : 0);

		if (c->notes && t->session_keyring && t->session_keyring != last_keyring) {
			last_keyring = t->session_keyring;
			has |= (__u32)holds_own_keys(last_keyring) << TRAIT_SESSION_KEYS;
		}
		if (has & 1U << TRAIT_CPU_TIME &&
		    !(c->notes && t->tid == t->pid && has_cpu_limit(t->outer_pid)))
			has &= ~(1U << TRAIT_CPU_TIME);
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
