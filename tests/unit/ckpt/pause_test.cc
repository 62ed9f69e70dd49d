/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the child that stops the threads of a process. */
#include <csignal>
#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <thread>

extern "C" {
#include "ckpt/memory/source/pause.h"

void ckpt_events_before_round(void)
{
}
long parking_seize(pid_t tid, long options)
{
	return ptrace(PTRACE_SEIZE, tid, 0L, options);
}
void blocked_syscall_prepare_restart(pid_t)
{
}
}

class Pause : public testing::Test {
      protected:
	pid_t process = 0;

	void SetUp() override
	{
		if (geteuid())
			GTEST_SKIP() << "suspending seccomp needs root";
		start();
	}
	void start()
	{
		int ready[2];
		char byte;

		ASSERT_EQ(pipe(ready), 0);
		process = fork();
		if (!process) {
			for (int i = 0; i < 3; i++)
				std::thread(pause).detach();
			close(ready[1]);
			pause();
			_exit(1);
		}
		close(ready[1]);
		ASSERT_EQ(read(ready[0], &byte, 1), 0);
		close(ready[0]);
		alarm(60); /* ends a test that hangs */
	}
	void TearDown() override
	{
		if (process > 0 && kill(process, SIGKILL) == 0)
			waitpid(process, nullptr, 0);
		alarm(0);
	}
};

static bool has_four_threads(const struct paused_process *p, int *, int)
{
	return p->n == 4;
}

TEST_F(Pause, AllThreadsAreStopped)
{
	EXPECT_TRUE(pause_process_and_run_as_tracer(process, has_four_threads, nullptr, 0));
	EXPECT_EQ(waitpid(process, nullptr, WNOHANG), 0);
}

/* A remote call waits in the same way. */
static bool kill_and_await_first_thread(const struct paused_process *p, int *, int)
{
	kill(p->pid, SIGKILL);
	return waitpid(p->pid, nullptr, __WALL) < 0;
}

TEST_F(Pause, AProcessThatIsKilledMeanwhileCanBeReaped)
{
	EXPECT_FALSE(pause_process_and_run_as_tracer(process, kill_and_await_first_thread, nullptr, 0));
	EXPECT_EQ(waitpid(process, nullptr, 0), process);
	process = 0;
}

static bool pass_own_pid(const struct paused_process *p, int *fds, int)
{
	fds[0] = eventfd(getpid(), 0);
	return p->n == 4;
}

static eventfd_t tracer_of(pid_t process)
{
	eventfd_t tracer = 0;
	int fd;

	if (pause_process_and_run_as_tracer(process, pass_own_pid, &fd, 1)) {
		eventfd_read(fd, &tracer);
		close(fd);
	}
	return tracer;
}

TEST_F(Pause, ASharedTracerIsReplacedAfterAFailureAndForARepeatedProcess)
{
	const pid_t first = process;

	start();
	pause_share_tracer(true);
	const eventfd_t tracer = tracer_of(first);
	EXPECT_NE(tracer, 0u);
	EXPECT_EQ(tracer_of(process), tracer);
	EXPECT_NE(tracer_of(process), tracer);
	EXPECT_FALSE(pause_process_and_run_as_tracer(first, kill_and_await_first_thread, nullptr, 0));
	EXPECT_EQ(waitpid(first, nullptr, 0), first);
	const eventfd_t last = tracer_of(process);
	EXPECT_NE(last, 0u);
	pause_share_tracer(false);
	EXPECT_EQ(kill((pid_t)last, 0), -1);
}
