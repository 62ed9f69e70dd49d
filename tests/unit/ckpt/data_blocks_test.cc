/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the block-wise transfer of large files. The copy must equal the original after each iteration, and
 * a malformed stream must not touch files outside the target directory.
 */
#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstring>
#include <fcntl.h>
#include <fstream>
#include <gtest/gtest.h>
#include <random>
#include <sstream>
#include <string>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <thread>
#include <unistd.h>
#include <vector>

extern "C" {
#include "ckpt/datadir/data_int.h"
}

#define PAGE	8192
#define PAGES	512
#define HOLE_AT 100

using std::string;

class Blocks : public ::testing::Test {
      protected:
	string top, from, to, images;
	std::mt19937 random{1};
	string noise; /* its length is not a multiple of the page size */

	void SetUp() override
	{
		char name[] = "/dev/shm/blocks-XXXXXX";

		while (noise.size() < 99991)
			noise.push_back((char)random());
		top = mkdtemp(name);
		from = top + "/from";
		to = top + "/to";
		images = top + "/images";
		for (const string &dir : {from, to, images, from + "/sub"})
			ASSERT_EQ(0, mkdir(dir.c_str(), 0700));
	}
	void TearDown() override
	{
		EXPECT_EQ(0, system(("rm -r " + top).c_str()));
	}
	static void put(const string &path, const string &text)
	{
		std::ofstream(path, std::ios::binary) << text;
	}
	static string got(const string &path)
	{
		std::ostringstream s;

		s << std::ifstream(path, std::ios::binary).rdbuf();
		return s.str();
	}
	string bytes(size_t n)
	{
		string s(noise, random() % noise.size());

		while (s.size() < n)
			s += noise;
		s.resize(n);
		return s;
	}
	static void write_at(const string &path, const string &text, off_t at)
	{
		int fd = open(path.c_str(), O_WRONLY);

		EXPECT_EQ((ssize_t)text.size(), pwrite(fd, text.data(), text.size(), at));
		close(fd);
	}
	static void punch(const string &path, off_t at, off_t len)
	{
		int fd = open(path.c_str(), O_WRONLY);

		EXPECT_EQ(0, fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, len));
		close(fd);
	}
	int take()
	{
		int into = open(to.c_str(), O_PATH | O_DIRECTORY),
		    r = data_block_delta_apply(images.c_str(), 0, into);

		close(into);
		return r;
	}
	off_t sent()
	{
		struct stat st = {};

		stat((images + "/data-0.blocks").c_str(), &st);
		return st.st_size;
	}
	/*
	 * Transfers the changed files, with names in byte order. Files that data_block_delta_write_changed_blocks() declines are
	 * copied whole, as tar would do. Returns the size of the block stream.
	 */
	off_t move(const std::vector<string> &changed, const std::vector<string> &same, bool first)
	{
		std::vector<string> names = changed, tar;
		struct data_blocks *b =
			data_block_delta_begin_round(images.c_str(), top.c_str(), 0, from.c_str(), first);
		struct stat st;
		off_t bytes;

		names.insert(names.end(), same.begin(), same.end());
		std::sort(names.begin(), names.end());
		EXPECT_TRUE(b);
		for (const string &name : names) {
			if (std::count(same.begin(), same.end(), name)) {
				EXPECT_EQ(0, data_block_delta_keep_file_checksums(b, name.c_str()));
				continue;
			}
			int r = data_block_delta_write_changed_blocks(b, name.c_str(), &st);

			EXPECT_GE(r, 0);
			if (r == 0)
				tar.push_back(name);
		}
		EXPECT_EQ(0, data_block_delta_end_round(b));
		bytes = sent();
		EXPECT_EQ(0, take());
		for (const string &name : tar)
			EXPECT_EQ(0, system(("cp -a --remove-destination " + from + "/" + name + " " + to +
					     "/" + name)
						    .c_str()));
		return bytes;
	}
	off_t round(const std::vector<string> &changed, const std::vector<string> &same = {},
		    bool first = false)
	{
		off_t bytes = move(changed, same, first);

		for (const std::vector<string> &names : {changed, same})
			for (const string &name : names)
				EXPECT_TRUE(got(from + "/" + name) == got(to + "/" + name)) << name;
		return bytes;
	}
};

TEST_F(Blocks, SendsOnlyChangedBlocks)
{
	string big = from + "/big", other = from + "/sub/other";
	struct stat st, copy;

	put(big, bytes(PAGES * PAGE + 100));
	put(other, bytes(PAGES * PAGE));
	punch(big, HOLE_AT * PAGE, 50 * PAGE);
	EXPECT_GT(round({"big", "sub/other"}, {}, true), (2 * PAGES - 51) * PAGE);
	ASSERT_EQ(0, chmod(big.c_str(), 04751));
	write_at(big, "x", 7 * PAGE + 5);
	write_at(big, "y", PAGES * PAGE + 5); /* the last block is partial */
	EXPECT_LT(round({"big"}, {"sub/other"}), PAGE + 300);
	ASSERT_EQ(0, stat(big.c_str(), &st));
	ASSERT_EQ(0, stat((to + "/big").c_str(), &copy));
	EXPECT_EQ(st.st_mode, copy.st_mode);
	EXPECT_EQ(st.st_mtim.tv_nsec, copy.st_mtim.tv_nsec);
	EXPECT_NEAR((double)st.st_blocks, (double)copy.st_blocks, 16) << "holes";
	write_at(other, "z", 0);
	EXPECT_LT(round({"sub/other"}, {"big"}), PAGE + 300)
		<< "the blocks are known from an earlier iteration";
	EXPECT_LT(round({"big", "sub/other"}), 300) << "nothing changed";
	EXPECT_GT(round({"big"}, {}, true), (PAGES - 51) * PAGE) << "a new migration sends all blocks";
}

/* A block that was truncated and then extended with zeros differs from the block on the target node. */
TEST_F(Blocks, FileShrinksAndGrows)
{
	string big = from + "/big";

	put(big, bytes(PAGES * PAGE));
	round({"big"}, {}, true);
	for (off_t size :
	     {300 * PAGE + 10, PAGES * PAGE, 200 * PAGE - 1, 200 * PAGE, 199 * PAGE + 1, 900 * PAGE}) {
		ASSERT_EQ(0, truncate(big.c_str(), size));
		EXPECT_LT(round({"big"}), 2 * PAGE);
	}
	ASSERT_EQ(0, truncate(big.c_str(), 150 * PAGE));
	ASSERT_EQ(0, truncate(big.c_str(), 900 * PAGE));
	round({"big"});
}

TEST_F(Blocks, RandomChanges)
{
	std::vector<string> names = {"a", "b", "sub/c"};

	for (const string &name : names)
		put(from + "/" + name, bytes(150 * PAGE));
	round(names, {}, true);
	for (int i = 0; i < 30; i++) {
		std::vector<string> changed, same;

		for (const string &name : names) {
			string path = from + "/" + name;
			struct stat st;
			off_t at;

			if (random() % 3 == 0) {
				same.push_back(name);
				continue;
			}
			changed.push_back(name);
			stat(path.c_str(), &st);
			at = random() % st.st_size;
			switch (random() % 8) {
			case 0:
				ASSERT_EQ(0, truncate(path.c_str(),
						      (100 + random() % 100) * PAGE + random() % 9));
				break;
			case 1:
				punch(path, at, random() % (20 * PAGE));
				break;
			case 2:
				put(path + ".new", bytes(150 * PAGE));
				ASSERT_EQ(0, rename((path + ".new").c_str(), path.c_str()));
				break;
			case 3: /* Files with hard links are left to tar. */
				unlink((path + ".link").c_str());
				ASSERT_EQ(0, link(path.c_str(), (path + ".link").c_str()));
				break;
			case 4:
				unlink((path + ".link").c_str());
				break;
			default:
				write_at(path, bytes(random() % (3 * PAGE)), at);
			}
		}
		round(changed, same);
		ASSERT_FALSE(HasFailure()) << "round " << i;
	}
}

/*
 * Reading a file while it shrinks and grows gives an inconsistent copy. The next iteration must correct the
 * copy.
 */
TEST_F(Blocks, FileChangesDuringTransfer)
{
	string big = from + "/big";

	for (int i = 0; i < 40; i++) {
		std::atomic<bool> stop(false);

		put(big, bytes(200 * PAGE));
		round({"big"}, {}, i == 0);
		std::thread changes([&] {
			for (int page = 199; page > 130 && !stop; page--) {
				EXPECT_EQ(0, truncate(big.c_str(), page * PAGE + 100));
				std::this_thread::sleep_for(std::chrono::microseconds(20));
				EXPECT_EQ(0, truncate(big.c_str(), 200 * PAGE));
			}
		});
		move({"big"}, {}, false);
		stop = true;
		changes.join();
		round({"big"});
		ASSERT_FALSE(HasFailure()) << "round " << i;
	}
}

TEST_F(Blocks, FilesLeftToTar)
{
	string big = from + "/big";

	put(big, bytes(PAGES * PAGE));
	put(from + "/small", "x");
	ASSERT_EQ(0, link(big.c_str(), (from + "/link").c_str()));
	ASSERT_EQ(0, symlink("big", (from + "/symbolic").c_str()));
	EXPECT_EQ(0, round({"big", "link", "small", "symbolic"}, {}, true));
	ASSERT_EQ(0, unlink((from + "/link").c_str()));
	if (setxattr(big.c_str(), "user.x", "x", 1, 0) < 0)
		GTEST_SKIP() << "no attributes in /dev/shm";
	EXPECT_EQ(0, round({"big"}));
}

/* ---- malformed streams ---- */

struct head {
	uint64_t size = 2 * PAGE;
	int64_t mtime_s = 1;
	uint32_t mtime_ns = 1, uid = getuid(), gid = getgid(), mode = 0600, fresh = 0, path = 0;
};
struct piece {
	uint64_t at;
	uint32_t len, hole;
};

class Hostile : public Blocks {
      protected:
	void SetUp() override
	{
		Blocks::SetUp();
		ASSERT_EQ(0, mkdir((top + "/outside").c_str(), 0700));
		ASSERT_EQ(0, mkdir((to + "/dir").c_str(), 0700));
		put(top + "/outside/file", "untouched");
		put(to + "/file", "mine");
		ASSERT_EQ(0, symlink("../outside", (to + "/way").c_str()));
		ASSERT_EQ(0, symlink("../outside/file", (to + "/symbolic").c_str()));
		ASSERT_EQ(0, link((top + "/outside/file").c_str(), (to + "/linked").c_str()));
		ASSERT_EQ(0, mkfifo((to + "/fifo").c_str(), 0600));
	}
	void TearDown() override
	{
		struct stat st;

		EXPECT_EQ("untouched", got(top + "/outside/file"));
		EXPECT_EQ(0, stat((top + "/outside").c_str(), &st));
		EXPECT_EQ(0, system(("[ $(ls " + top + "/outside) = file ]").c_str()));
		EXPECT_EQ(0,
			  system(("[ \"$(ls " + top + " | xargs)\" = 'from images outside to' ]").c_str()));
		Blocks::TearDown();
	}
	template <class T> static string raw(const T &v)
	{
		return string((const char *)&v, sizeof(v));
	}
	static string stream(const string &path, head h = {}, const std::vector<piece> &pieces = {{0, 5, 0}})
	{
		string s;

		h.path = h.path ?: (uint32_t)path.size();
		s = raw(h) + path;
		for (const piece &p : pieces)
			s += raw(p) + string(p.hole ? 0 : std::min(p.len, 1U << 20), 'x');
		return s + raw(piece{});
	}
	int take(const string &text)
	{
		put(images + "/data-0.blocks", text);
		return Blocks::take();
	}
};

TEST_F(Hostile, Paths)
{
	const string long_name(NAME_MAX + 1, 'a');
	head fresh;

	fresh.fresh = 1;
	for (const string &path :
	     {string(), string("."), string(".."), string("../outside/file"), string("../outside/new"),
	      string("dir/../../outside/file"), string("dir/./x"), string("dir//x"), string("x/"),
	      string("/new"), top + "/outside/file", string("way/file"), string("way/new"), string("dir"),
	      string("file/new"), string("new\0x", 5), long_name}) {
		EXPECT_EQ(-EBADMSG, take(stream(path))) << path;
		EXPECT_EQ(-EBADMSG, take(stream(path, fresh))) << path << ", fresh";
	}
	for (const char *path : {"symbolic", "linked", "fifo", "new"})
		EXPECT_EQ(-EBADMSG, take(stream(path))) << path;
	for (const char *path : {"symbolic", "linked", "fifo", "new", "new.dir/new"}) {
		EXPECT_EQ(0, take(stream(path, fresh))) << path << " is replaced";
		EXPECT_EQ(2 * PAGE, (int)got(to + "/" + path).size());
	}
}

TEST_F(Hostile, Sizes)
{
	const std::vector<piece> bad = {{2 * PAGE, 1, 0},     {2 * PAGE + 1, 0, 0}, {2 * PAGE - 1, 2, 0},
					{2 * PAGE - 1, 2, 1}, {0, 2 * PAGE + 1, 0}, {0, UINT32_MAX, 0},
					{0, UINT32_MAX, 1},   {UINT64_MAX, 1, 0},   {UINT64_MAX - 1, 4, 1},
					{1ULL << 63, PAGE, 0}};
	head h;

	for (const piece &p : bad)
		EXPECT_EQ(-EBADMSG, take(stream("file", h, {p}))) << p.at << " " << p.len;
	h.size = 1 << 30;
	EXPECT_EQ(-EBADMSG, take(stream("file", h, {{0, (256 << 10) + 1, 0}}))) << "larger than the buffer";
	h.size = 1ULL << 63;
	EXPECT_EQ(-EBADMSG, take(stream("file", h)));
	h = {};
	h.mtime_ns = 1000000000;
	EXPECT_EQ(-EBADMSG, take(stream("file", h)));
	for (uint32_t len : {(uint32_t)PATH_MAX, UINT32_MAX, 200U}) {
		h = {};
		h.path = len;
		EXPECT_EQ(-EBADMSG, take(stream("file", h))) << len;
	}
}

TEST_F(Hostile, TruncatedAtEveryOffset)
{
	string whole = stream("file", {}, {{0, 5, 0}, {100, 50, 1}, {200, 30, 0}});

	for (size_t n = 1; n < whole.size(); n++)
		ASSERT_EQ(-EBADMSG, take(whole.substr(0, n))) << n;
	EXPECT_EQ(0, take(""));
	EXPECT_EQ(0, take(whole + whole));
	EXPECT_EQ("xxxxx", got(to + "/file").substr(0, 5));
}

TEST_F(Hostile, Damaged)
{
	const string whole = stream("dir/file", {}, {{0, 5, 0}, {100, 50, 1}}) + stream("file");

	put(to + "/dir/file", "mine, too");
	for (int i = 0; i < 3000; i++) {
		string s = whole;

		for (int k = random() % 3; k >= 0; k--)
			s[random() % s.size()] = (char)random();
		take(s);
	}
}
