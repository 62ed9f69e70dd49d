// SPDX-License-Identifier: GPL-2.0
#include "userland/run/init/prepare.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/lib/util/system/child.h"
#include "userland/run/app/init_protocol.h"
#include "userland/run/init/confine.h"
#include "userland/run/init/daemon.h"

#define MAX_GROUPS 1024
#define SHELL	   "/bin/sh"

struct user {
	const char *uid, *gid; /* "-" keeps the current user */
	char *groups;
	unsigned long long capabilities;
	const char *confinement, *mounts; /* NULL without a sandbox */
};

[[noreturn]] static void fail_step(const char *what)
{
	fprintf(stderr, "ssi-run: error: cannot %s: %s\n", what, strerror(errno));
	_exit(125);
}

static void become_user(const struct user *u, const char *confinement)
{
	static gid_t list[MAX_GROUPS];
	char *part, *rest = u->groups;
	size_t n = 0;

	if (strcmp(u->uid, "-") == 0)
		return;
	while ((part = strsep(&rest, ",")) && n < MAX_GROUPS)
		list[n++] = (gid_t)strtoul(part, nullptr, 10);
	if (u->capabilities || confinement)
		prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0);
	if (setgroups(n, list) == 0 && setgid((gid_t)strtoul(u->gid, nullptr, 10)) == 0 &&
	    setuid((uid_t)strtoul(u->uid, nullptr, 10)) == 0)
		return;
	fprintf(stderr, "ssi-run: error: cannot switch to UID %s: %s\n", u->uid, strerror(errno));
	_exit(125);
}

static void confine(const struct user *u, const char *confinement)
{
	if ((confinement || (u->capabilities && strcmp(u->uid, "-"))) &&
	    confine_process(confinement, u->capabilities) < 0)
		fail_step(confinement ? "apply the unit's sandbox" : "keep these capabilities");
}

/* NoExecPaths= may forbid the shell, and must go on doing so. This process gets a mount of its own for it. */
static const char *allowed_shell(void)
{
	struct mount_attr attr = {.attr_clr = MOUNT_ATTR_NOEXEC};
	static char path[32];
	int shell;

	if (access(SHELL, X_OK) == 0)
		return SHELL;
	shell = open_tree(AT_FDCWD, SHELL, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", shell);
	return mount_setattr(shell, "", AT_EMPTY_PATH, &attr, sizeof(attr)) == 0 ? path : SHELL;
}

[[noreturn]] static void exec_shell(const char *command, const struct user *u)
{
	const bool is_confined = *command == INIT_CONFINED, as_root = command[is_confined] == INIT_AS_ROOT;
	const char *shell = is_confined ? allowed_shell() : SHELL,
		   *confinement = is_confined ? u->confinement : nullptr;

	if (!is_confined && sandbox_lift(u->mounts) < 0)
		fail_step("leave the unit's sandbox");
	if (!as_root)
		become_user(u, confinement);
	if (!as_root || is_confined)
		confine(u, confinement);
	execl(shell, "sh", "-c", command + is_confined + as_root, nullptr);
	perror(SHELL);
	_exit(127);
}

static void run_command(const char *command, const struct user *u)
{
	const pid_t pid = fork();
	int status;

	if (pid == 0)
		exec_shell(command, u);
	status = child_wait(pid);
	if (status == 0)
		return;
	status = status < 0 ? 125 : WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	fprintf(stderr, "ssi-run: error: the command of --pre exited with status %d: %s\n", status,
		command + (*command == INIT_CONFINED));
	_exit(status);
}

/* Returns the value, which stays valid, or NULL. */
static const char *take_variable(const char *name)
{
	const char *value = getenv(name);

	unsetenv(name);
	return value;
}

/* The supervisor ends a start whose request it cannot answer. */
static char *fetch_start_record(size_t *len)
{
	const int fd = memfd_create("start-record", MFD_CLOEXEC);
	char request[64], *text;
	sigset_t answer;

	sigemptyset(&answer);
	sigaddset(&answer, INIT_RECORD_READY);
	sigprocmask(SIG_BLOCK, &answer, nullptr);
	snprintf(request, sizeof(request), INIT_WANTS_RECORD "%d\n", fd);
	notify_supervisor(request);
	TEMP_FAILURE_RETRY(sigwaitinfo(&answer, nullptr));
	sigprocmask(SIG_UNBLOCK, &answer, nullptr);
	*len = (size_t)lseek(fd, 0, SEEK_END);
	text = calloc(*len + 1, 1);
	if (!text || pread(fd, text, *len, 0) <= 0)
		fail_step("read the unit's environment");
	close(fd);
	return text;
}

/* Replaces the environment as start_record_set_environment() does, and returns the command line. */
static char **refresh_invocation(void)
{
	const char *notice = getenv(NOTICE_ENV), *notify = getenv("NOTIFY_SOCKET");
	size_t len, n = 0;
	char *text = fetch_start_record(&len), **cmd = calloc(len / sizeof("arg=") + 2, sizeof(*cmd));

	if (!cmd)
		_exit(125);
	clearenv();
	for (char *entry = text; entry < text + len; entry += strlen(entry) + 1)
		if (!strncmp(entry, "env=", strlen("env=")))
			putenv(entry + strlen("env="));
		else if (!strncmp(entry, "arg=", strlen("arg=")))
			cmd[n++] = entry + strlen("arg=");
	if (notice)
		setenv(NOTICE_ENV, notice, 1);
	if (notify)
		setenv("NOTIFY_SOCKET", notify, 1);
	return cmd;
}

static char **run_commands(const struct user *u, char **cmd)
{
	const bool refreshes = take_variable(INIT_REFRESHES);
	const char **commands = nullptr, *command;
	unsigned int n = 0;
	char name[32];

	for (;; commands[n++] = command) {
		snprintf(name, sizeof(name), INIT_PRE, n);
		command = take_variable(name);
		if (!command)
			break;
		commands = reallocarray(commands, n + 1, sizeof(*commands));
		if (!commands)
			_exit(125);
	}
	for (unsigned int i = 0; i < n; i++) {
		run_command(commands[i], u);
		if (refreshes)
			cmd = refresh_invocation();
	}
	free(commands);
	return cmd;
}

static struct user take_user(const char *uid, const char *gid, char *groups)
{
	return (struct user){uid,
			     gid,
			     groups,
			     strtoull(take_variable(INIT_CAPABILITIES) ?: "0", nullptr, 10),
			     take_variable(INIT_CONFINEMENT),
			     take_variable(INIT_MOUNTS)};
}

char **prepare_program(const char *uid, const char *gid, char *groups, char **cmd)
{
	const struct user u = take_user(uid, gid, groups);
	bool report = take_variable(INIT_REPORT);

	unsetenv(INIT_FORKING);
	unsetenv(INIT_ASKS_MAIN);
	cmd = run_commands(&u, cmd);
	become_user(&u, u.confinement);
	if (report)
		daemon_report(getpid());
	confine(&u, u.confinement);
	return cmd;
}

void prepare_exec_command(const char *uid, const char *gid, char *groups, const char *command)
{
	const struct user u = take_user(uid, gid, groups);

	exec_shell(command, &u);
}
