// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the blocked calls that a freeze would change. rest.h supports neither 32-bit programs nor arm64, and cannot
 * continue MSG_WAITALL with a control buffer. A lingering call continues only on the node that has its socket.
 */
#include <elf.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <linux/net.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>

#include "bpf/migrate/deadline.h"
#include "ckpt/events/calls/parking.h"
#include "ckpt/events/events.h"
#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/awaited_pipe.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"

#define SHORT_COUNT "a 32-bit or arm64 process waits in a transfer, which could return a short count"

struct call {
	pid_t tid;
	long number;
	unsigned long args[6];
};

static bool read_call(struct call *c)
{
	_procfs_ struct procfs file = procfs_open(c->tid, "syscall");
	unsigned long *a = c->args;

	return procfs_next_line(&file) && sscanf(file.line, "%ld %lx %lx %lx %lx %lx %lx", &c->number, a,
						 a + 1, a + 2, a + 3, a + 4, a + 5) == 7;
}

static bool has_receive_timeout(const struct call *c)
{
	_close_ int sock = tracee_duplicate_fd(c->tid, (int)c->args[0]);
	struct timeval t = {};

	getsockopt(sock, SOL_SOCKET, SO_RCVTIMEO, &t, &(socklen_t){sizeof(t)});
	return t.tv_sec || t.tv_usec;
}

/* ---- native programs ---- */

#ifdef __x86_64__

static bool receives_descriptors(const struct call *c)
{
	_close_ int sock = tracee_duplicate_fd(c->tid, (int)c->args[0]);
	int domain = 0, type = 0;
	struct msghdr m;

	getsockopt(sock, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof(domain)});
	getsockopt(sock, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof(type)});
	return domain == AF_UNIX && type == SOCK_STREAM && tracee_read(c->tid, c->args[1], &m, sizeof(m)) &&
	       m.msg_control;
}

#endif

static bool sleeps_on_unknown_clock(const struct call *c)
{
	const int clock = (int)c->args[0];

	return c->number == SYS_clock_nanosleep && !(c->args[1] & TIMER_ABSTIME) && clock != CLOCK_REALTIME &&
	       clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME && clock != CLOCK_PROCESS_CPUTIME_ID &&
	       clock != DEADLINE_OWN_CPU_CLOCK;
}

/* Only the kernel knows whether the call has already transferred a part. */
static const char *harm_to_native(const struct call *c)
{
	const unsigned long flags = c->number == SYS_recvfrom  ? c->args[3]
				    : c->number == SYS_recvmsg ? c->args[2]
							       : 0;

	if (sleeps_on_unknown_clock(c))
		return "a process sleeps on CLOCK_TAI, an alarm clock or another's CPU time, and would wake "
		       "early";
#ifdef __x86_64__
	if (flags & MSG_WAITALL && c->number == SYS_recvmsg && receives_descriptors(c))
		return "a process waits with MSG_WAITALL and a control buffer, which could return a short "
		       "count";
	return nullptr;
#else
	static const long sends[] = {SYS_write,	   SYS_writev, SYS_sendfile, SYS_splice,
				     SYS_sendmmsg, SYS_sendto, SYS_sendmsg};

	for (size_t i = 0; i < ARRAY_SIZE(sends); i++)
		if (c->number == sends[i])
			return SHORT_COUNT;
	return flags & MSG_WAITALL ? SHORT_COUNT : nullptr;
#endif
}

/* ---- 32-bit programs, whose calls have the numbers of i386 ---- */

enum { SOCKETCALL = 102, ACCEPT4 = 364, SENDTO = 369, RECVFROM = 371, RECVMSG = 372 };
enum { IPC_SEMTIMEDOP = 4 };

static bool is_32_bit(pid_t pid)
{
	unsigned char ident[EI_NIDENT];
	_close_ int fd = -1;
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/exe", pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, ident, sizeof(ident)) == sizeof(ident) && ident[EI_CLASS] == ELFCLASS32;
}

/* Replaces socketcall() with a call that blocks in the same way. */
static void unpack_socketcall(struct call *c)
{
	static const long numbers[] = {
		[SYS_SEND] = SENDTO,	 [SYS_SENDTO] = SENDTO,	 [SYS_SENDMSG] = SENDTO,
		[SYS_SENDMMSG] = SENDTO, [SYS_RECV] = RECVFROM,	 [SYS_RECVFROM] = RECVFROM,
		[SYS_RECVMSG] = RECVMSG, [SYS_ACCEPT] = ACCEPT4, [SYS_ACCEPT4] = ACCEPT4};
	uint32_t args[4];

	if (c->args[0] >= ARRAY_SIZE(numbers) || !numbers[c->args[0]] ||
	    !tracee_read(c->tid, c->args[1], args, sizeof(args)))
		return;
	c->number = numbers[c->args[0]];
	for (size_t i = 0; i < ARRAY_SIZE(args); i++)
		c->args[i] = args[i];
}

static bool is_transfer_32(const struct call *c)
{
	/* write, writev, sendfile, sendfile64, splice, sendmmsg, sendto and sendmsg */
	static const long sends[] = {4, 146, 187, 239, 313, 345, SENDTO, 370};

	for (size_t i = 0; i < ARRAY_SIZE(sends); i++)
		if (c->number == sends[i])
			return true;
	return (c->number == RECVFROM && c->args[3] & MSG_WAITALL) ||
	       (c->number == RECVMSG && c->args[2] & MSG_WAITALL);
}

/* The kernel itself keeps the remaining time of select() and ppoll(). */
static bool has_relative_timeout_32(const struct call *c)
{
	switch (c->number) {
	case 0:	  /* restart_syscall, which hides the original call */
	case 162: /* nanosleep */
		return true;
	case 267: /* clock_nanosleep */
	case 407:
		return !(c->args[1] & TIMER_ABSTIME);
	case 168: /* poll */
		return (int)c->args[2] >= 0;
	case 256: /* epoll_wait */
	case 319:
		return (int)c->args[3] >= 0;
	case 240: /* futex */
	case 422:
		return (c->args[1] & FUTEX_CMD_MASK) == FUTEX_WAIT && c->args[3];
	case 177: /* rt_sigtimedwait */
	case 421:
		return c->args[2];
	case 420: /* semtimedop_time64 */
	case 441: /* epoll_pwait2 */
		return c->args[3];
	case 247: /* io_getevents */
	case 385:
	case 416:
		return c->args[4];
	case 117: /* ipc */
		return (uint16_t)c->args[0] == IPC_SEMTIMEDOP && c->args[5];
	case 3:	  /* read */
	case 145: /* readv */
	case ACCEPT4:
	case RECVFROM:
	case RECVMSG:
		return has_receive_timeout(c);
	default:
		return false;
	}
}

static const char *harm_to_32_bit(struct call *c)
{
	if (c->number == SOCKETCALL)
		unpack_socketcall(c);
	if (is_transfer_32(c))
		return SHORT_COUNT;
	return has_relative_timeout_32(c) ? "a 32-bit process waits with a timeout, which would start again"
					  : nullptr;
}

/* The continuer keeps a thread in ppoll() or a similar call without descriptors only while it lingers. */
static bool lingers(const struct call *c)
{
	return blocked_syscall_closes(c->number) ||
	       (parking_is_idle_call(c->number) && !c->args[0] && parking_is_continued(c->tid));
}

static bool is_open_call(const struct call *c)
{
#ifdef SYS_open
	if (c->number == SYS_open || c->number == SYS_creat)
		return true;
#endif
	return c->number == SYS_openat || c->number == SYS_openat2;
}

static const char *harm_to(struct call *c, bool is_narrow, bool *opens_pipe)
{
	const bool leaves_node = opens_pipe;

	if (!read_call(c))
		return nullptr;
	if (leaves_node && (is_narrow || is_open_call(c)))
		*opens_pipe |= awaited_pipe_exists(c->tid);
	if (is_narrow)
		return harm_to_32_bit(c);
	if ((leaves_node || !REST_IS_SUPPORTED) && lingers(c))
		return "a process waits in close() with SO_LINGER, which would return before its data is "
		       "delivered";
	return harm_to_native(c);
}

const char *ckpt_events_find_fragile_call(const pid_t *pids, bool *opens_pipe)
{
	for (const pid_t *p = pids; *p; p++) {
		const bool is_narrow = is_32_bit(*p);

		proc_each_thread(e, *p) {
			struct call c = {e.number};
			const char *harm = harm_to(&c, is_narrow, opens_pipe);

			if (harm && procfs_stat(c.tid).state == 'S')
				return harm;
		}
	}
	return nullptr;
}
