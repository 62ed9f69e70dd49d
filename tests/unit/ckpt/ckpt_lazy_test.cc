/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the selection of pages for lazy (post-copy) restore. After the images of the pre-copy iterations
 * are marked, either CRIU or the lazy-page server must find the latest content of every page. An
 * independent image reader stands in for CRIU.
 */
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <map>
#include <random>
#include <set>
#include <string>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <vector>

#include "tests/unit/ckpt/criu_images.h"

extern "C" {
#include "ckpt/images/images.h"
#include "ckpt/memory/lazy.h"
#include "ckpt/memory/pagemap.h"
}

#define PAGE	 4096ULL
#define HEAP	 0x10000ULL
#define PAGES	 64
#define USUAL	 (MAP_PRIVATE | MAP_ANONYMOUS)
#define CAN_WAIT (PAGEMAP_PRESENT | PAGEMAP_LAZY)

using std::string;

struct Entry {
	uint64_t start, pages;
	unsigned int flags;
};

struct Area {
	uint64_t start, end, flags, status, advice;
};

typedef std::map<uint64_t, uint64_t> Memory; /* maps a page address to the page's first word */

class Lazy : public Images {
      protected:
	std::mt19937 random{1};
	uint64_t stamp = 0;

	void empty()
	{
		for (const auto &e : std::filesystem::directory_iterator(top))
			std::filesystem::remove_all(e);
	}

	/* ---- writing images ---- */
	static string pagemap(int pages_id, const std::vector<Entry> &entries)
	{
		std::vector<string> messages{fields({{1, (uint64_t)pages_id}})};

		for (const Entry &e : entries)
			messages.push_back(fields({{1, e.start}, {2, e.pages}, {4, e.flags}}));
		return image(KIND_PAGEMAP, messages);
	}
	/* Writes a pagemap and fresh page contents, and records these contents in `now`. */
	void dump(const string &dir, int pid, const std::vector<Entry> &entries, Memory &now)
	{
		string pages;

		for (const Entry &e : entries)
			for (uint64_t i = 0; e.flags & PAGEMAP_PRESENT && i < e.pages; i++) {
				string page(PAGE, '\0');

				memcpy(&page[0], &++stamp, sizeof(stamp));
				now[e.start + i * PAGE] = stamp;
				pages += page;
			}
		put(name(dir, "pagemap", pid), pagemap(pid + 100, entries));
		put(name(dir, "pages", pid + 100), pages);
	}
	static void mappings(const string &dir, int pid, const std::vector<Area> &areas)
	{
		string mm;

		for (const Area &a : areas)
			mm += inner(14, fields({{1, a.start},
						{2, a.end},
						{6, a.flags},
						{7, a.status},
						{9, a.advice}}));
		put(name(dir, "mm", pid), image(KIND_MM, {fields({{1, 0}}) + mm}));
	}
	string round(int n)
	{
		string dir = n ? top + "/" + std::to_string(n) : top;

		EXPECT_TRUE(!n || mkdir(dir.c_str(), 0700) == 0);
		return dir;
	}
	static void parent(const string &dir, const string &to)
	{
		EXPECT_EQ(0, symlink(to.c_str(), (dir + "/" CKPT_PARENT).c_str()));
	}

	/* ---- reading the marked images ---- */
	static uint64_t stamp_at(const string &path, uint64_t offset)
	{
		std::ifstream f(path, std::ios::binary);
		uint64_t found = 0;

		f.seekg((std::streamoff)offset);
		f.read((char *)&found, sizeof(found));
		return f ? found : 0;
	}
	static uint64_t get(const string &s, size_t *at)
	{
		uint64_t v = 0;

		for (int shift = 0;; shift += 7) {
			v |= (uint64_t)(s.at(*at) & 0x7f) << shift;
			if (!(s.at((*at)++) & 0x80))
				return v;
		}
	}
	/*
	 * Returns the memory as CRIU would restore it. The lazy pages that CRIU skips are added to `later`.
	 */
	static Memory restored(const string &dir, int pid, std::set<uint64_t> *later)
	{
		string s = got(name(dir, "pagemap", pid));
		uint64_t id = 0, offset = 0;
		Memory all, before;

		if (s.empty())
			return all;
		if (access((dir + "/" CKPT_PARENT).c_str(), F_OK) == 0)
			before = restored(dir + "/" CKPT_PARENT, pid, NULL);
		for (size_t at = 8; at < s.size();) {
			uint64_t f[8] = {0};
			uint32_t len;

			memcpy(&len, &s[at], 4);
			at += 4;
			for (size_t end = at + len; at < end;) {
				uint64_t tag = get(s, &at);

				f[tag >> 3 & 7] = get(s, &at);
			}
			if (!id) {
				id = f[1];
				continue;
			}
			for (uint64_t a = f[1]; a < f[1] + f[2] * PAGE; a += PAGE) {
				if (later && f[4] & PAGEMAP_LAZY)
					later->insert(a);
				else if (f[4] & PAGEMAP_PRESENT)
					all[a] = stamp_at(name(dir, "pages", (int)id), offset);
				else if (before.count(a))
					all[a] = before[a];
				else
					ADD_FAILURE() << "no round has " << std::hex << a;
				offset += f[4] & PAGEMAP_PRESENT ? PAGE : 0;
			}
		}
		return all;
	}
	static Memory in_runs(const struct pagemap *m, int dir, bool lazy = false)
	{
		Memory all;

		for (size_t i = 0; i < m->n; i++) {
			const struct pagemap_run *r = &m->run[i];
			int fd;

			if (lazy && !r->lazy)
				continue;
			fd = pagemap_pages(m, dir, r->round);
			EXPECT_LE(0, fd);
			for (uint64_t k = 0; k < r->pages; k++) {
				uint64_t found = 0;

				EXPECT_EQ((ssize_t)sizeof(found),
					  pread(fd, &found, sizeof(found), (off_t)(r->offset + k * PAGE)));
				EXPECT_EQ(0u, all.count(r->start + k * PAGE));
				all[r->start + k * PAGE] = found;
			}
			close(fd);
		}
		return all;
	}
	/* Returns the memory that the lazy-page server would deliver. */
	Memory served(int pid)
	{
		int dir = open(top.c_str(), O_RDONLY | O_DIRECTORY);
		struct pagemap m;
		Memory all;

		EXPECT_EQ(0, pagemap_load(&m, dir, CKPT_LAZY_RUNS, pid));
		all = in_runs(&m, dir, true);
		pagemap_free(&m);
		close(dir);
		return all;
	}
	/*
	 * Checks that eager and lazy pages together equal `wanted`. Returns the addresses of the lazy
	 * pages.
	 */
	std::set<uint64_t> whole(int pid, const Memory &wanted)
	{
		std::set<uint64_t> later;
		Memory now = restored(top, pid, &later), then = served(pid);

		EXPECT_EQ(later.size(), then.size());
		for (const auto &page : then) {
			EXPECT_TRUE(later.count(page.first));
			now[page.first] = page.second;
		}
		EXPECT_EQ(wanted, now);
		return later;
	}
	int read(const string &dir, int pid, Memory *all = NULL)
	{
		int fd = open(dir.c_str(), O_RDONLY | O_DIRECTORY);
		struct pagemap m;
		int err = pagemap_read(&m, fd, pid);

		if (!err && all)
			*all = in_runs(&m, fd);
		if (!err)
			pagemap_free(&m);
		close(fd);
		return err;
	}
	static std::set<uint64_t> pages(uint64_t start, uint64_t n)
	{
		std::set<uint64_t> s;

		for (uint64_t i = 0; i < n; i++)
			s.insert(start + i * PAGE);
		return s;
	}
};

TEST_F(Lazy, AllEligiblePagesOfSingleImage)
{
	Memory now;

	dump(top, 2,
	     {{HEAP, 8, CAN_WAIT}, {HEAP + 8 * PAGE, 1, PAGEMAP_PRESENT}, {HEAP + 9 * PAGE, 3, CAN_WAIT}},
	     now);
	mappings(top, 2, {{HEAP, HEAP + 20 * PAGE, USUAL, 0, 0}});
	ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
	auto later = whole(2, now);
	EXPECT_EQ(11u, later.size());
	EXPECT_FALSE(later.count(HEAP + 8 * PAGE));
	/* Without a parent image, CRIU lets the kernel cover the addresses of lazy pages with a huge page. */
	EXPECT_EQ(0, access((top + "/" CKPT_PARENT "/pagemap-2.img").c_str(), F_OK));
}

/*
 * Pages dirtied since the previous iteration are normally restored eagerly, but not if the final image
 * contains all pages.
 */
TEST_F(Lazy, AllPagesOfFullFinalImage)
{
	string first = round(1);
	Memory now;

	dump(first, 2, {{HEAP, 8, CAN_WAIT}}, now);
	dump(top, 2, {{HEAP, 8, CAN_WAIT}}, now);
	parent(top, "1");
	mappings(top, 2, {{HEAP, HEAP + 20 * PAGE, USUAL, 0, 0}});
	ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
	EXPECT_EQ(pages(HEAP, 8), whole(2, now));
}

TEST_F(Lazy, ExcludesLockedAndWipeOnForkMappings)
{
	const uint64_t locked = HEAP + 8 * PAGE, wiped = HEAP + 16 * PAGE, rest = HEAP + 24 * PAGE;
	string first = round(1);
	Memory now;

	dump(first, 2, {{HEAP, 32, CAN_WAIT}}, now);
	dump(top, 2, {{HEAP, 32, PAGEMAP_IN_PARENT}}, now);
	parent(top, "1");
	mappings(top, 2,
		 {{HEAP, locked, USUAL, 0, 0},
		  {locked, wiped, USUAL | MAP_LOCKED, 0, 0},
		  {wiped, wiped + PAGE, USUAL, 0, 1ULL << MADV_WIPEONFORK},
		  {wiped + PAGE, rest, USUAL, 0, 0},
		  {rest, rest + 8 * PAGE, USUAL, 0, 0}});
	ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
	auto wanted = pages(HEAP, 8), more = pages(wiped + PAGE, 15);
	wanted.insert(more.begin(), more.end());
	EXPECT_EQ(wanted, whole(2, now));
}

/* CRIU lists MADV_GUARD_INSTALL regions after all real mappings. */
TEST_F(Lazy, IgnoresGuardRegions)
{
	Memory now;

	dump(top, 2, {{HEAP, 8, CAN_WAIT}}, now);
	mappings(top, 2,
		 {{HEAP, HEAP + 20 * PAGE, USUAL, 0, 0},
		  {HEAP + 10 * PAGE, HEAP + 11 * PAGE, USUAL, 1 << 16, 0}});
	ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
	EXPECT_EQ(pages(HEAP, 8), whole(2, now));
}

/* The server must also track ranges without pages, because mremap() may later place pages there. */
TEST_F(Lazy, TheServerKnowsAllMappings)
{
	int dir = open(top.c_str(), O_RDONLY | O_DIRECTORY);
	std::set<uint64_t> with, without;
	struct pagemap m;
	Memory now;

	dump(top, 2,
	     {{HEAP + 2 * PAGE, 3, CAN_WAIT},
	      {HEAP + 9 * PAGE, 2, CAN_WAIT},
	      {HEAP + 20 * PAGE, 1, PAGEMAP_PRESENT}},
	     now);
	mappings(top, 2,
		 {{HEAP, HEAP + 10 * PAGE, USUAL, 0, 0},
		  {HEAP + 10 * PAGE, HEAP + 20 * PAGE, USUAL, 0, 0},
		  {HEAP + 20 * PAGE, HEAP + 30 * PAGE, MAP_PRIVATE, 0, 0}});
	ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
	ASSERT_EQ(0, pagemap_load(&m, dir, CKPT_LAZY_RUNS, 2));
	for (size_t i = 0; i < m.n; i++)
		for (uint64_t a : pages(m.run[i].start, m.run[i].pages))
			EXPECT_TRUE((m.run[i].empty ? without : with).insert(a).second);
	pagemap_free(&m);
	close(dir);
	std::set<uint64_t> wanted = pages(HEAP + 2 * PAGE, 3), more = pages(HEAP + 9 * PAGE, 2);
	wanted.insert(more.begin(), more.end());
	EXPECT_EQ(wanted, with);
	without.insert(with.begin(), with.end());
	EXPECT_EQ(pages(HEAP, 20), without);
}

/* A program with much fragmented memory produces a very long list of runs. */
TEST_F(Lazy, LongRunList)
{
	const size_t runs = (300 << 20) / sizeof(struct pagemap_run);
	const string path = top + "/" CKPT_LAZY_RUNS "-2";
	int dir = open(top.c_str(), O_RDONLY | O_DIRECTORY);
	struct pagemap m;

	put(path, "");
	ASSERT_EQ(0, truncate(path.c_str(),
			      (off_t)(sizeof(m.rounds) + sizeof(m.pages_id) + runs * sizeof(*m.run))));
	ASSERT_EQ(0, pagemap_load(&m, dir, CKPT_LAZY_RUNS, 2));
	EXPECT_EQ(runs, m.n);
	pagemap_free(&m);
	close(dir);
}

TEST_F(Lazy, SharedPagesAreEager)
{
	Memory one, other;

	dump(top, 2, {{HEAP, 4, CAN_WAIT}, {HEAP + 40 * PAGE, 9, CAN_WAIT}}, one);
	dump(top, 3, {{HEAP + 3 * PAGE, 5, CAN_WAIT}, {HEAP + 20 * PAGE, 2, CAN_WAIT}}, other);
	for (int pid : {2, 3})
		mappings(top, pid, {{HEAP, HEAP + PAGES * PAGE, USUAL, 0, 0}});
	ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
	auto wanted = pages(HEAP, 3), more = pages(HEAP + 40 * PAGE, 9);
	wanted.insert(more.begin(), more.end());
	EXPECT_EQ(wanted, whole(2, one));
	wanted = pages(HEAP + 4 * PAGE, 4), more = pages(HEAP + 20 * PAGE, 2);
	wanted.insert(more.begin(), more.end());
	EXPECT_EQ(wanted, whole(3, other));
}

/*
 * If a server shares nearly all memory with its children, the shared part is not copied just to make the
 * rest lazy.
 */
TEST_F(Lazy, NoLazyPagesWhenMostAreShared)
{
	string first = round(1);
	Memory now[2];

	for (int i : {0, 1}) {
		dump(first, 2 + i, {{HEAP, 20, CAN_WAIT}, {HEAP + (20 + 5 * i) * PAGE, 5, CAN_WAIT}}, now[i]);
		dump(top, 2 + i,
		     {{HEAP, 20, PAGEMAP_IN_PARENT}, {HEAP + (20 + 5 * i) * PAGE, 5, PAGEMAP_IN_PARENT}},
		     now[i]);
		mappings(top, 2 + i, {{HEAP, HEAP + PAGES * PAGE, USUAL, 0, 0}});
	}
	parent(top, "1");
	ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
	EXPECT_TRUE(whole(2, now[0]).empty());
	EXPECT_TRUE(whole(3, now[1]).empty());
	EXPECT_NE(0, access((top + "/early").c_str(), F_OK));
}

TEST_F(Lazy, NoLazyPagesIfEagerImagesCannotBeWritten)
{
	Memory now;

	dump(top, 2, {{HEAP, 8, CAN_WAIT}}, now);
	mappings(top, 2, {{HEAP, HEAP + PAGES * PAGE, USUAL, 0, 0}});
	put(top + "/early", "");
	ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
	EXPECT_TRUE(whole(2, now).empty());
}

/*
 * Simulates pre-copy iterations of a program that writes, frees and allocates memory. All readers must see
 * the same contents.
 */
TEST_F(Lazy, RandomIterations)
{
	for (int times = 0; times < 60; times++) {
		int rounds = 1 + (int)(random() % 5);
		std::set<uint64_t> changed;
		Memory now;

		for (int n = 1; n <= rounds; n++) {
			string dir = round(n == rounds ? 0 : n);
			std::vector<Entry> entries;
			Memory old = now;

			now.clear();
			changed.clear();
			for (int i = 0; i < PAGES; i++) {
				uint64_t a = HEAP + i * PAGE;
				bool same = old.count(a) && random() % 3;

				if (random() % 8 == 0)
					continue; /* no page at this address */
				if (!same)
					changed.insert(a);
				else
					now[a] = old[a];
				entries.push_back({a, 1, same ? (unsigned int)PAGEMAP_IN_PARENT : CAN_WAIT});
			}
			dump(dir, 2, entries, now);
			if (n > 1)
				parent(dir,
				       n == rounds ? std::to_string(n - 1) : "../" + std::to_string(n - 1));
			if (n < rounds && random() % 4) {
				ASSERT_EQ(0, ckpt_lazy_round_received(dir.c_str()));
			}
			Memory found;
			ASSERT_EQ(0, read(dir, 2, &found));
			ASSERT_EQ(now, found);
		}
		mappings(top, 2, {{HEAP, HEAP + PAGES * PAGE, USUAL, 0, 0}});
		ASSERT_EQ(0, ckpt_lazy_mark(top.c_str()));
		for (uint64_t a : whole(2, now))
			EXPECT_TRUE(rounds == 1 || !changed.count(a))
				<< "recently dirtied pages must be eager";
		empty();
	}
}

/*
 * After an iteration is sent, the source node flattens its images into one that only lists the existing
 * pages.
 */
TEST_F(Lazy, SentIterationIsFlattened)
{
	string first = round(1), second = round(2);
	Memory now;

	dump(first, 2, {{HEAP, 8, CAN_WAIT}}, now);
	dump(second, 2,
	     {{HEAP, 2, PAGEMAP_IN_PARENT},
	      {HEAP + 2 * PAGE, 1, CAN_WAIT},
	      {HEAP + 3 * PAGE, 2, PAGEMAP_IN_PARENT}},
	     now);
	parent(second, "../1");
	ASSERT_EQ(0, ckpt_lazy_round_sent(second.c_str()));
	EXPECT_NE(0, access((second + "/" CKPT_PARENT).c_str(), F_OK));
	std::set<uint64_t> there;
	for (const auto &page : restored(second, 2, NULL)) /* Only the addresses remain. */
		there.insert(page.first);
	EXPECT_EQ(pages(HEAP, 5), there);
}

TEST_F(Lazy, DamagedImages)
{
	Memory now;

	EXPECT_EQ(-ENOENT, read(top, 2));
	dump(top, 2, {{HEAP, 3, PAGEMAP_IN_PARENT}}, now);
	EXPECT_EQ(-EPROTO, read(top, 2)) << "no parent image has the pages";
	dump(top, 2, {{HEAP, 3, CAN_WAIT}, {HEAP + 2 * PAGE, 1, CAN_WAIT}}, now);
	EXPECT_EQ(-EPROTO, read(top, 2)) << "overlapping entries";
	dump(top, 2, {{HEAP + 1, 3, 0}}, now);
	EXPECT_EQ(-EPROTO, read(top, 2)) << "unaligned address";
	put(name(top, "pagemap", 2), pagemap(102, {{HEAP, UINT64_MAX / PAGE, CAN_WAIT}}));
	EXPECT_EQ(-EPROTO, read(top, 2)) << "the page count overflows";

	for (const char *kind : {"mm", "pagemap"}) {
		for (size_t i = 0, size = 1; i < 2 * size; i++) {
			empty();
			dump(top, 2, {{HEAP, 8, CAN_WAIT}, {HEAP + 10 * PAGE, 7, CAN_WAIT}}, now);
			mappings(top, 2,
				 {{HEAP, HEAP + 9 * PAGE, USUAL, 0, 0},
				  {HEAP + 9 * PAGE, HEAP + 20 * PAGE, USUAL, 0, 0}});
			string bad = got(name(top, kind, 2));
			size = bad.size();
			if (i < size)
				bad.resize(i);
			else
				bad[i - size] ^= (char)(1 << random() % 8);
			put(name(top, kind, 2), bad);
			ckpt_lazy_mark(top.c_str()); /* may fail, but must not crash */
		}
	}
}
