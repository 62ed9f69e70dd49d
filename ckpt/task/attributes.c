// SPDX-License-Identifier: GPL-2.0
/* The table of attributes, and the system calls that set them. See attributes.h. */
#include "ckpt/task/attributes.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>

#include "ckpt/task/registers.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"

/* Older headers lack these constants. */
#define PRCTL_SET_MDWE	       65
#define PRCTL_SET_MEMORY_MERGE 67
#define PRCTL_CHOOSE_TIMER_IDS 77     /* PR_TIMER_CREATE_RESTORE_IDS */
#define ARCH_REQUEST_FEATURE   0x1023 /* ARCH_REQ_XCOMP_PERM */
#define FEATURE_AMX	       18

#define NODE_BITS	64
#define TIMER_STEPS_MAX 256 /* each adds two remote calls to the freeze */

/* Defines a setter that makes one system call. */
#define SETTER(name, ...)                                                                              \
	static long name(struct tracee_syscall_context *r, const struct task_thread *was, __u64 value) \
	{                                                                                              \
		(void)was;                                                                             \
		(void)value;                                                                           \
		return remote_call(r, __VA_ARGS__);                                                    \
	}

/* The bits of `value` are: disabled, forced, and disabled until exec. */
static unsigned long speculation_mode(__u64 value)
{
	if (value & 2)
		return PR_SPEC_FORCE_DISABLE;
	if (value & 4)
		return PR_SPEC_DISABLE_NOEXEC;
	return value ? PR_SPEC_DISABLE : PR_SPEC_ENABLE;
}

/* The bits of `value` are: a policy is set, and it is "early". */
static unsigned long mce_mode(__u64 value)
{
	if (!(value & 1))
		return PR_MCE_KILL_DEFAULT;
	return value & 2 ? PR_MCE_KILL_EARLY : PR_MCE_KILL_LATE;
}

SETTER(set_death_signal, SYS_prctl, PR_SET_PDEATHSIG, value)
SETTER(set_subreaper, SYS_prctl, PR_SET_CHILD_SUBREAPER, value)
SETTER(set_own_fs, SYS_unshare, CLONE_FS)
SETTER(set_umask, SYS_umask, value)
SETTER(set_personality, SYS_personality, value)
SETTER(set_store_bypass, SYS_prctl, PR_SET_SPECULATION_CTRL, PR_SPEC_STORE_BYPASS, speculation_mode(value))
SETTER(set_indirect_branch, SYS_prctl, PR_SET_SPECULATION_CTRL, PR_SPEC_INDIRECT_BRANCH,
       speculation_mode(value))
SETTER(set_mce_kill, SYS_prctl, PR_MCE_KILL, PR_MCE_KILL_SET, mce_mode(value))
SETTER(set_io_flusher, SYS_prctl, PR_SET_IO_FLUSHER, value)
SETTER(set_merge_all, SYS_prctl, PRCTL_SET_MEMORY_MERGE, value)
SETTER(set_mdwe, SYS_prctl, PRCTL_SET_MDWE, value)
SETTER(set_lock_future, SYS_mlockall, MCL_FUTURE | (value & 2 ? MCL_ONFAULT : 0))
SETTER(set_policy, SYS_set_mempolicy, was->value[ATTR_POLICY],
       tracee_copy_syscall_argument(r, &was->value[ATTR_POLICY_NODES], sizeof(value)), NODE_BITS + 1)
#ifdef SYS_arch_prctl
SETTER(set_amx, SYS_arch_prctl, ARCH_REQUEST_FEATURE, FEATURE_AMX)
#else
#define set_amx nullptr
#endif

static long set_dump_filter(struct tracee_syscall_context *r, const struct task_thread *was, __u64 value)
{
	return value_write(value, "/proc/%d/coredump_filter", r->tid);
}

/* The kernel always allocates the lowest free key, so the unused keys in between are freed afterwards. */
static long set_pkeys(struct tracee_syscall_context *r, const struct task_thread *was, __u64 value)
{
	long key = tracee_save_extended_registers(r);
	__u64 unused = 0;

	while (key >= 0 && key < 63 && value >> (key + 1) && (key = remote_call(r, SYS_pkey_alloc, 0)) >= 0)
		unused |= ~value & 1ULL << key;
	for (unsigned long i = 0; unused; i++, unused >>= 1)
		if (unused & 1)
			remote_call(r, SYS_pkey_free, i);
	return key;
}

/* Creates a timer and deletes it. Returns its ID, which is `wanted` only with PRCTL_CHOOSE_TIMER_IDS. */
static long use_timer_id(struct tracee_syscall_context *r, long wanted)
{
	const unsigned long at = tracee_copy_syscall_argument(r, &wanted, sizeof(wanted));
	long id, err = remote_call(r, SYS_timer_create, CLOCK_MONOTONIC, 0, at);

	if (err || trace(PTRACE_PEEKDATA, r->tid, at, &id) < 0)
		return err ?: -errno;
	return remote_call(r, SYS_timer_delete, (unsigned long)id) ?: id;
}

/* Before Linux 6.15, only using the IDs advances the counter. */
static long set_next_timer(struct tracee_syscall_context *r, const struct task_thread *was, __u64 value)
{
	const long last = (long)value - 1;
	long id = 0;

	if (value && remote_call(r, SYS_prctl, PRCTL_CHOOSE_TIMER_IDS, 1) == 0) {
		id = use_timer_id(r, last);
		return remote_call(r, SYS_prctl, PRCTL_CHOOSE_TIMER_IDS, 0) ?: id;
	}
	while (value && value <= TIMER_STEPS_MAX && (id = use_timer_id(r, 0)) >= 0 && id < last)
		;
	return id;
}

const struct task_attribute_descriptor task_attributes[TASK_ATTRIBUTES] = {
	[ATTR_UID] = {"uid", "real user ID", RULE_SAME, nullptr},
	[ATTR_EUID] = {"euid", "effective user ID", RULE_SAME, nullptr},
	[ATTR_SUID] = {"suid", "saved user ID", RULE_SAME, nullptr},
	[ATTR_FSUID] = {"fsuid", "file system user ID", RULE_SAME, nullptr},
	[ATTR_GID] = {"gid", "real group ID", RULE_SAME, nullptr},
	[ATTR_EGID] = {"egid", "effective group ID", RULE_SAME, nullptr},
	[ATTR_SGID] = {"sgid", "saved group ID", RULE_SAME, nullptr},
	[ATTR_FSGID] = {"fsgid", "file system group ID", RULE_SAME, nullptr},
	[ATTR_GROUPS] = {"groups", "supplementary groups", RULE_SAME, nullptr},
	[ATTR_CAP_INHERITABLE] = {"capinh", "inheritable capabilities", RULE_SAME, nullptr},
	[ATTR_CAP_PERMITTED] = {"capprm", "permitted capabilities", RULE_SAME, nullptr},
	[ATTR_CAP_EFFECTIVE] = {"capeff", "effective capabilities", RULE_SAME, nullptr},
	[ATTR_CAP_BOUNDING] = {"capbnd", "capability bounding set", RULE_NO_NEW_BITS, nullptr},
	[ATTR_CAP_AMBIENT] = {"capamb", "ambient capabilities", RULE_SAME, nullptr},
	[ATTR_SECUREBITS] = {"securebits", "securebits", RULE_SAME, nullptr},
	[ATTR_NO_NEW_PRIVS] = {"nnp", "no_new_privs flag", RULE_KEEPS_BITS, nullptr},
	[ATTR_SECCOMP] = {"seccomp", "seccomp mode", RULE_NOT_ZERO, nullptr},
	[ATTR_NICE] = {"nice", "nice value", RULE_SAME, nullptr},
	[ATTR_LIMITS] = {"limits", "resource limits", RULE_SAME, nullptr},
	[ATTR_HANDLERS] = {"handlers", "signal handlers", RULE_SAME, nullptr},
	[ATTR_SIGNAL_STACK] = {"sigstack", "alternate signal stack", RULE_SAME, nullptr},
	[ATTR_ROBUST_LIST] = {"robust", "robust futex list", RULE_SAME, nullptr},
	[ATTR_TID_ADDRESS] = {"tidaddr", "thread ID address", RULE_SAME, nullptr},
	[ATTR_RSEQ] = {"rseq", "rseq registration", RULE_SAME, nullptr},
	[ATTR_MEMBARRIER] = {"membarrier", "membarrier registration", RULE_KEEPS_BITS, nullptr},
	[ATTR_THP_DISABLED] = {"nothp", "PR_SET_THP_DISABLE setting", RULE_KEEPS_BITS, nullptr},
	[ATTR_DEATH_SIGNAL] = {"pdeath", "parent-death signal", RULE_SAME, set_death_signal},
	[ATTR_SUBREAPER] = {"subreaper", "subreaper flag", RULE_SAME, set_subreaper},
	[ATTR_OWN_FS] = {"ownfs", "private working directory", RULE_SAME, set_own_fs},
	[ATTR_UMASK] = {"umask", "umask", RULE_SAME, set_umask},
	[ATTR_PERSONALITY] = {"personality", "personality", RULE_SAME, set_personality},
	[ATTR_POLICY] = {"policy", "memory policy", RULE_ANY, set_policy},
	[ATTR_POLICY_NODES] = {"nodes", "NUMA nodes", RULE_ANY, set_policy},
	[ATTR_STORE_BYPASS] = {"ssb", "speculative store bypass control", RULE_ANY, set_store_bypass},
	[ATTR_INDIRECT_BRANCH] = {"ib", "indirect branch speculation control", RULE_ANY, set_indirect_branch},
	[ATTR_MCE_KILL] = {"mce", "machine check policy", RULE_SAME, set_mce_kill},
	[ATTR_IO_FLUSHER] = {"flusher", "PR_SET_IO_FLUSHER setting", RULE_ANY, set_io_flusher},
	[ATTR_DUMP_FILTER] = {"corefilter", "coredump_filter", RULE_ANY, set_dump_filter},
	[ATTR_MERGE_ALL] = {"ksm", "PR_SET_MEMORY_MERGE setting", RULE_ANY, set_merge_all},
	[ATTR_AMX] = {"amx", "permission to use AMX", RULE_KEEPS_BITS, set_amx},
	[ATTR_PKEYS] = {"pkeys", "protection keys", RULE_SAME, set_pkeys},
	[ATTR_LOCK_FUTURE] = {"mlockall", "mlockall() setting", RULE_SAME, set_lock_future},
	[ATTR_MDWE] = {"mdwe", "PR_SET_MDWE protection", RULE_KEEPS_BITS, set_mdwe},
	[ATTR_NEXT_TIMER] = {"nexttimer", "ID of the next POSIX timer", RULE_ANY, set_next_timer},
};

bool task_attribute_violates_restore_rule(enum task_attribute attribute, __u64 was, __u64 is)
{
	if (was == TASK_UNKNOWN || is == TASK_UNKNOWN)
		return false;
	switch (task_attributes[attribute].rule) {
	case RULE_SAME:
		return was != is;
	case RULE_KEEPS_BITS:
		return was & ~is;
	case RULE_NO_NEW_BITS:
		return is & ~was;
	case RULE_NOT_ZERO:
		return was && !is;
	default:
		return false;
	}
}
