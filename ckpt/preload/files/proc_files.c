// SPDX-License-Identifier: GPL-2.0
/*
 * Opens the files in /proc that ckpt/events/proc_files.c has listed. CRIU has given each fd the directory /proc
 * instead, through which even a process in a chroot reaches the file.
 */
#include "ckpt/events/proc_files.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/task/remote.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

static long replace(struct tracee_syscall_context *r, const struct saved_procfs_fd *f, const char *path,
		    int flags)
{
	long fd = remote_call(r, SYS_openat, f->fd, tracee_copy_syscall_argument(r, path, strlen(path) + 1),
			      flags),
	     result;

	if (fd < 0)
		return fd;
	if (f->position > 0)
		remote_call(r, SYS_lseek, fd, f->position, SEEK_SET);
	result = remote_call(r, SYS_dup3, fd, f->fd, f->flags & O_CLOEXEC);
	remote_call(r, SYS_close, fd);
	return result < 0 ? result : 0;
}

static int use_pid_namespace(pid_t of)
{
	_close_ int ns = -1;
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", of);
	ns = open(path, O_RDONLY | O_CLOEXEC);
	return setns(ns, CLONE_NEWPID);
}

/* The child must appear in the /proc of the thread, which may be that of a nested PID namespace. */
static pid_t fork_exited(pid_t beside)
{
	pid_t child = use_pid_namespace(beside) < 0 ? -1 : (pid_t)syscall(SYS_clone, 0, 0, 0, 0, 0);
	int err = errno;

	if (child == 0)
		_exit(0);
	use_pid_namespace(getpid());
	return child < 0 ? -err : child;
}

/*
 * The files of an exited process all fail with ESRCH, so any one will do. The child has no exit signal, which
 * keeps CRIU from noticing it.
 */
static long replace_exited(struct tracee_syscall_context *r, const struct saved_procfs_fd *f)
{
	pid_t child = fork_exited(r->tid);
	char path[32];
	long err;

	if (child < 0)
		return child;
	snprintf(path, sizeof(path), f->flags & O_DIRECTORY ? "%d" : "%d/stat",
		 (int)procfs_status(child, "NSpid", PROCFS_LAST_COLUMN, child));
	err = replace(r, f, path, f->flags & ~O_ACCMODE);
	waitpid(child, nullptr, __WALL);
	return err;
}

/*
 * The file of a closed descriptor works again once that number is reused, so the number is in use for a moment. A
 * process can arrange that only for its own descriptors.
 */
static long replace_closed(struct tracee_syscall_context *r, const struct saved_procfs_fd *f)
{
	const char *entry = strstr(f->path, "/fd");
	unsigned int number;
	long err;

	if (!entry || atoi(f->path) != f->pid || sscanf(entry, "/%*[a-z]/%u", &number) != 1 ||
	    remote_call(r, SYS_fcntl, number, F_GETFD) != -EBADF ||
	    remote_call(r, SYS_dup3, f->fd, number, 0) < 0)
		return -ENOENT;
	err = replace(r, f, f->path, f->flags);
	remote_call(r, SYS_close, number);
	return err;
}

static long reopen(struct tracee_syscall_context *r, const struct saved_procfs_fd *f)
{
	long err = *f->path ? replace(r, f, f->path, f->flags) : -ENOENT;

	if (err == -ENOENT)
		err = replace_closed(r, f);
	return err == -ENOENT ? replace_exited(r, f) : err;
}

int procfs_fds_reopen_after_restore(int images, char error[CKPT_ERROR_MAX])
{
	_close_ int list = openat(images, PROC_FILES_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	struct saved_procfs_fd f = {0};
	struct tracee_syscall_context r = {0};
	long err = 0, late;

	if (list < 0 && errno != ENOENT)
		err = -errno;
	while (!err && list >= 0 && read(list, &f, sizeof(f)) == sizeof(f)) {
		f.path[sizeof(f.path) - 1] = '\0';
		err = tracee_switch_to_thread_by_saved_tid(&r, f.pid) ?: reopen(&r, &f);
	}
	late = tracee_restore_saved_state(&r);
	err = err ?: late;
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot open /proc/%s as fd %d of process %d: %s", f.path,
			 f.fd, f.pid, strerror((int)-err));
	return (int)err;
}
