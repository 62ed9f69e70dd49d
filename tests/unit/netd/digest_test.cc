/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests file digests: the values are correct, a file is read only once, and a digest is never cached if the
 * file may have changed.
 */
#include <cerrno>
#include <ctime>
#include <fcntl.h>
#include <functional>
#include <gtest/gtest.h>
#include <string>
#include <sys/stat.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

extern "C" {
#include "userland/netd/system/store/digest.h"
}

#define OF_ABC	   "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
#define OF_NOTHING "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

static time_t later;			/* seconds added to the clock */
static thread_local ssize_t bytes;	/* bytes read by pread() */
static std::function<void()> meanwhile; /* called once, at the first read */

extern "C" {
ssize_t __real_pread(int fd, void *data, size_t size, off_t at);
int __real_clock_gettime(clockid_t clock, struct timespec *now);

ssize_t __wrap_pread(int fd, void *data, size_t size, off_t at)
{
	ssize_t n = __real_pread(fd, data, size, at);

	bytes += n;
	if (meanwhile)
		std::exchange(meanwhile, nullptr)();
	return n;
}
int __wrap_clock_gettime(clockid_t clock, struct timespec *now)
{
	int err = __real_clock_gettime(clock, now);

	now->tv_sec += later;
	return err;
}
}

class Digest : public ::testing::Test {
      protected:
	std::string top;

	void SetUp() override
	{
		char dir[] = "/tmp/digest-XXXXXX";

		top = mkdtemp(dir);
		later = 0;
	}
	void TearDown() override
	{
		EXPECT_EQ(0, system(("rm -rf " + top).c_str()));
	}
	/* Creates a file and returns a read-write descriptor. */
	int file(const std::string &name, const std::string &text)
	{
		int fd = open((top + "/" + name).c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

		EXPECT_EQ((ssize_t)text.size(), write(fd, text.data(), text.size()));
		return fd;
	}
	static std::string of(int fd)
	{
		char text[DIGEST_SIZE] = "none";

		bytes = 0;
		EXPECT_EQ(0, digest_of(fd, text));
		EXPECT_TRUE(digest_is_valid(text));
		return text;
	}
};

TEST_F(Digest, KnownValues)
{
	int abc = file("abc", "abc"), nothing = file("nothing", "");

	lseek(abc, 1, SEEK_SET);
	EXPECT_EQ(OF_ABC, of(abc));
	EXPECT_EQ(1, lseek(abc, 0, SEEK_CUR));
	EXPECT_EQ(OF_NOTHING, of(nothing));
	close(abc);
	close(nothing);
}

TEST_F(Digest, AFileIsReadOnce)
{
	int fd = file("a", "abc");

	later = 2;
	EXPECT_EQ(OF_ABC, of(fd));
	EXPECT_EQ(3, bytes);
	EXPECT_EQ(OF_ABC, of(fd));
	EXPECT_EQ(0, bytes);
	ASSERT_EQ(0, ftruncate(fd, 0));
	EXPECT_EQ(OF_NOTHING, of(fd));
	close(fd);
}

/* A recently changed file is not cached, because the next change may get the same timestamp. */
TEST_F(Digest, RecentlyChangedFileIsNotCached)
{
	int fd = file("a", "abd");

	of(fd);
	of(fd);
	EXPECT_EQ(3, bytes);
	ASSERT_EQ(1, pwrite(fd, "c", 1, 2));
	EXPECT_EQ(OF_ABC, of(fd));
	EXPECT_EQ(3, bytes);
	close(fd);
}

TEST_F(Digest, FileChangedDuringReadIsNotCached)
{
	int fd = file("a", "abcd");

	later = 2;
	meanwhile = [&] { ASSERT_EQ(0, ftruncate(fd, 3)); };
	of(fd);
	ASSERT_EQ(0, ftruncate(fd, 4));
	ASSERT_EQ(0, ftruncate(fd, 3));
	EXPECT_EQ(OF_ABC, of(fd));
	EXPECT_EQ(3, bytes);
	close(fd);
}

TEST_F(Digest, ManyFilesAndThreads)
{
	std::vector<std::pair<int, std::string>> files;
	std::vector<std::thread> threads;

	for (int i = 0; i < 500; i++)
		files.push_back({file(std::to_string(i), "file " + std::to_string(i)), ""});
	for (auto &f : files)
		f.second = of(f.first);
	later = 2;
	for (int i = 0; i < 4; i++)
		threads.emplace_back([&] {
			for (auto &f : files)
				EXPECT_EQ(f.second, of(f.first));
			for (auto &f : files) {
				EXPECT_EQ(f.second, of(f.first));
				EXPECT_EQ(0, bytes);
			}
		});
	for (auto &t : threads)
		t.join();
	for (auto &f : files)
		close(f.first);
}

TEST_F(Digest, RegularFilesOnly)
{
	int dir = open(top.c_str(), O_RDONLY | O_DIRECTORY), name = open("/proc/self/exe", O_PATH);
	char text[DIGEST_SIZE];

	EXPECT_EQ(-EINVAL, digest_of(dir, text));
	EXPECT_STREQ("", text);
	EXPECT_EQ(-EBADF, digest_of(name, text));
	close(dir);
	close(name);
}

TEST(DigestText, SafeAsPathComponent)
{
	std::string abc = OF_ABC;

	EXPECT_TRUE(digest_is_valid(OF_ABC));
	EXPECT_FALSE(digest_is_valid(""));
	EXPECT_FALSE(digest_is_valid(abc.substr(1).c_str()));
	EXPECT_FALSE(digest_is_valid((abc + "0").c_str()));
	EXPECT_FALSE(digest_is_valid((abc + "/").c_str()));
	EXPECT_FALSE(digest_is_valid(("../" + abc.substr(3)).c_str()));
	EXPECT_FALSE(digest_is_valid(("BA" + abc.substr(2)).c_str()));
}
