/* SPDX-License-Identifier: GPL-2.0 */
/* Tests which processes count as the application's. This process stands for PID 1. */
#include <gtest/gtest.h>
#include <sys/wait.h>

static const pid_t WORKER = 4000000;
static pid_t program, helper;

static void end(pid_t pid)
{
	kill(pid, SIGKILL);
	waitpid(pid, nullptr, 0);
}

extern "C" {
#include "userland/run/system/namespaces.h"

/* The helper is reaped between two lines of its status, so the kernel prints no group and no session. */
pid_t process_ns_pid_pgid_sid(pid_t pid, pid_t *group, pid_t *session)
{
	if (pid == helper)
		end(helper);
	*group = *session = 0;
	return pid;
}

pid_t process_pid_in_own_namespace(pid_t pid)
{
	return pid;
}
}

static pid_t start()
{
	const pid_t pid = fork();

	while (pid == 0)
		pause();
	return pid;
}

TEST(RunPids, AHelperThatIsBeingReapedIsNotListed)
{
	app_namespaces ns = {};

	ns.init = getpid();
	ns.workers[0] = WORKER;
	ASSERT_GT(program = start(), 0);
	ASSERT_GT(helper = start(), 0);
	pid_t *pids = app_ns_list_pids(&ns);

	end(program);
	EXPECT_EQ(program, pids[0]);
	EXPECT_EQ(0, pids[1]);
	free(pids);
}
