/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests which files count as a program's executables and libraries, and that they stay readable after a
 * package upgrade or after the program exits.
 */
#include <cerrno>
#include <csignal>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <functional>
#include <gtest/gtest.h>
#include <sched.h>
#include <string>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <vector>

extern "C" {
#include "userland/netd/system/store/program_files.h"
}

using std::string;

class ProgramFiles : public ::testing::Test {
      protected:
	string group, packages, store;
	struct program_files files = {};
	std::vector<pid_t> inits;

	void SetUp() override
	{
		char dir[] = "/tmp/program-XXXXXX", opt[] = "/opt/program-XXXXXX";

		if (getuid() != 0 || access("/opt", W_OK) < 0)
			GTEST_SKIP() << "needs root";
		group = mkdtemp(dir);
		packages = mkdtemp(opt);
		store = group + "/store";
		chmod(packages.c_str(), 0755);
	}
	void TearDown() override
	{
		end();
		program_files_free(&files);
		if (!group.empty())
			std::filesystem::remove_all(group);
		if (!packages.empty())
			std::filesystem::remove_all(packages);
	}

	string package(const string &name, const string &content) const
	{
		const string path = packages + "/" + name;

		std::ofstream(path + ".new") << content;
		chmod((path + ".new").c_str(), 0644);
		rename((path + ".new").c_str(), path.c_str());
		return path;
	}
	/*
	 * Runs `does` in the second process of a new PID namespace, like an application, and lists that
	 * process in a fake cgroup.
	 */
	void program(const std::function<void()> &does)
	{
		int ready[2];
		pid_t pid = 0;

		ASSERT_EQ(0, pipe2(ready, O_CLOEXEC));
		inits.push_back(fork());
		if (!inits.back()) {
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			if (unshare(CLONE_NEWPID) < 0)
				_exit(1);
			if (fork()) { /* The child is PID 1; its exit kills the namespace. */
				for (;;)
					pause();
			}
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			pid = fork();
			if (pid)
				for (;;)
					pause();
			does();
			char self[32] = "";
			if (readlink("/proc/self", self, sizeof(self) - 1) < 0 ||
			    write(ready[1], self, sizeof(self)) < 0)
				_exit(1);
			for (;;)
				pause();
		}
		close(ready[1]);
		char self[32] = "";
		ASSERT_EQ((ssize_t)sizeof(self), read(ready[0], self, sizeof(self)));
		close(ready[0]);
		std::ofstream(group + "/cgroup.procs", std::ios::app) << self << "\n";
	}
	void end()
	{
		for (pid_t init : inits) {
			kill(init, SIGKILL);
			waitpid(init, NULL, 0);
		}
		inits.clear();
		for (int i = 0; i < 1000 && is_alive(); i++)
			usleep(1000);
	}
	bool is_alive() const
	{
		string pid;

		std::ifstream(group + "/cgroup.procs") >> pid;
		return !pid.empty() && access(("/proc/" + pid + "/maps").c_str(), F_OK) == 0 &&
		       std::filesystem::exists("/proc/" + pid + "/exe");
	}
	const struct program_file *find(const string &path)
	{
		for (size_t i = 0; i < files.n; i++)
			if (path == files.list[i].path)
				return &files.list[i];
		return nullptr;
	}
	void look()
	{
		program_files_free(&files);
		program_files_read(group.c_str(), store.c_str(), &files);
	}
	bool more()
	{
		return program_files_rescan(group.c_str(), store.c_str(), &files);
	}
	static void maps(const string &path, int prot = PROT_READ, int flags = MAP_PRIVATE)
	{
		int fd = open(path.c_str(), prot & PROT_WRITE ? O_RDWR : O_RDONLY);

		if (mmap(NULL, 1, prot, flags, fd, 0) == MAP_FAILED)
			_exit(1);
		close(fd);
	}
	static string content(const struct program_file *f)
	{
		char text[64] = "";
		int fd = program_file_open(f);

		if (fd < 0)
			return strerror(-fd);
		EXPECT_LE(0, read(fd, text, sizeof(text) - 1));
		close(fd);
		return text;
	}
};

TEST_F(ProgramFiles, ListsMappedAndReadOnlyFiles)
{
	const string mapped = package("mapped", "m"), read = package("read", "r"),
		     written = package("written", "w"), shared = package("shared", "s"),
		     users = package("users", "u"), unused = package("unused", "x");

	ASSERT_EQ(0, chown(users.c_str(), 7, 7));
	program([&] {
		maps(mapped);
		maps(shared, PROT_READ | PROT_WRITE, MAP_SHARED);
		maps(users);
		if (open(read.c_str(), O_RDONLY) < 0 || open(written.c_str(), O_RDWR) < 0)
			_exit(1);
	});
	look();
	ASSERT_TRUE(find(mapped) && find(read));
	EXPECT_EQ(mapped, find(mapped)->image);
	EXPECT_FALSE(find(mapped)->unlinked);
	for (const string &other : {written, shared, users, unused})
		EXPECT_EQ(nullptr, find(other)) << other;
	EXPECT_EQ(0, program_files_digest(&files));
}

TEST_F(ProgramFiles, FileReplacedBeforeScan)
{
	const string path = package("library", "old");

	program([&] { maps(path); });
	package("library", "new");
	look();
	ASSERT_TRUE(find(path));
	EXPECT_TRUE(find(path)->unlinked);
	EXPECT_EQ(0, strncmp(find(path)->image, "file[", 5)) << find(path)->image;
	EXPECT_EQ("old", content(find(path)));
}

/* A process may exit after the scan, as a database worker does when its client disconnects. */
TEST_F(ProgramFiles, ProcessExitsAfterScan)
{
	const string path = package("library", "lib"), replaced = package("replaced", "old");

	program([&] {
		maps(path);
		maps(replaced);
	});
	package("replaced", "new");
	look();
	end();
	ASSERT_TRUE(find(path) && find(replaced));
	EXPECT_EQ("lib", content(find(path)));
	EXPECT_EQ("old", content(find(replaced)));
	EXPECT_EQ(0, program_files_digest(&files));
}

/* The process exited before the scan, but a supervisor had recorded its files. */
TEST_F(ProgramFiles, ProcessExitedBeforeScan)
{
	const string
		path = package(
			"a file with a name that is longer than that of a link in the directory of a process",
			"lib"),
		users = package("users", "u");
	struct stat st;

	ASSERT_EQ(0, chown(users.c_str(), 7, 7));
	ASSERT_EQ(0, stat(path.c_str(), &st));
	program([] {});
	look();
	program_files_add(&files, store.c_str(), path.c_str(), st.st_ino + 1);
	EXPECT_EQ(nullptr, find(path)) << "the path refers to another inode";
	for (int i = 0; i < 2; i++)
		program_files_add(&files, store.c_str(), path.c_str(), st.st_ino);
	ASSERT_TRUE(find(path));
	EXPECT_EQ(find(path), &files.list[files.n - 1]);
	EXPECT_EQ("lib", content(find(path)));
	ASSERT_EQ(0, stat(users.c_str(), &st));
	program_files_add(&files, store.c_str(), users.c_str(), st.st_ino);
	EXPECT_EQ(nullptr, find(users));
}

TEST_F(ProgramFiles, RescanFindsNewProcesses)
{
	const string path = package("library", "lib"), called = package("called", "c");

	program([&] { maps(path); });
	EXPECT_FALSE(more()) << "the process has only just started";
	const size_t n = files.n;
	usleep(300000);
	EXPECT_FALSE(more());
	EXPECT_EQ(n, files.n) << "each file once";
	program([&] { maps(called); });
	EXPECT_TRUE(more());
	EXPECT_TRUE(find(called));
}

TEST_F(ProgramFiles, FileReplacedAfterScan)
{
	const string path = package("library", "old");

	program([&] { maps(path); });
	look();
	package("library", "new");
	ASSERT_TRUE(find(path));
	EXPECT_EQ("old", content(find(path)));
	end();
	EXPECT_EQ(strerror(ESTALE), content(find(path)));
	EXPECT_EQ(-ESTALE, program_files_digest(&files));
}
