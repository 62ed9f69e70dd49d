/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the ptrace() that is preloaded into CRIU, on a real child process and with the other hooks stubbed. */
#include <gtest/gtest.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

extern "C" {
#include "ckpt/events/preload.h"
#include "ckpt/preload/tracee.h"

void blocked_call_record(pid_t)
{
}
bool vector_registers_save(pid_t)
{
	return true;
}
void blocked_call_resume(pid_t)
{
}
void released_locks_keep_stopped(pid_t)
{
}
void same_cpu_registers_set(pid_t)
{
}
void pin_to_tracee_cpu(pid_t)
{
}
void unpin_from_tracee_cpu(void)
{
}
void stop_report_record(pid_t)
{
}
bool stop_report_released(pid_t)
{
	return false;
}
void timer_signals_dumped(pid_t, const siginfo_t *, long)
{
}
void timer_signals_record(pid_t)
{
}
bool workers_have_requested(enum __ptrace_request, pid_t)
{
	return false;
}
void workers_release(pid_t)
{
}
}

class Tracee : public ::testing::Test {
      protected:
	pid_t child = 0;

	/* The child raises a harmless signal again and again. */
	void SetUp() override
	{
		child = fork();
		ASSERT_GE(child, 0);
		while (!child)
			raise(SIGURG);
	}
	void TearDown() override
	{
		unsetenv(EVENTS_LOAD_ENV);
		if (child > 0 && kill(child, SIGKILL) == 0)
			waitpid(child, nullptr, 0);
	}
	int next_stop()
	{
		int status = 0;

		EXPECT_EQ(child, waitpid(child, &status, __WALL));
		return status >> 8;
	}
};

/* A thread that is seized but not interrupted is in the same state as one whose interrupt was lost. */
TEST_F(Tracee, StopsAfterSignalIsPassedOn)
{
	ASSERT_EQ(0, ptrace(PTRACE_SEIZE, child, 0L, 0L));
	ASSERT_EQ(SIGURG, next_stop());
	ASSERT_EQ(0, ptrace(PTRACE_CONT, child, 0L, (long)SIGURG));
	EXPECT_EQ(SIGTRAP | PTRACE_EVENT_STOP << 8, next_stop());
}

TEST_F(Tracee, RunsAfterSignalIsPassedOnInRestore)
{
	setenv(EVENTS_LOAD_ENV, "/images", 1);
	ASSERT_EQ(0, ptrace(PTRACE_SEIZE, child, 0L, 0L));
	ASSERT_EQ(SIGURG, next_stop());
	ASSERT_EQ(0, ptrace(PTRACE_CONT, child, 0L, (long)SIGURG));
	EXPECT_EQ(SIGURG, next_stop());
}

/* CRIU resumes a thread in this way to run its parasite code. */
TEST_F(Tracee, RunsAfterResumeWithoutSignal)
{
	ASSERT_EQ(0, ptrace(PTRACE_SEIZE, child, 0L, 0L));
	ASSERT_EQ(SIGURG, next_stop());
	ASSERT_EQ(0, ptrace(PTRACE_CONT, child, 0L, 0L));
	EXPECT_EQ(SIGURG, next_stop());
}
