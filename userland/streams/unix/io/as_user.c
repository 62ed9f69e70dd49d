// SPDX-License-Identifier: GPL-2.0
/* Runs a function with another user's credentials in a vfork-style child. */
#include "userland/streams/unix/io/as_user.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <sys/wait.h>

#include "userland/lib/util/system/child.h"
#include "userland/streams/unix/io/identity.h"

struct job {
	uid_t uid;
	gid_t gid;
	const gid_t *groups;
	size_t n;
	int (*fn)(void *arg);
	void *arg;
	int result;
};

static int run_job(void *of)
{
	struct job *j = of;

	j->result = identity_take(j->uid, j->gid, j->groups, j->n) ?: j->fn(j->arg);
	return 0;
}

int as_user(uid_t uid, gid_t gid, const gid_t *groups, size_t n, int (*fn)(void *arg), void *arg)
{
	char stack[64 << 10] __attribute__((aligned(16)));
	struct job j = {uid, gid, groups, n, fn, arg, -ECHILD};
	pid_t pid = clone(run_job, stack + sizeof(stack), CLONE_VM | CLONE_VFORK | CLONE_FILES | SIGCHLD, &j);

	if (pid < 0)
		return -errno;
	child_wait(pid);
	return j.result;
}
