// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU to release the locks that a migration hands over (files/handover.h). Only the tracer can run
 * calls in the frozen processes, so CRIU serves the request while it waits for the worker's decision.
 */
#undef _FORTIFY_SOURCE /* its inline recv() would conflict with the one here */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/socket.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/events/preload.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/tasks/tracee.h"
#include "ckpt/task/locks.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"

static bool released;

/* If CRIU is killed during the call, the process must not continue with changed registers. */
static int release(const struct task_file_lock *lock)
{
	struct tracee_syscall_context r = {.tid = nested_pid_outer(lock->pid)};
	int err;

	if (trace(PTRACE_SETOPTIONS, r.tid, 0, REMOTE_OPTIONS | PTRACE_O_EXITKILL) < 0)
		return -errno;
	err = task_file_lock_set_in_tracee(&r, lock, F_UNLCK);
	if (tracee_restore_saved_state(&r) < 0)
		kill(r.tid, SIGKILL);
	return trace(PTRACE_SETOPTIONS, r.tid, 0, REMOTE_OPTIONS) < 0 ? -errno : err;
}

static int release_all(void)
{
	_close_ int images = open(getenv(EVENTS_SAVE_ENV) ?: "", O_PATH | O_DIRECTORY | O_CLOEXEC);
	_free_ unsigned char *data = nullptr;
	size_t size = 0;
	int err = criu_image_read_whole_file(images, LOCKS_HANDED_FILE, &data, &size);

	released = true;
	for (size_t i = 0; !err && i < size / sizeof(struct task_file_lock); i++)
		err = release((const struct task_file_lock *)data + i);
	return err;
}

static bool take_request(int fd)
{
	char packet[sizeof(LOCKS_RELEASE_REQUEST)];

	return recvfrom(fd, packet, sizeof(packet), MSG_PEEK, nullptr, nullptr) == sizeof(packet) &&
	       memcmp(packet, LOCKS_RELEASE_REQUEST, sizeof(packet)) == 0 &&
	       read(fd, packet, sizeof(packet)) > 0;
}

/* CRIU waits for a message by asking for its size. */
EXPORTED ssize_t recv(int fd, void *buf, size_t size, int flags)
{
	if (flags == (MSG_TRUNC | MSG_PEEK) && !size && getenv(EVENTS_SAVE_ENV) && take_request(fd))
		send(fd, &(int){release_all()}, sizeof(int), MSG_NOSIGNAL);
	return recvfrom(fd, buf, size, flags, nullptr, nullptr);
}

/*
 * Continuing the next thread's blocked call consumes the process's SIGSTOP for a moment, in which this thread
 * could run. The thread therefore gets a signal of its own.
 */
void keep_thread_stopped_after_file_unlock(pid_t tid)
{
	if (released && process_pending_signal_mask(tid) & 1ULL << (SIGSTOP - 1))
		syscall(SYS_tkill, tid, SIGSTOP);
}
