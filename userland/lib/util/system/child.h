/* SPDX-License-Identifier: GPL-2.0 */
/* Starts child processes and waits for them. netd's event loop uses netd/system/loop/spawn.h instead. */
#ifndef SSI_CHILD_H
#define SSI_CHILD_H

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHILD_INHERITS (-1)
#define CHILD_NULL     (-2)

/* Returns the wait status, or -errno. `pid` may be the result of a fork() that has just failed. */
static inline int child_wait(pid_t pid)
{
	int status;

	return pid < 0 || TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0 ? -errno : status;
}

/*
 * Runs a program, which is searched in PATH. Its fd `i` is a copy of fds[i], CHILD_NULL or CHILD_INHERITS. Returns as
 * child_wait().
 */
static inline int child_run(const char *const argv[], const int *fds, int n_fds)
{
	posix_spawn_file_actions_t actions;
	pid_t pid;
	int err;

	posix_spawn_file_actions_init(&actions);
	for (int i = 0; i < n_fds; i++)
		if (fds[i] == CHILD_NULL)
			posix_spawn_file_actions_addopen(&actions, i, "/dev/null", O_RDWR, 0);
		else if (fds[i] != CHILD_INHERITS)
			posix_spawn_file_actions_adddup2(&actions, fds[i], i);
	err = posix_spawnp(&pid, *argv, &actions, nullptr, (char *const *)argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	return err ? -err : child_wait(pid);
}

static inline int child_run_silently(const char *const argv[])
{
	return child_run(argv, (const int[]){CHILD_NULL, CHILD_NULL, CHILD_NULL}, 3);
}

/* Returns true in a new process that nobody has to wait for, which must end with _exit(), and false in the caller. */
static inline bool child_fork_detached(void)
{
	pid_t pid = fork();

	if (pid != 0)
		errno = child_wait(pid) ? EAGAIN : 0; /* for a caller that must act if there is no child */
	else if ((pid = fork()) != 0)
		_exit(pid < 0);
	return pid == 0;
}

#endif
