// SPDX-License-Identifier: GPL-2.0
/*
 * A UNIX listener reports the last caller of listen() to its clients. CRIU restores it in the process with the lowest PID that has
 * it, which need not be that creator. A temporary process then repeats the call for a creator that has exited. A live one borrows
 * the socket and repeats the call itself, once CRIU is its tracer.
 */
#include "ckpt/preload/sockets/listeners.h"

#include <errno.h>
#include <linux/sched.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/image/call_filter.h"
#include "userland/lib/util/cleanup.h"

constexpr int FORK_ATTEMPTS = 20;

static int start_listening(void *arguments)
{
	const int *sock_and_backlog = arguments;

	return listen_unasked(sock_and_backlog[0], sock_and_backlog[1]) < 0 ? -errno : 0;
}

/*
 * Another restored process may briefly use the PID for the same purpose, and a zombie keeps it. The child has no exit signal,
 * because CRIU takes SIGCHLD for a failure.
 */
static void listen_with_pid(const struct unix_peer_credentials *id, int arguments[2])
{
	struct clone_args exact = {.flags = CLONE_FILES, .set_tid = (uintptr_t)&id->pid, .set_tid_size = 1};
	long child;

	for (int i = 1;
	     (child = syscall(SYS_clone3, &exact, sizeof(exact))) < 0 && errno == EEXIST && i < FORK_ATTEMPTS;
	     i++)
		usleep(500);
	if (child == 0)
		_exit(-peercred_run_with_credentials(id, start_listening, arguments));
	if (child > 0)
		TEMP_FAILURE_RETRY(waitpid((pid_t)child, nullptr, __WALL));
}

int listener_start_as_creator(const struct peercred_restore_plan *plan,
			      const struct peercred_restore_job *job, int sock)
{
	const struct unix_peer_credentials *id = peercred_plan_get_credentials(plan, job->actor);
	int arguments[] = {sock, job->argument};
	const int err = peercred_run_with_credentials(id, start_listening, arguments);

	if (err || !id->pid || id->pid == getpid())
		return err;
	if (job->actor->restored)
		return peercred_job_put_listener(job, sock);
	listen_with_pid(id, arguments);
	return 0;
}

/* ---- live creators ---- */

/* Returns the thread's fd of the socket that is waiting in `channel`, or -errno. */
static int receive_in_thread(struct tracee_syscall_context *r, int channel)
{
	struct receipt {
		struct msghdr message;
		struct cmsghdr control;
		int fds[2];
	} receipt = {.message.msg_controllen = CMSG_SPACE(sizeof(int))};
	unsigned long at = tracee_copy_syscall_argument(r, &receipt, sizeof(receipt));
	long err;

	receipt.message.msg_control = (void *)(at + offsetof(struct receipt, control));
	if (tracee_copy_syscall_argument(r, &receipt, sizeof(receipt)) != at)
		return -EFAULT;
	err = remote_call(r, SYS_recvmsg, channel, at, MSG_DONTWAIT);
	if (err < 0)
		return (int)err;
	return tracee_read(r->tid, at, &receipt, sizeof(receipt)) && receipt.control.cmsg_len ? *receipt.fds
											      : -EMFILE;
}

/* Returns the thread's new fd, or -errno. */
static int lend(struct tracee_syscall_context *r, int sock)
{
	int ends[2] = {}, fd;
	const unsigned long at = tracee_copy_syscall_argument(r, ends, sizeof(ends));
	const long err = remote_call(r, SYS_socketpair, AF_UNIX, SOCK_DGRAM, 0, at);
	_close_ int sender = -1;
	struct msghdr message = {};
	FDPASS_BUFFER(control, 1);

	if (err || !tracee_read(r->tid, at, ends, sizeof(ends)))
		return (int)err ?: -EFAULT;
	sender = tracee_duplicate_fd(r->tid, ends[1]);
	remote_call(r, SYS_close, ends[1]);
	fdpass_put(&message, control.buf, &sock, 1);
	fd = syscall(SYS_sendmsg, sender, &message, 0) < 0 ? -errno : receive_in_thread(r, ends[0]);
	remote_call(r, SYS_close, ends[0]);
	return fd;
}

/* The check has reported a creator with other IDs as a loss. The listener then keeps its user and groups. */
static int return_to_creator(struct tracee_syscall_context *r, const struct peercred_restore_plan *plan,
			     const struct peercred_restore_job *job)
{
	_close_ int sock = peercred_job_take_listener(job);
	int err, fd;

	if (sock < 0)
		return sock == -EAGAIN ? 0 : sock;
	err = tracee_switch_to_thread_by_saved_tid(r, job->actor->pid);
	if (err || !peercred_is_of_process(peercred_plan_get_credentials(plan, job->actor), r->tid))
		return err;
	fd = lend(r, sock);
	if (fd < 0)
		return fd == -ENOEXEC ? 0 : fd; /* a 32-bit process cannot be made to call */
	err = (int)remote_call(r, SYS_listen, fd, job->argument, LISTEN_UNASKED);
	remote_call(r, SYS_close, fd);
	return err;
}

int listeners_return_to_creators(int images, char error[CKPT_ERROR_MAX])
{
	struct tracee_syscall_context creator = {};
	struct peercred_restore_plan plan;
	int err = peercred_plan_mmap(&plan, images);

	for (size_t i = 0; !err && i < plan.n; i++)
		if (plan.job[i].kind == PEER_LISTENER && plan.job[i].actor->restored)
			err = return_to_creator(&creator, &plan, &plan.job[i]);
	err = tracee_restore_saved_state(&creator) ?: err;
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot restore the PID that a UNIX listener reports: %s",
			 strerror(-err));
	return err;
}
