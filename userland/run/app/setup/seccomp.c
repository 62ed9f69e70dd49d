// SPDX-License-Identifier: GPL-2.0
/*
 * Seccomp filter that disables optional kernel features which would block migration. Programs probe for
 * these features and fall back if they are missing. For example, libuv and MariaDB use io_uring, Go servers
 * listen with MPTCP, vsftpd creates namespaces for each client, and Samba takes file leases. The filter
 * migrates with the application.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include "userland/run/app/run.h"
#include "userland/lib/util/array.h"

#ifndef IPPROTO_MPTCP
#define IPPROTO_MPTCP 262
#endif
#if defined(__x86_64__)
#define ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define ARCH AUDIT_ARCH_AARCH64
#else
#define ARCH 0 /* unknown architecture: the filter allows all system calls */
#endif

/* Mount namespaces stay allowed, because no program expects a kernel without them. */
#define NAMESPACE_FLAGS                                                                                \
	(CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWCGROUP | CLONE_NEWTIME | CLONE_NEWPID | \
	 CLONE_NEWUSER)

#define LOAD(field)	   BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IF(value, yes, no) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, yes, no)
#define IF_ANY(bits, no)   BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, bits, 0, no)
#define ALLOW		   BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define FAIL(error)	   BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (error))

void calls_hide(void)
{
	/* Each block tests for one system call and jumps to the next block if it does not match. */
	struct sock_filter code[] = {
		LOAD(arch),
		IF(ARCH, 1, 0),
		ALLOW,

		LOAD(nr),
		IF(__NR_io_uring_setup, 0, 1),
		FAIL(ENOSYS),

		/* CRIU does not support Landlock, so a migration would silently remove the sandbox. */
		IF(__NR_landlock_create_ruleset, 0, 1),
		FAIL(ENOSYS),

		IF(__NR_socket, 0, 4),
		LOAD(args[2]),
		IF(IPPROTO_MPTCP, 0, 1),
		FAIL(EPROTONOSUPPORT),
		ALLOW,

		IF(__NR_fcntl, 0, 5),
		LOAD(args[1]),
		IF(F_SETLEASE, 1, 0),
		IF(F_NOTIFY, 0, 1),
		FAIL(EINVAL),
		ALLOW,

		/*
		 * Deny new namespaces, as most containers do. Seccomp cannot inspect the flags of clone3().
		 */
		IF(__NR_unshare, 1, 0),
		IF(__NR_clone, 0, 3),
		LOAD(args[0]),
		IF_ANY(NAMESPACE_FLAGS, 1),
		FAIL(EPERM),
		ALLOW,
	};
	struct sock_fprog filter = {.len = ARRAY_SIZE(code), .filter = code};

	/* Errors are ignored. Without seccomp, the use of these features blocks a later migration. */
	prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter);
}
