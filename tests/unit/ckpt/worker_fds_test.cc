/* SPDX-License-Identifier: GPL-2.0 */
/* Tests how a restored process in a nested PID namespace takes descriptors. This process also acts as the worker. */
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>

static int inherited = -1;

extern "C" {
#include "ckpt/criu/worker_fds.h"

bool nested_pids(void)
{
	return true;
}

int inherit_fd_lookup_id(const char *)
{
	return dup(inherited);
}
}

class WorkerFds : public testing::Test {
      protected:
	int handle = -1, file = memfd_create("file", 0);

	void inherit(int fd)
	{
		ASSERT_GE(inherited = fd, 0);
		ASSERT_GE(handle = worker_fds_open(getpid()), 0);
	}

	void expect_file_is_taken()
	{
		const int taken = worker_fds_take(handle, file);
		struct stat ours, theirs;

		ASSERT_EQ(0, fstat(taken, &ours));
		ASSERT_EQ(0, fstat(file, &theirs));
		EXPECT_EQ(theirs.st_ino, ours.st_ino);
		EXPECT_EQ(FD_CLOEXEC, fcntl(taken, F_GETFD));
		close(taken);
	}

	int error_of_taking(int fd) const
	{
		return worker_fds_take(handle, fd) < 0 ? errno : 0;
	}

	void TearDown() override
	{
		close(handle);
		close(inherited);
		close(file);
	}
};

TEST_F(WorkerFds, AClosedDescriptorFailsOnlyItsOwnRequest)
{
	inherit(worker_fds_serve());
	EXPECT_EQ(EBADF, error_of_taking(999));
	EXPECT_EQ(EBADF, error_of_taking(-1));
	expect_file_is_taken();
}

TEST_F(WorkerFds, AFullTableIsReported)
{
	struct rlimit limit;

	inherit(worker_fds_serve());
	expect_file_is_taken(); /* the thread has received the handle's other end */
	ASSERT_EQ(0, getrlimit(RLIMIT_NOFILE, &limit));
	const struct rlimit none = {0, limit.rlim_max};

	ASSERT_EQ(0, setrlimit(RLIMIT_NOFILE, &none));
	const int error = error_of_taking(file);

	ASSERT_EQ(0, setrlimit(RLIMIT_NOFILE, &limit));
	EXPECT_EQ(EMFILE, error);
	expect_file_is_taken();
}

TEST_F(WorkerFds, AProcessThatEndsDoesNotAffectTheOthers)
{
	inherit(worker_fds_serve());
	close(worker_fds_open(getpid()));
	expect_file_is_taken();
}
