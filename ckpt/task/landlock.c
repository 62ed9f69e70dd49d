// SPDX-License-Identifier: GPL-2.0
/*
 * Detects threads in a Landlock domain, which the kernel reports nowhere. The domain is a pointer in the
 * data that the security modules attach to credentials. Its position depends on the active modules, so a
 * child process finds it by entering a domain and observing which word changes.
 */
#include <errno.h>
#include <linux/landlock.h>
#include <strings.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/task/state.h"
#include "ckpt/task/tasks.h"
#include "userland/lib/bpf/inspect/task_state.h"

#define NO_LANDLOCK 0	 /* positions count from 1 */
#define NOT_FOUND   (-1) /* the next call tries again */

static __u32 own_words(void)
{
	struct task_readers readers;
	_tasks_ self = {0};

	if (task_readers_load(&readers) < 0 ||
	    task_snapshot_read_from_kernel(&self, readers.threads, getpid()) < 0 || !self.threads)
		return 0;
	return self.thread->security_words;
}

/* Words beyond the end of the data change at random, but the domain comes before them. */
static int enter_domain(void)
{
	const struct landlock_ruleset_attr attr = {.handled_access_fs = LANDLOCK_ACCESS_FS_MAKE_BLOCK};
	long ruleset = syscall(SYS_landlock_create_ruleset, &attr, sizeof(attr), 0);
	__u32 before = own_words();

	if (ruleset < 0 || syscall(SYS_landlock_restrict_self, ruleset, 0) < 0)
		return NO_LANDLOCK;
	return ffs((int)(own_words() & ~before));
}

static int find_position(void)
{
	pid_t child = fork();
	int status;

	if (child == 0)
		_exit(enter_domain());
	if (child < 0)
		return NOT_FOUND;
	while (waitpid(child, &status, 0) < 0)
		if (errno != EINTR)
			return NOT_FOUND;
	return WIFEXITED(status) ? WEXITSTATUS(status) : NOT_FOUND;
}

unsigned int task_probe_landlock_domain_bit(void)
{
	static int position = NOT_FOUND;

	if (position == NOT_FOUND)
		position = find_position();
	return position > 0 ? 1U << (position - 1) : 0;
}
