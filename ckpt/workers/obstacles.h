/* SPDX-License-Identifier: GPL-2.0 */
/* The reasons why a child is not a worker. Each text completes "the process". */
#ifndef SSI_CKPT_WORKERS_OBSTACLES_H
#define SSI_CKPT_WORKERS_OBSTACLES_H

#include "bpf/migrate/worker_state.h"

static inline const char *worker_ineligibility_reason_text(enum worker_obstacle obstacle)
{
	static const char *const texts[WORKER_OBSTACLES] = {
		[WORKER_EXITED] = "has exited",
		[WORKER_THREADS] = "has several threads",
		[WORKER_CHILDREN] = "has children",
		[WORKER_STOPPED] = "is stopped, or its parent has not waited for its continuation",
		[WORKER_SESSION] = "has its own terminal, or a session or group that other processes need",
		[WORKER_REFERENCED] = "is named by a pidfd, socket, open file, timer or working directory",
		[WORKER_SHARES] = "shares its memory, descriptor table, directories or signal handlers",
		[WORKER_NAMESPACES] = "has another namespace, cgroup or root directory than its parent",
		[WORKER_FILTERS] = "has other seccomp filters than its parent",
		[WORKER_TIMERS] = "has a POSIX timer or a CPU timer",
		[WORKER_SIGNALS] = "has too many pending signals",
		[WORKER_ATTRIBUTE] = "has another process attribute than its parent, or a special one such "
				     "as a protection key",
		[WORKER_CREDENTIALS] =
			"has more than 64 groups, or credentials that its parent cannot give it",
		[WORKER_PARENT] = "has a parent that has several threads, sealed memory, mlockall() or no "
				  "free descriptors, or that has exited",
		[WORKER_LIMITS] = "needs higher resource limits than its parent can give it",
		[WORKER_REGISTERS] = "uses unusual registers or a restartable sequence",
		[WORKER_PROGRAM] =
			"has called exec, which needs a privileged parent and the same kernel on both nodes",
		[WORKER_MAPPING] = "has a special mapping, or shared memory that its parent lacks",
		[WORKER_LARGE] = "has more than 32 MB of memory of its own",
		[WORKER_FILE] = "uses a deleted, temporary or special file",
		[WORKER_LOCK] = "holds a file lock or a SEM_UNDO adjustment",
		[WORKER_SOCKET] =
			"has its own socket that is not an established TCP connection with another host",
		[WORKER_SHARED_FILE] = "shares an open file with another process than its parent",
		[WORKER_DESCRIPTOR] = "has an unusual descriptor, or a pipe that is in use",
		[WORKER_EPOLL] = "has an epoll entry whose state cannot be reproduced",
		[WORKER_SIBLINGS] = "shares more than 32 MB with other processes but not with its parent",
		[WORKER_TRACKED] = "did not qualify during pre-copy",
		[WORKER_UNREADABLE] = "has guard pages or other memory that cannot be read",
		[WORKER_SLOW_CONNECTION] = "has its own TCP connection that cannot take the fast path",
		[WORKER_MANY_FILES] = "has too many open files of its own",
		[WORKER_GUARDS] = "has other guard pages than its parent",
	};

	return texts[obstacle];
}

#endif
