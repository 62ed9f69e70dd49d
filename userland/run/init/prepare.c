// SPDX-License-Identifier: GPL-2.0
#include "userland/run/init/prepare.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/run/app/init_protocol.h"
#include "userland/run/init/daemon.h"

#define MAX_GROUPS 1024

struct user {
	const char *uid, *gid; /* "-" keeps the current user */
	char *groups;
	unsigned long long capabilities;
};

/* Ambient capabilities survive execve(), and must be permitted and inheritable. */
static int keep_capabilities(unsigned long long mask)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	const __u32 low = (__u32)mask, high = (__u32)(mask >> 32);
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{low, low, low}, {high, high, high}};

	if (syscall(SYS_capset, &head, sets) < 0)
		return -1;
	for (int cap = 0; cap < 64; cap++)
		if (mask >> cap & 1 && prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, cap, 0, 0) < 0)
			return -1;
	return 0;
}

static void become_user(const struct user *u)
{
	static gid_t list[MAX_GROUPS];
	char *part, *rest = u->groups;
	size_t n = 0;

	if (strcmp(u->uid, "-") == 0)
		return;
	while ((part = strsep(&rest, ",")) && n < MAX_GROUPS)
		list[n++] = (gid_t)strtoul(part, NULL, 10);
	if (u->capabilities)
		prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0);
	if (setgroups(n, list) == 0 && setgid((gid_t)strtoul(u->gid, NULL, 10)) == 0 &&
	    setuid((uid_t)strtoul(u->uid, NULL, 10)) == 0 &&
	    (!u->capabilities || keep_capabilities(u->capabilities) == 0))
		return;
	fprintf(stderr, "ssi-run: error: cannot switch to UID %s%s: %s\n", u->uid,
		u->capabilities ? " with these capabilities" : "", strerror(errno));
	_exit(125);
}

static void run_command(const char *command, const struct user *u)
{
	int status = 125 << 8;
	pid_t pid = fork();

	if (pid == 0) {
		if (*command != INIT_AS_ROOT)
			become_user(u);
		execl("/bin/sh", "sh", "-c", command + (*command == INIT_AS_ROOT), NULL);
		perror("/bin/sh");
		_exit(127);
	}
	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	if (status == 0)
		return;
	status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	fprintf(stderr, "ssi-run: error: the command of --pre exited with status %d: %s\n", status, command);
	_exit(status);
}

/* Returns the value, which stays valid, or NULL. */
static const char *take_variable(const char *name)
{
	const char *value = getenv(name);

	unsetenv(name);
	return value;
}

static void run_commands(const struct user *u)
{
	const char **commands = NULL, *command;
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
	for (unsigned int i = 0; i < n; i++)
		run_command(commands[i], u);
	free(commands);
}

void prepare_program(const char *uid, const char *gid, char *groups)
{
	const struct user u = {uid, gid, groups, strtoull(take_variable(INIT_CAPABILITIES) ?: "0", NULL, 10)};
	bool report = take_variable(INIT_REPORT);

	unsetenv(INIT_FORKING);
	run_commands(&u);
	become_user(&u);
	if (report)
		daemon_report(getpid());
}
