// SPDX-License-Identifier: GPL-2.0
#include "userland/run/init/daemon.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/run/app/init_protocol.h"

static bool found;

bool daemon_is_expected(void)
{
	return getenv(INIT_FORKING);
}

/* READY=1 is for a service manager, which has no other way to learn that a forking daemon has started. */
void daemon_report(pid_t pid)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	char text[64];
	int len = snprintf(text, sizeof(text), INIT_STARTED "%d\n%s", pid,
			   daemon_is_expected() ? "READY=1\n" : "");

	snprintf(sa.sun_path, sizeof(sa.sun_path), "%s", getenv("NOTIFY_SOCKET") ?: "");
	sendto(fd, text, (size_t)len, MSG_NOSIGNAL, (struct sockaddr *)&sa, sizeof(sa));
	close(fd);
}

/* Without a PID file, the daemon is the oldest orphan. */
pid_t daemon_find(void)
{
	const char *path = getenv(INIT_FORKING);
	int fd = open(path && *path ? path : "/proc/thread-self/children",
		      O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	char text[32] = "";
	pid_t pid = read(fd, text, sizeof(text) - 1) > 0 ? atoi(text) : 0;

	close(fd);
	if (pid <= getpid() || kill(pid, 0) < 0)
		return 0;
	found = true;
	daemon_report(pid);
	return pid;
}

/* A daemon such as nginx can hand over to a new main process, which it enters in the PID file. */
bool daemon_follow(pid_t *cmd, int status)
{
	const char *pid_file = getenv(INIT_FORKING);

	if (!pid_file || status || (found && !*pid_file))
		return false;
	*cmd = daemon_find();
	return *cmd || !found;
}
