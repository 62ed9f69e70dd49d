// SPDX-License-Identifier: GPL-2.0
/*
 * Continues the PIDs of the application's namespace. A program may still use the PID of a child that has just exited,
 * in a file name or a late signal, so a new process must not get it.
 */
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/events/parts.h"
#include "ckpt/proc/namespaces.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/json/json_fields.h"

#define LAST_PID "/proc/sys/kernel/ns_last_pid"

static int read_last(void *last)
{
	*(long long *)last = value_read("", 0, LAST_PID);
	return 0;
}

/* A node with a lower pid_max rejects the value. The PIDs then wrap around. */
static int write_last(void *last)
{
	return value_write(*(long long *)last, LAST_PID) < 0;
}

/* The file belongs to the caller's own namespace, so a nested one needs a child. The caller sleeps while that runs. */
static void in_pid_namespace(pid_t root, int (*fn)(void *), long long *last)
{
	static char stack[65536] __attribute__((aligned(16)));
	pid_t child;

	if (!nested_pids()) {
		fn(last);
	} else if (spaces_enter(root, "pid", CLONE_NEWPID) == 0) {
		child = clone(fn, stack + sizeof(stack), CLONE_VM | CLONE_VFORK | CLONE_FILES, last);
		spaces_enter(getpid(), "pid", CLONE_NEWPID);
		if (child > 0)
			waitpid(child, nullptr, __WALL);
	}
}

void next_pid_save(json_t *saved, pid_t root)
{
	long long last = 0;

	in_pid_namespace(root, read_last, &last);
	json_object_set_new(saved, "last_pid", json_integer(last));
}

void next_pid_restore(json_t *saved, pid_t root)
{
	long long last = field_int(saved, "last_pid");

	if (last > 0)
		in_pid_namespace(root, write_last, &last);
}
