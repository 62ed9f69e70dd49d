// SPDX-License-Identifier: GPL-2.0
#include "userland/run/init/daemon.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/run/app/init_protocol.h"

#define QUESTIONS 50

static bool found;

bool daemon_is_expected(void)
{
	return getenv(INIT_FORKING);
}

void notify_supervisor(const char *text)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	snprintf(sa.sun_path, sizeof(sa.sun_path), "%s", getenv("NOTIFY_SOCKET") ?: "");
	sendto(fd, text, strlen(text), MSG_NOSIGNAL, (struct sockaddr *)&sa, sizeof(sa));
	close(fd);
}

/* READY=1 is for a service manager, which has no other way to learn that a forking daemon has started. */
void daemon_report(pid_t pid)
{
	char text[64];

	snprintf(text, sizeof(text), INIT_STARTED "%d\n%s", pid, daemon_is_expected() ? "READY=1\n" : "");
	notify_supervisor(text);
}

/*
 * The supervisor reads the question after any MAINPID= that the exited process has sent. A migration can lose the
 * question, so it is repeated. Returns 0 if there is no successor.
 */
static pid_t ask_for_successor(void)
{
	const struct timespec patience = {.tv_nsec = 100000000};
	siginfo_t info;
	sigset_t answer;

	sigemptyset(&answer);
	sigaddset(&answer, INIT_MAIN_IS);
	for (int i = 0; i < QUESTIONS && waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0; i++) {
		notify_supervisor(INIT_WHO_IS_MAIN "\n");
		if (sigtimedwait(&answer, &info, &patience) > 0 && info.si_code == SI_QUEUE)
			return info.si_value.sival_int > getpid() && kill(info.si_value.sival_int, 0) == 0
				       ? info.si_value.sival_int
				       : 0;
	}
	return 0;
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

	if (getenv(INIT_ASKS_MAIN))
		return (*cmd = ask_for_successor());
	if (!pid_file || status || (found && !*pid_file))
		return false;
	*cmd = daemon_find();
	return *cmd || !found;
}
