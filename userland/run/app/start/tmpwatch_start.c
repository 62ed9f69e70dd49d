// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/start/tmpwatch_start.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "userland/lib/proto/supervisor/tmpwatch.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/system/installed.h"
#include "userland/run/app/run.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/system/worker.h"

#define START_S 10 /* the program loads a BPF probe, which takes long on an emulated CPU */

/* The program serves all applications, so it must not share this one's cgroup, session or environment. */
[[noreturn]] static void exec_watcher(int listener)
{
	sigset_t none;

	dup2(listener, 0);
	run_to_null(1, 2);
	close_range(3, ~0U, 0);
	setsid();
	cgroup_leave("tmpwatch", 0);
	setpriority(PRIO_PROCESS, 0, 0);
	worker_protect();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, nullptr);
	if (chdir("/") == 0)
		execve(installed_helper("ssi-tmpwatch"), (char *[]){(char *)"ssi-tmpwatch", nullptr},
		       (char *[]){nullptr});
	_exit(1);
}

/* Returns a connection to the new program, or -1. */
static int start_watcher(void)
{
	const struct sockaddr_un at = {AF_UNIX, TMPWATCH_SOCKET};
	_close_ int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0);

	unlink(TMPWATCH_SOCKET);
	if (bind(listener, (const struct sockaddr *)&at, sizeof(at)) < 0 ||
	    chmod(TMPWATCH_SOCKET, 0600) < 0 || listen(listener, SOMAXCONN) < 0)
		return -1;
	if (child_fork_detached()) {
		exec_watcher(listener);
		_exit(0);
	}
	return tmpwatch_connect(START_S);
}

/* A POSIX lock is not inherited by the child. */
static int connect_or_start(void)
{
	_close_ int lock = -1;
	int fd = tmpwatch_connect(START_S);

	if (fd >= 0)
		return fd;
	lock = open(TMPWATCH_SOCKET ".lock", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (lockf(lock, F_LOCK, 0) < 0)
		return -1;
	fd = tmpwatch_connect(START_S);
	return fd >= 0 ? fd : start_watcher();
}

/* The first connection is reset if the program was just about to exit. */
int tmpwatch_hold(void)
{
	for (int i = 0; i < 2; i++) {
		_close_ int fd = connect_or_start();
		char greeting;

		if (recv(fd, &greeting, 1, 0) == 1)
			return take_fd(fd);
		if (errno != ECONNRESET)
			break;
	}
	return -1;
}
