/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the patches applied to CRIU images before a restore. Only the intended fields change, and truncated
 * images are left untouched.
 */
#include <cerrno>
#include <dirent.h>
#include <functional>
#include <memory>
#include <string>
#include <sys/mman.h>

#include "tests/unit/ckpt/criu_images.h"

extern "C" {
#include "ckpt/criu/fixups.h"
#include "ckpt/memory/target/layout.h"
#include "ckpt/task/tasks.h"
}

#define GB    (1ULL << 30)
#define USUAL (MAP_PRIVATE | MAP_ANONYMOUS)

using std::string;

class PatchedImages : public Images {
      protected:
	/*
	 * Truncates and corrupts the image at every offset. The callback must not crash and must not modify
	 * a truncated image.
	 */
	void damaged(const string &path, const std::function<void()> &patch)
	{
		const string good = got(path);

		for (size_t i = 0; i < good.size(); i++) {
			put(path, good.substr(0, i));
			patch();
			EXPECT_EQ(good.substr(0, i), got(path)) << i << " bytes";
			string bad = good;
			bad[i] = (char)~bad[i];
			put(path, bad);
			patch();
		}
		for (const auto &e : std::filesystem::directory_iterator(top))
			EXPECT_NE('.', e.path().filename().string()[0]) << e.path();
	}
};

/* ---- reserved address space ---- */

class Reserved : public PatchedImages {
      protected:
	static string mapping(uint64_t size, int prot, uint64_t flags, const Fields &more = {})
	{
		return inner(14, fields({{1, GB}, {2, GB + size}, {5, (uint64_t)prot}, {6, flags}, {7, 1}}) +
					 fields(more));
	}
	/* Writes mm-2.img with these mappings and returns its contents. */
	string mm(const string &mappings)
	{
		put(name(top, "mm", 2), image(KIND_MM, {fields({{1, 7}}) + mappings + fields({{15, 3}})}));
		return got(name(top, "mm", 2));
	}
};

TEST_F(Reserved, HugeProtNoneMappingGetsNoreserve)
{
	const string before = mapping(4096, PROT_NONE, USUAL),
		     after = mapping(GB, PROT_READ | PROT_WRITE, USUAL);

	mm(before + mapping(8192 * GB, PROT_NONE, USUAL) + after);
	ASSERT_EQ(0, ckpt_patch_mappings_noreserve(top.c_str()));
	string found = got(name(top, "mm", 2));
	/* If a protobuf field occurs twice, the last value wins. */
	EXPECT_EQ(mm(before + mapping(8192 * GB, PROT_NONE, USUAL, {{6, USUAL | MAP_NORESERVE}}) + after),
		  found);
}

TEST_F(Reserved, OtherMappingsAreUnchanged)
{
	string all = mm(mapping(GB - 4096, PROT_NONE, USUAL) + mapping(2 * GB, PROT_WRITE, USUAL) +
			mapping(2 * GB, PROT_NONE, USUAL | MAP_NORESERVE) +
			mapping(2 * GB, PROT_NONE, MAP_SHARED | MAP_ANONYMOUS) +
			mapping(2 * GB, PROT_READ, MAP_PRIVATE));

	ASSERT_EQ(0, ckpt_patch_mappings_noreserve(top.c_str()));
	EXPECT_EQ(all, got(name(top, "mm", 2)));
}

TEST_F(Reserved, Damaged)
{
	mm(mapping(4 * GB, PROT_NONE, USUAL) + mapping(4096, PROT_READ, USUAL));
	damaged(name(top, "mm", 2), [&] { ckpt_patch_mappings_noreserve(top.c_str()); });
	mm("");
	put(name(top, "mm", 2), image(KIND_CORE, {mapping(4 * GB, PROT_NONE, USUAL)}));
	EXPECT_EQ(-EPROTO, ckpt_patch_mappings_noreserve(top.c_str())) << "another kind of image";
}

/* ---- the pieces of a mapping ---- */

class Layout : public Reserved {
      protected:
	static string piece(uint64_t start, uint64_t end, int prot)
	{
		return inner(
			14, fields({{1, start}, {2, end}, {5, (uint64_t)prot}, {6, USUAL}, {7, 1 | 1 << 9}}));
	}
	/* Returns the number of mappings that are protected after the restore. */
	size_t prepare(struct memory_placement_plan plan = {})
	{
		struct vma_deferred_mprotect_list layout = {};

		put(top + "/tasks", "");
		EXPECT_EQ(0, vma_merge_split_mappings_in_images(&layout, dirfd(dir(top).get()), &plan));
		free(layout.list);
		return layout.n;
	}
	static std::shared_ptr<DIR> dir(const string &path)
	{
		return {opendir(path.c_str()), closedir};
	}
};

TEST_F(Layout, PieceLargerThanTheMemoryIsNotMadeWritable)
{
	for (const uint64_t size : {4096ULL, 65536 * GB}) {
		const uint64_t end = GB + size;

		mm(piece(GB - 4096, GB, PROT_WRITE) + piece(GB, end, PROT_NONE) +
		   piece(end, end + 4096, PROT_WRITE));
		put(name(top, "pagemap", 2),
		    image(KIND_PAGEMAP,
			  {fields({{1, 7}}), fields({{1, GB - 4096}, {2, 1}}), fields({{1, end}, {2, 1}})}));
		EXPECT_EQ(size == 4096 ? 1U : 0U, prepare()) << size;
	}
}

TEST_F(Layout, MappingIsProtectedIfAnyPartIsStreamed)
{
	struct memory_placement_plan_entry entries[3] = {{PLAN_PROCESS, {2}}, {PLAN_RANGE}, {PLAN_RANGE}};
	const struct memory_placement_plan_entry *process = entries, *range = entries + 1;
	const struct memory_placement_plan plan = {entries, 3, sizeof(entries), &process, 1};

	entries[1].range = {GB, 2 * GB};
	entries[2].range = {2 * GB, 3 * GB};
	EXPECT_EQ(2 * GB, memory_plan_covered_bytes_of_mapping(&plan, &range, GB, 3 * GB));
	for (const uint64_t end : {2 * GB, 3 * GB, 4 * GB}) {
		mm(piece(0, GB, PROT_READ) + piece(GB, end, PROT_EXEC) + piece(4 * GB, 5 * GB, PROT_READ));
		EXPECT_EQ(1U, prepare(plan)) << end;
	}
}

/* ---- page maps of CRIU 4.2 ---- */

class PageCounts : public PatchedImages {
      protected:
	static string entry(uint64_t old_count, const Fields &more = {})
	{
		return fields({{1, GB}, {2, old_count}, {4, 4}}) + fields(more);
	}
	static string pagemap(const string &first, const string &second)
	{
		return image(KIND_PAGEMAP, {fields({{1, 7}}), first, second});
	}
	const string newer = pagemap(entry(0, {{5, 300}}), entry(0, {{5, 1}}));
};

TEST_F(PageCounts, OldFieldIsFilledInEveryIteration)
{
	const string paths[] = {top + "/pagemap-2.img", top + "/2/pagemap-2.img",
				top + "/1/pagemap-shmem-9.img"};

	std::filesystem::create_directory(top + "/1");
	std::filesystem::create_directory(top + "/2");
	std::filesystem::create_symlink("2", top + "/parent");
	std::filesystem::create_symlink("../1", top + "/2/parent");
	for (const string &path : paths)
		put(path, newer);
	for (int pass = 0; pass < 2; pass++) {
		ASSERT_EQ(0, ckpt_patch_pagemaps_for_old_criu(top.c_str()));
		for (const string &path : paths)
			EXPECT_EQ(pagemap(entry(0, {{5, 300}, {2, 300}}), entry(0, {{5, 1}, {2, 1}})),
				  got(path));
	}
}

TEST_F(PageCounts, OlderAndEmptyMapsAreUnchanged)
{
	for (const string &before : {pagemap(entry(3), entry(1)), image(KIND_PAGEMAP, {fields({{1, 7}})})}) {
		put(name(top, "pagemap", 2), before);
		ASSERT_EQ(0, ckpt_patch_pagemaps_for_old_criu(top.c_str()));
		EXPECT_EQ(before, got(name(top, "pagemap", 2)));
	}
}

TEST_F(PageCounts, Damaged)
{
	put(name(top, "pagemap", 2), image(KIND_PAGEMAP, {fields({{1, 7}}), entry(0, {{5, 300}})}));
	damaged(name(top, "pagemap", 2), [&] { ckpt_patch_pagemaps_for_old_criu(top.c_str()); });
	put(name(top, "pagemap", 2), newer.substr(0, newer.size() - 1));
	EXPECT_EQ(-EPROTO, ckpt_patch_pagemaps_for_old_criu(top.c_str()));
}

/* ---- capabilities of confined threads ---- */

class Capabilities : public PatchedImages {
      protected:
	static string core(const string &creds)
	{
		return image(KIND_CORE, {fields({{1, 1}}) + inner(5, fields({{1, 9}}) + inner(10, creds))});
	}
	string patched(int tid, const string &before)
	{
		put(top + "/tasks", "thread 5 5 capprm=1ff00000401 capeff=400\nthread 6 5\n");
		put(name(top, "core", tid), before);
		EXPECT_EQ(0, ckpt_tasks_patch_apparmor_caps(top.c_str()));
		return got(name(top, "core", tid));
	}
	const string uid = fields({{1, 33}}), profile = inner(15, "named");
	const string reduced = fields({{10, 0x400}, {10, 0}, {11, 0}, {11, 0}});
};

TEST_F(Capabilities, ConfinedThreadGetsTheSetsOfTheSnapshot)
{
	const string whole = core(uid + profile + fields({{10, 0x401}, {10, 0x1ff}, {11, 0x400}, {11, 0}}));

	EXPECT_EQ(whole, patched(5, core(uid + reduced + profile)));
	EXPECT_EQ(whole, patched(5, whole));
}

TEST_F(Capabilities, OtherThreadsAreUnchanged)
{
	const string confined = core(uid + reduced + profile);

	EXPECT_EQ(core(uid + reduced), patched(5, core(uid + reduced))) << "no profile";
	EXPECT_EQ(confined, patched(6, confined)) << "unknown sets";
	EXPECT_EQ(confined, patched(7, confined)) << "not in the snapshot";
}

TEST_F(Capabilities, Damaged)
{
	patched(5, core(uid + reduced + profile));
	damaged(name(top, "core", 5), [&] { ckpt_tasks_patch_apparmor_caps(top.c_str()); });
	put(name(top, "core", 5), core(uid + reduced + profile));
	put(top + "/tasks", "thread five\n");
	EXPECT_EQ(-EPROTO, ckpt_tasks_patch_apparmor_caps(top.c_str()));
}

/* ---- threads blocked in poll() ---- */

#ifdef __x86_64__

#define POLL	7
#define RESTART 219
#define SP	0x7ffc12345678

class Polls : public PatchedImages {
      protected:
	/*
	 * Returns core-5.img for a thread that CRIU would resume with `result` as the return value of
	 * system call `call`.
	 */
	static string core(uint64_t result, uint64_t call, uint64_t ip)
	{
		string regs = fields({{1, 1}, {11, result}, {12, 4}, {16, call}, {17, ip}, {20, SP}});

		return image(KIND_CORE, {fields({{1, 1}}) + inner(2, fields({{1, 9}}) + inner(2, regs)) +
					 inner(3, fields({{1, 5}}))});
	}
	string again(const string &before)
	{
		put(name(top, "core", 5), before);
		ckpt_patch_interrupted_polls_in_images(top.c_str());
		return got(name(top, "core", 5));
	}
	/*
	 * Like core(), but patched to repeat poll(). The new register value is padded to the encoded length
	 * of -EINTR.
	 */
	static string calls(uint64_t call, uint64_t ip)
	{
		string s = core((uint64_t)-EINTR, call, ip), old, fresh("\x07", 1);

		varint(old, (uint64_t)-EINTR);
		fresh[0] = (char)0x87;
		fresh.append(8, (char)0x80).push_back(0);
		return s.replace(s.find(old), old.size(), fresh);
	}
};

TEST_F(Polls, InterruptedPollIsRestarted)
{
	EXPECT_EQ(calls(POLL, 0x401000 - 2), again(core((uint64_t)-EINTR, POLL, 0x401000)));
}

TEST_F(Polls, OtherCallsAreUnchanged)
{
	for (const string &other :
	     {core(1, POLL, 0x401000), core((uint64_t)-EAGAIN, POLL, 0x401000),
	      core((uint64_t)-EINTR, 1, 0x401000), core((uint64_t)-EINTR, RESTART, 0x401000)})
		EXPECT_EQ(other, again(other));
}

/*
 * A pre-copy iteration has already interrupted the poll(). The saved stack pointer identifies the restarted
 * call as the same one.
 */
TEST_F(Polls, PollInterruptedByPreCopy)
{
	const string before = core((uint64_t)-EINTR, RESTART, 0x401000);

	put(top + "/" CKPT_POLLS_FILE, "{\"5\": " + std::to_string(SP) + "}");
	EXPECT_EQ(calls(RESTART, 0x401000 - 2), again(before));
	put(top + "/" CKPT_POLLS_FILE, "{\"5\": 1, \"6\": " + std::to_string(SP) + "}");
	EXPECT_EQ(before, again(before));
	put(top + "/" CKPT_POLLS_FILE, "[7");
	EXPECT_EQ(before, again(before));
}

TEST_F(Polls, Damaged)
{
	put(name(top, "core", 5), core((uint64_t)-EINTR, POLL, 0x401000));
	damaged(name(top, "core", 5), [&] { ckpt_patch_interrupted_polls_in_images(top.c_str()); });
}

#endif
