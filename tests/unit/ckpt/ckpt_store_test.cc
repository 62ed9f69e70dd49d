/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests incremental checkpoints: versions share unchanged image files, yet each can be restored without the
 * others.
 */
#include <cstdio>
#include <fstream>
#include <gtest/gtest.h>
#include <string>
#include <sys/stat.h>
#include <unistd.h>

extern "C" {
#include "ckpt/images/checkpoints.h"
#include "ckpt/images/images.h"
#include "userland/lib/proto/formats/manifest.h"
}

class Kept : public ::testing::Test {
      protected:
	std::string top, dir, to;
	char error[CKPT_ERROR_MAX] = "";
	struct ckpt_sealed sealed = {};
	unsigned int rounds = 0;
	uint64_t bytes = 0;

	void SetUp() override
	{
		char name[] = "/tmp/kept-XXXXXX";

		top = mkdtemp(name);
		dir = top + "/.app";
		to = top + "/to";
		ASSERT_EQ(0, ckpt_image_dir_create(dir.c_str()));
	}
	void TearDown() override
	{
		EXPECT_EQ(0, system(("rm -r " + top).c_str()));
	}
	std::string version(unsigned int n)
	{
		return top + "/" + std::to_string(n);
	}
	static void put(const std::string &path, const std::string &text)
	{
		std::ofstream(path) << text;
	}
	static std::string got(const std::string &path)
	{
		std::ifstream f(path);

		return std::string(std::istreambuf_iterator<char>(f), {});
	}
	/*
	 * Writes fake dump output (memory and per-dump metadata) for pre-copy iteration `round`, or for the
	 * final dump if `round` is 0.
	 */
	void images(unsigned int round, const std::string &memory)
	{
		std::string path = round ? dir + "/" + std::to_string(round) : dir;

		mkdir(path.c_str(), 0700);
		put(path + "/pages-1.img", memory);
		put(path + "/pagemap-1.img", "map of " + memory);
		put(path + "/inventory.img", "i");
		if (!round)
			put(path + "/core-1.img", "core of " + memory);
	}
	int seal(unsigned int number)
	{
		json_t *about = json_pack("{ss}", "app", "app");
		int err = ckpt_seal(dir.c_str(), version(number).c_str(), about, &sealed, error);

		json_decref(about);
		return err;
	}
	int share(unsigned int number)
	{
		EXPECT_EQ(0, ckpt_image_dir_create(dir.c_str()));
		return ckpt_share(version(number).c_str(), sealed.crc, dir.c_str());
	}
	int load(unsigned int number)
	{
		EXPECT_EQ(0, ckpt_image_dir_create(to.c_str()));
		return ckpt_load(version(number).c_str(), to.c_str(), &rounds, &bytes, error);
	}
	/*
	 * Creates a version with one new pre-copy iteration on top of the previous version, if there is
	 * one.
	 */
	void next(unsigned int number, const std::string &memory)
	{
		int n = number > 1 ? share(number - 1) : 0;

		ASSERT_GE(n, 0);
		images((unsigned int)n + 1, memory);
		images(0, "last " + memory);
		ASSERT_EQ(0, seal(number)) << error;
		ASSERT_EQ(number, sealed.number);
	}
};

TEST_F(Kept, FullCheckpointUsesOldFormat)
{
	images(0, "memory");
	ASSERT_EQ(0, seal(1)) << error;
	EXPECT_NE(std::string::npos, got(version(1) + "/" CKPT_MANIFEST).find("\"netssi\": 1"));
	ASSERT_EQ(0, load(1)) << error;
	EXPECT_EQ(0U, rounds);
	EXPECT_EQ("memory", got(to + "/pages-1.img"));
	EXPECT_EQ("core of memory", got(to + "/core-1.img"));
	EXPECT_EQ(0, share(1)) << "no change tracking without pre-copy iterations";
}

TEST_F(Kept, VersionsAreSelfContained)
{
	struct stat a, b;

	next(1, std::string(1000, 'a'));
	EXPECT_GT(sealed.bytes, 2000U);
	next(2, "b");
	EXPECT_LT(sealed.bytes, 200U) << "only new data is written";
	next(3, "c");
	ASSERT_EQ(0, stat((version(1) + "/1/pages-1.img").c_str(), &a));
	ASSERT_EQ(0, stat((version(3) + "/1/pages-1.img").c_str(), &b));
	EXPECT_EQ(a.st_ino, b.st_ino);
	ckpt_image_dir_remove(version(1).c_str());
	ckpt_image_dir_remove(version(2).c_str());
	ASSERT_EQ(0, load(3)) << error;
	EXPECT_EQ(5U, rounds);
	EXPECT_EQ(std::string(1000, 'a'), got(to + "/1/pages-1.img"));
	EXPECT_EQ("last b", got(to + "/parent/parent/pages-1.img"));
	EXPECT_EQ("c", got(to + "/parent/pages-1.img"));
	EXPECT_EQ("last c", got(to + "/pages-1.img"));
}

TEST_F(Kept, ErrorNamesDamagedFile)
{
	next(1, std::string(1000, 'a'));
	next(2, "b");
	put(version(2) + "/1/pages-1.img", std::string(1000, 'x'));
	EXPECT_EQ(-EBADMSG, load(2));
	EXPECT_STREQ("the checkpoint is damaged: pages-1.img of version 1 has the wrong size or checksum",
		     error);
	unlink((version(2) + "/1/pages-1.img").c_str());
	EXPECT_EQ(-ENOENT, load(2));
	EXPECT_STREQ("the checkpoint is incomplete: pages-1.img of version 1 is missing", error);
	EXPECT_EQ(0, system(("rm -r " + version(2) + "/2").c_str()));
	EXPECT_NE(0, load(2));
}

TEST_F(Kept, ModifiedVersionIsNotShared)
{
	next(1, std::string(1000, 'a'));
	truncate((version(1) + "/1/pages-1.img").c_str(), 999);
	EXPECT_EQ(0, share(1)) << "cut short";
	EXPECT_NE(0, access((dir + "/1").c_str(), F_OK));
	sealed.crc++;
	EXPECT_EQ(0, share(1)) << "another manifest";
	EXPECT_EQ(0, share(7)) << "removed";
}

TEST_F(Kept, PeriodicFullCheckpoint)
{
	unsigned int whole = 0, number = 1;

	for (next(1, std::string(10000, 'a')); number < 100; next(number, "b")) {
		number++;
		whole = share(number - 1) == 0 ? number : 0;
		if (whole)
			break;
	}
	EXPECT_GT(whole, 10U);
	EXPECT_LT(whole, 50U);
}

TEST_F(Kept, FullCheckpointWhenMostChanges)
{
	next(1, std::string(1000, 'a'));
	next(2, std::string(1100, 'b'));
	EXPECT_EQ(0, share(2));
}

TEST_F(Kept, SkipsVersionNumberInUse)
{
	next(1, "a");
	mkdir(version(2).c_str(), 0700);
	put(version(2) + "/mine", "");
	ckpt_image_dir_create(dir.c_str());
	images(0, "memory");
	ASSERT_EQ(0, seal(2)) << error;
	EXPECT_EQ(3U, sealed.number);
}

TEST_F(Kept, LargeFilesAreLinkedNotCopied)
{
	struct stat st;

	images(0, "memory");
	put(dir + "/shm.tar", "shared memory");
	put(dir + "/ghost-file-1.img", "a file without a name");
	ASSERT_EQ(0, seal(1)) << error;
	ASSERT_EQ(0, load(1)) << error;
	for (const char *name : {"pages-1.img", "shm.tar", "ghost-file-1.img", "core-1.img"}) {
		ASSERT_EQ(0, lstat((to + "/" + name).c_str(), &st)) << name;
		EXPECT_EQ(std::string(name) != "core-1.img", S_ISLNK(st.st_mode)) << name;
		EXPECT_EQ(got(version(1) + "/" + name), got(to + "/" + name)) << name;
	}
}

TEST_F(Kept, PruneKeepsOtherApplications)
{
	for (unsigned int n = 1; n <= 5; n++) {
		ASSERT_EQ(0, ckpt_image_dir_create(dir.c_str()));
		images(0, "memory");
		ASSERT_EQ(0, seal(n)) << error;
	}
	put(version(1) + "/" CKPT_MANIFEST, "{\"app\": \"other\"}");
	put(version(3) + "/" CKPT_MANIFEST, "{\"app\": \"other\"}");
	ckpt_prune(top.c_str(), "app", 5, 2);
	for (unsigned int n = 1; n <= 5; n++)
		EXPECT_EQ(n != 2, access(version(n).c_str(), F_OK) == 0) << n;
	EXPECT_NE(0, access(dir.c_str(), F_OK)) << "the staging directory must be removed";
}

TEST_F(Kept, ALinkIsRemovedAndNotFollowed)
{
	std::string other = top + "/other";

	ASSERT_EQ(0, mkdir(other.c_str(), 0700));
	put(other + "/mine", "mine");
	ckpt_image_dir_remove(dir.c_str());
	ASSERT_EQ(0, symlink(other.c_str(), dir.c_str()));
	ASSERT_EQ(0, ckpt_image_dir_create(dir.c_str()));
	EXPECT_EQ("mine", got(other + "/mine"));
	images(0, "memory");
	EXPECT_NE(0, access((other + "/pages-1.img").c_str(), F_OK));
}
