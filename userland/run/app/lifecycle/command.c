// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/lifecycle/command.h"

#include <errno.h>
#include <grp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/root/mount.h"
#include "userland/lib/image/launch.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/installed.h"
#include "userland/run/app/setup/app_image.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/start_record.h"

#define MAX_GROUPS 1024

static int become_user(const struct run_opts *o)
{
	gid_t groups[MAX_GROUPS];
	char *rest = o->groups, *word;
	size_t n = 0;

	while (n < MAX_GROUPS && (word = strsep(&rest, ",")))
		groups[n++] = (gid_t)strtoul(word, nullptr, 10);
	return setgroups(n, groups) ?: setgid(o->gid) ?: setuid(o->uid);
}

static int exec_on_node(const struct run_opts *o, char *const *cmd)
{
	int err = start_record_enter_directory(o);

	if (o->groups && become_user(o) < 0) {
		perror("cannot switch to the application's user");
		return 1;
	}
	if (err < 0 && chdir(o->cwd) < 0 && chdir("/") < 0) /* a supplementary group may grant access */
		return 1;
	execvp(*cmd, cmd);
	err = errno;
	perror(*cmd);
	return err == ENOENT ? 127 : 126;
}

static int exec_in_image(const struct run_opts *o, char *const *cmd)
{
	char **argv = app_init_argv(o, cmd);

	if (!o->calls_all)
		calls_hide();
	if (setenv(IMAGE_WORKDIR_ENV, app_image_workdir(), 1) == 0 && setenv(NOTICE_ENV, ROOT_NOTICE, 1) == 0)
		image_launch(installed_helper("ssi-init"), argv);
	return RUN_EXIT;
}

static void inherit_start(const char *term)
{
	sigset_t none;

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, nullptr);
	unsetenv("NOTIFY_SOCKET");
	start_record_set_environment();
	if (term)
		setenv("TERM", term, 1);
	start_record_set_attributes(false);
}

int command_exec(const struct run_opts *o, char *const *cmd, const char *term)
{
	inherit_start(term);
	if (sandbox_lift(app_sandbox.text) < 0) {
		perror("cannot leave the unit's sandbox");
		return 1;
	}
	return o->image ? exec_in_image(o, cmd) : exec_on_node(o, cmd);
}

/* Only ssi-init can apply the sandbox. */
static int exec_confined(const struct run_opts *o, char *const *cmd, const char *term)
{
	char **argv = app_init_argv(o, cmd);

	inherit_start(term);
	app_init_pass_privileges(o);
	if (start_record_enter_directory(o) < 0 && chdir("/") < 0)
		return 1;
	execl(installed_helper("ssi-init"), *argv, INIT_COMMAND, argv[1], argv[2], argv[3], argv[4], nullptr);
	perror("ssi-init");
	return 1;
}

/* /proc shows the PIDs of the outer namespace, which kill() does not know in a nested one. */
static void kill_listed(pid_t pid)
{
	_close_ int process = -1;
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d", pid);
	process = open(path, O_RDONLY | O_CLOEXEC);
	pidfd_send_signal(process, SIGKILL, nullptr, 0);
}

/* The children of each killed process become children of this subreaper, and are killed in the next pass. */
void command_kill_all(void)
{
	do {
		FILE *children = fopen("/proc/thread-self/children", "re");
		pid_t pid;

		if (!children)
			return;
		while (fscanf(children, "%d", &pid) == 1)
			kill_listed(pid);
		fclose(children);
	} while (wait(nullptr) > 0);
}

static int run_to_end(typeof(command_exec) *exec, const struct run_opts *o, char *const *cmd)
{
	int status = SIGKILL;
	sigset_t wanted;
	pid_t command;

	sigemptyset(&wanted);
	sigaddset(&wanted, SIGTERM);
	sigaddset(&wanted, SIGCHLD);
	sigprocmask(SIG_BLOCK, &wanted, nullptr);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	command = fork();
	if (command == 0)
		_exit(exec(o, cmd, nullptr));
	if (command < 0) {
		perror("cannot start the command");
		return 1;
	}
	while (sigwaitinfo(&wanted, nullptr) != SIGTERM && waitpid(command, &status, WNOHANG) == 0)
		;
	command_kill_all();
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int command_run(const struct run_opts *o, char *const *cmd)
{
	return run_to_end(command_exec, o, cmd);
}

int command_run_confined(const struct run_opts *o, char *command)
{
	return run_to_end(exec_confined, o, (char *[]){command, nullptr});
}
