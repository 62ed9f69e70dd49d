// SPDX-License-Identifier: GPL-2.0
/* Finds the transfers that a freeze could cut short, because rest.h supports neither 32-bit programs nor arm64. */
#include <elf.h>
#include <fcntl.h>
#include <linux/net.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "ckpt/events/events.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"

#ifdef __x86_64__

#define I386_SOCKETCALL 102

enum { RECVFROM = 371, RECVMSG = 372 };

/* write, writev, sendfile, sendfile64, splice, sendmmsg, sendto and sendmsg of i386 */
static const long sends[] = {4, 146, 187, 239, 313, 345, 369, 370};

static bool is_unsupported(pid_t pid)
{
	unsigned char ident[EI_NIDENT];
	_close_ int fd = -1;
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/exe", pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, ident, sizeof(ident)) == sizeof(ident) && ident[EI_CLASS] == ELFCLASS32;
}

static bool is_multiplexed_send(long number, unsigned long call)
{
	return number == I386_SOCKETCALL &&
	       (call == SYS_SEND || call == SYS_SENDTO || call == SYS_SENDMSG || call == SYS_SENDMMSG);
}

#else

enum { RECVFROM = SYS_recvfrom, RECVMSG = SYS_recvmsg };

static const long sends[] = {SYS_write,	   SYS_writev, SYS_sendfile, SYS_splice,
			     SYS_sendmmsg, SYS_sendto, SYS_sendmsg};

#define is_unsupported(pid)		  true
#define is_multiplexed_send(number, call) false

#endif

/* Only the kernel knows whether the call has already transferred a part. */
static bool waits_in_transfer(pid_t tid)
{
	_procfs_ struct procfs call = procfs_open(tid, "syscall");
	unsigned long args[4];
	long number;

	if (!procfs_next_line(&call) ||
	    sscanf(call.line, "%ld %lx %lx %lx %lx", &number, &args[0], &args[1], &args[2], &args[3]) != 5)
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(sends); i++)
		if (number == sends[i])
			return true;
	return is_multiplexed_send(number, args[0]) || (number == RECVFROM && args[3] & MSG_WAITALL) ||
	       (number == RECVMSG && args[2] & MSG_WAITALL);
}

bool ckpt_events_would_cut_transfer(const pid_t *pids)
{
	for (const pid_t *p = pids; *p; p++) {
		if (!is_unsupported(*p))
			continue;
		proc_each_thread(e, *p)
			if (waits_in_transfer(e.number) && procfs_stat(e.number).state == 'S')
				return true;
	}
	return false;
}
