// SPDX-License-Identifier: GPL-2.0
#include "userland/run/init/forward.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>

#include "userland/lib/util/system/child.h"
#include "userland/run/app/init_protocol.h"

#define FIRST_MS   1
#define LONGEST_MS 1000

static void run_command(char **argv, unsigned int sig)
{
	char number[16];

	snprintf(number, sizeof(number), "%u", sig);
	setenv(FORWARD_SIGNAL, number, 1);
	child_run((const char *const *)argv, nullptr, 0);
}

/* Reads up to three numbers from the line of a file in /proc that begins with `key`. */
static int scan_line(const char *path, const char *key, unsigned int numbers[3])
{
	FILE *file = fopen(path, "re");
	char line[256];
	int n = 0;

	while (file && n <= 0 && fgets(line, sizeof(line), file))
		n = !strncmp(line, key, strlen(key))
			    ? sscanf(line + strlen(key), "%u %u %u", numbers, numbers + 1, numbers + 2)
			    : 0;
	if (file)
		fclose(file);
	return n;
}

/*
 * kill() compares the sender with the real and the saved UID. No event reports that a server has changed its user, as Squid
 * does. The effective UID stays 0, so the user gains no other access to this process.
 */
static void adopt_server_users(void)
{
	unsigned int numbers[3];
	char path[32];

	if (scan_line("/proc/self/fdinfo/0", "Pid:", numbers) != 1)
		return;
	snprintf(path, sizeof(path), "/proc/%u/status", *numbers);
	if (scan_line(path, "Uid:", numbers) == 3 && setresuid(numbers[0], 0, numbers[2]) < 0)
		perror("setresuid");
}

/* Returns false when the server has exited. A server changes its user early, so the intervals grow. */
static bool await_signal(struct pollfd fds[2])
{
	static int interval_ms = FIRST_MS;
	int n;

	while ((n = poll(fds, 2, fds[1].fd < 0 ? -1 : interval_ms)) == 0) {
		adopt_server_users();
		interval_ms = MIN(interval_ms + interval_ms / 8 + 1, LONGEST_MS);
	}
	return n > 0 && !fds[1].revents;
}

void forward_signals_if_asked(char **argv)
{
	const bool has_command = !strcmp(*argv, FORWARD_TO_COMMAND);
	struct pollfd fds[2] = {{.events = POLLIN},
				{.fd = has_command ? -1 : STDIN_FILENO, .events = POLLIN}};
	struct signalfd_siginfo info;
	sigset_t signals;

	if (!has_command && strcmp(*argv, FORWARD_TO_PROCESS))
		return;
	prctl(PR_SET_NAME, *argv);
	sigfillset(&signals);
	sigdelset(&signals, SIGCHLD);
	fds[0].fd = signalfd(-1, &signals, SFD_CLOEXEC);
	while (await_signal(fds) && read(fds[0].fd, &info, sizeof(info)) > 0) {
		if (has_command)
			run_command(argv + 1, info.ssi_signo);
		else if (info.ssi_pid != 1) /* systemd signals the supervisor's whole cgroup at a shutdown */
			pidfd_send_signal(STDIN_FILENO, (int)info.ssi_signo, nullptr, 0);
	}
	_exit(0);
}
