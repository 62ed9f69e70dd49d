/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the ptrace() that is preloaded into CRIU, on a real child process and with the other hooks stubbed. */
#include <gtest/gtest.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

extern "C" {
#include "ckpt/events/preload.h"
#include "ckpt/preload/tasks/call_filter.h"
#include "ckpt/preload/tasks/tracee.h"

void blocked_syscall_save_for_thread(pid_t)
{
}
long parking_seize(pid_t tid, long options)
{
	return trace(PTRACE_SEIZE, tid, 0, options);
}
bool vector_registers_save(pid_t)
{
	return true;
}
void blocked_syscall_prepare_restart(pid_t)
{
}
void keep_thread_stopped_after_file_unlock(pid_t)
{
}
void cpu_unpin_and_set_next_tracee_to_pin(pid_t)
{
}
void cpu_pin_tracer_and_tracee(pid_t)
{
}
void cpu_unpin_tracer_and_tracee(void)
{
}
void job_control_save_stop_state(pid_t)
{
}
bool job_control_restore_all_check_tid_detached(pid_t)
{
	return false;
}
void timer_signals_mark_dumped(pid_t, const siginfo_t *, long)
{
}
void timer_signals_save_late_arrivals(pid_t)
{
}
long call_filter_trace_others(enum __ptrace_request, pid_t, long, void *)
{
	return -1;
}
bool workers_is_ptrace_request_redundant(enum __ptrace_request, pid_t)
{
	return false;
}
void workers_detach_children_of(pid_t)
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
