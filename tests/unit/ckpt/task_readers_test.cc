// SPDX-License-Identifier: GPL-2.0
/*
 * Checks that the processes of a node share the iterators over threads, and can read them at the same time. The
 * test needs root and is run by check-net.
 */
#include <gtest/gtest.h>

#include <bpf/bpf.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <functional>
#include <vector>

extern "C" {
#include "ckpt/task/state.h"
#include "userland/lib/bpf/kept_programs.h"
#include "userland/lib/bpf/inspect/task_state.h"
}

namespace {

constexpr int PINS = 5, READERS = 8, READS = 3000;

/* Each test has an empty BPF file system. Only its children load programs, because a process loads them once. */
class TaskReaders : public testing::Test {
      protected:
	void SetUp() override
	{
		ASSERT_EQ(0, unshare(CLONE_NEWNS));
		ASSERT_EQ(0, mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr));
		ASSERT_EQ(0, mount("bpf", "/sys/fs/bpf", "bpf", 0, nullptr));
	}
};

struct Child {
	pid_t pid;
	int result;
};

Child start(const std::function<unsigned int()> &fn)
{
	int ends[2];
	pid_t pid = pipe(ends) < 0 ? -1 : fork();

	if (pid == 0) {
		const unsigned int result = fn();

		_exit(write(ends[1], &result, sizeof(result)) < 0);
	}
	close(ends[1]);
	return {pid, ends[0]};
}

unsigned int finish(Child child)
{
	unsigned int result = 0;

	EXPECT_EQ((ssize_t)sizeof(result), read(child.result, &result, sizeof(result)));
	close(child.result);
	waitpid(child.pid, nullptr, 0);
	return result;
}

unsigned int id_in_new_process()
{
	return finish(start(task_flags_reader));
}

std::vector<std::string> pins()
{
	std::vector<std::string> all;

	for (const auto &entry : std::filesystem::directory_iterator("/sys/fs/bpf"))
		if (entry.path().string().rfind(KEPT_PROGRAMS, 0) == 0)
			all.push_back(entry.path());
	return all;
}

/* Returns the number of reads that described this process correctly from the first attribute to the last. */
unsigned int read_self(mode_t mask)
{
	task_readers readers;
	unsigned int right = 0;

	umask(mask);
	if (task_readers_load(&readers) < 0 || setgid(mask) < 0)
		return 0;
	for (int i = 0; i < READS; i++) {
		task_snapshot self = {};

		right += task_snapshot_read_from_kernel(&self, readers.threads, getpid()) == 0 &&
			 self.threads == 1 && self.thread->outer_pid == getpid() &&
			 self.thread->value[ATTR_GID] == mask && self.thread->value[ATTR_UMASK] == mask &&
			 self.thread->value[ATTR_MDWE] == 0;
		task_snapshot_free(&self);
	}
	return right;
}

TEST_F(TaskReaders, OutliveTheirFirstUser)
{
	const unsigned int id = id_in_new_process();

	EXPECT_NE(0u, id);
	EXPECT_EQ(id, id_in_new_process());
	EXPECT_EQ(PINS, kept_programs_remove());
	EXPECT_TRUE(pins().empty());
	EXPECT_NE(id, id_in_new_process());
}

TEST_F(TaskReaders, ReplaceThoseOfAnotherBuild)
{
	const unsigned int id = id_in_new_process();

	for (const std::string &pin : pins())
		std::filesystem::rename(pin, std::string(KEPT_PROGRAMS "task_state-other-") + pin.back());
	EXPECT_NE(id, id_in_new_process());
	EXPECT_EQ(size_t{PINS}, pins().size());
	EXPECT_FALSE(std::filesystem::exists(KEPT_PROGRAMS "task_state-other-0"));
}

TEST_F(TaskReaders, CompleteThePinsOfAKilledProcess)
{
	id_in_new_process();
	ASSERT_EQ(size_t{PINS}, pins().size());
	std::filesystem::remove(pins()[1]);
	EXPECT_EQ((unsigned int)READS, finish(start([] { return read_self(1); })));
	EXPECT_EQ(size_t{PINS}, pins().size());
}

TEST_F(TaskReaders, WorkWithoutBpfFileSystem)
{
	ASSERT_EQ(0, mount("tmpfs", "/sys/fs/bpf", "tmpfs", MS_RDONLY, nullptr));
	EXPECT_NE(0u, id_in_new_process());
	EXPECT_EQ(0, kept_programs_remove());
}

TEST_F(TaskReaders, KeepConcurrentReadersApart)
{
	std::vector<Child> children;

	id_in_new_process();
	for (mode_t mask = 1; mask <= READERS; mask++)
		children.push_back(start([mask] { return read_self(mask); }));
	for (Child child : children)
		EXPECT_EQ((unsigned int)READS, finish(child));
}

} // namespace
