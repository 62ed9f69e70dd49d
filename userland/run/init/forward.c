// SPDX-License-Identifier: GPL-2.0
#include "userland/run/init/forward.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>

#include "userland/lib/util/system/child.h"
#include "userland/run/app/init_protocol.h"

static void run_command(char **argv, unsigned int sig)
{
	char number[16];

	snprintf(number, sizeof(number), "%u", sig);
	setenv(FORWARD_SIGNAL, number, 1);
	child_run((const char *const *)argv, NULL, 0);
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
	while (poll(fds, 2, -1) > 0 && !fds[1].revents && read(fds[0].fd, &info, sizeof(info)) > 0) {
		if (has_command)
			run_command(argv + 1, info.ssi_signo);
		else if (info.ssi_pid != 1) /* systemd signals the supervisor's whole cgroup at a shutdown */
			pidfd_send_signal(STDIN_FILENO, (int)info.ssi_signo, NULL, 0);
	}
	_exit(0);
}
