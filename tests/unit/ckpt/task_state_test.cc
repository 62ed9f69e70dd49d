/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the file format of task snapshots, and that their comparison finds what a restore has lost. */
#include <cerrno>
#include <gtest/gtest.h>
#include <set>
#include <string>

extern "C" {
#include "ckpt/task/attributes.h"
#include "ckpt/task/restore.h"
}

struct Snapshot {
	struct task_snapshot all = {};
	int result;

	explicit Snapshot(std::string text)
	{
		FILE *file = fmemopen(text.data(), text.size(), "r");

		result = task_snapshot_parse(&all, file);
		fclose(file);
	}
	~Snapshot()
	{
		task_snapshot_free(&all);
	}
	std::string text() const
	{
		char *data = nullptr;
		size_t size = 0;
		FILE *file = open_memstream(&data, &size);

		task_snapshot_write_text(&all, file);
		fclose(file);
		std::string printed(data, size);
		free(data);
		return printed;
	}
};

static std::string difference(const std::string &was, const std::string &is)
{
	char error[CKPT_ERROR_MAX] = "";
	Snapshot a(was), b(is);
	int err = tasks_verify_restored_state(&a.all, &b.all, error);

	EXPECT_EQ(err, *error ? -EXDEV : 0);
	return error;
}

TEST(TaskState, EveryAttributeHasItsOwnKey)
{
	std::set<std::string> keys;

	for (const auto &attribute : task_attributes) {
		ASSERT_NE(nullptr, attribute.key);
		EXPECT_TRUE(keys.insert(attribute.key).second) << attribute.key;
	}
}

TEST(TaskState, SurvivesTheFile)
{
	const std::string text =
		"thread 3 3 uid=21 mdwe=1 cpus0=2 cpus15=8000000000000000\n"
		"directory 4 2f610a62\nundo 3 32769 2 -7\nrange 3 1000 3000 5 3 1 8002 1 4 1 7\n"
		"guard 3 1000 2000\n";
	Snapshot s(text);

	EXPECT_EQ(0, s.result);
	EXPECT_EQ(text, s.text());
	EXPECT_STREQ("/a\nb", s.all.directory[0].path);
}

TEST(TaskState, IgnoresAdditionsOfLaterReleases)
{
	EXPECT_EQ("thread 3 3 uid=1 nice=78\n",
		  Snapshot("new 1\nthread 3 3 nice=78 new=x cpus16=1 uid=1\n").text());
}

TEST(TaskState, DropsTheNodesThatEarlierReleasesStoredWithTheLocalPolicy)
{
	EXPECT_EQ("thread 3 3 policy=4 nodes=0\nrange 3 1000 3000 0 3 0 4 0 0 0 0\n",
		  Snapshot("thread 3 3 policy=4 nodes=1\nrange 3 1000 3000 0 3 0 4 1\n").text());
}

TEST(TaskState, RejectsDamagedRecords)
{
	for (const char *text : {"thread 0 3", "thread 3 3 uid", "thread 3 3 uid=", "undo 3 1 2 40000",
				 "range 3 2000 1000 0 0 0 0 0", "range 3 1000 2000 0 0 0 0 0 1",
				 "guard 3 2000 2000", "directory 3 2f6"})
		EXPECT_EQ(-EPROTO, Snapshot(text).result) << text;
}

TEST(TaskState, FindsLostAttributes)
{
	EXPECT_EQ("the securebits of thread 4 in process 3 would change from 0x14 to 0",
		  difference("thread 4 3 securebits=14", "thread 4 3 securebits=0"));
	EXPECT_EQ("thread 4 of process 3 would be missing", difference("thread 4 3", "thread 3 3"));
	EXPECT_NE("", difference("thread 3 3 mdwe=3", "thread 3 3 mdwe=1"));
	EXPECT_NE("", difference("thread 3 3 capbnd=1", "thread 3 3 capbnd=3"));
	EXPECT_NE("", difference("thread 3 3 seccomp=2", "thread 3 3 seccomp=0"));
	EXPECT_NE("", difference("undo 3 0 0 1", "thread 3 3"));
}

TEST(TaskState, AcceptsStricterTargetsAndOtherKernels)
{
	EXPECT_EQ("", difference("thread 3 3 nnp=0 capbnd=3 seccomp=0 ssb=1 rseq=5",
				 "thread 3 3 nnp=1 capbnd=1 seccomp=2 ssb=0 amx=1"));
}

TEST(TaskState, AcceptsThatTheVdsoDataHasNoRange)
{
	EXPECT_EQ("", difference("range 3 2000 6000 20 1 0 0 0", "thread 3 3"));
	EXPECT_NE("", difference("range 3 2000 6000 20 3 0 0 0", "thread 3 3")) << "writable";
	EXPECT_NE("", difference("range 3 2000 f000 20 1 0 0 0", "thread 3 3")) << "too large";
}

TEST(TaskState, ComparesRangesThatWereSplitOrMerged)
{
	const std::string locked = "range 3 2000 5000 1 3 0 0 0";

	EXPECT_EQ("", difference(locked, "range 3 1000 9000 1 3 0 0 0"));
	EXPECT_EQ("", difference(locked, "range 3 3000 5000 5 3 0 0 0\nrange 3 2000 3000 1 3 0 0 0"));
	EXPECT_EQ("the memory of process 3 at 0x2000 would lose its lock (mlock)",
		  difference(locked, "range 3 2000 3000 1 3 0 0 0\nrange 3 4000 5000 1 3 0 0 0"));
	EXPECT_NE("", difference(locked, "range 4 2000 5000 1 3 0 0 0"));
	EXPECT_NE("", difference("range 3 2000 5000 0 3 2 0 0", "range 3 2000 5000 0 3 1 0 0"));
	EXPECT_EQ("", difference("range 3 2000 5000 80 3 0 2 1", "thread 3 3"));
}

/* A mapping of process 3 from 0x2000 to 0x5000. */
static std::string mapping(unsigned int flags, int protection, task_range_type type, int page = 0)
{
	char line[96];

	snprintf(line, sizeof(line), "range 3 2000 5000 %x %x 0 0 0 %x 0 %x\n", flags, protection, type,
		 page);
	return line;
}

TEST(TaskState, FindsChangedMappings)
{
	const std::string plain = mapping(0, 3, RANGE_ANONYMOUS), file = mapping(0, 1, RANGE_PRIVATE_FILE, 2);

	EXPECT_EQ("the memory of process 3 at 0x2000 would change its protection from rwx to rw-",
		  difference(mapping(0, 7, RANGE_ANONYMOUS), plain));
	EXPECT_NE("", difference(plain, mapping(0, 7, RANGE_ANONYMOUS)));
	for (auto flag : {RANGE_LOCKED, RANGE_SEALED, RANGE_WIPE_ON_FORK, RANGE_DONT_FORK, RANGE_DONT_DUMP})
		EXPECT_NE("", difference(plain, mapping(flag, 3, RANGE_ANONYMOUS))) << flag;
	for (auto type : {RANGE_STACK, RANGE_DROPPABLE, RANGE_PRIVATE_FILE, RANGE_SHARED})
		EXPECT_NE("", difference(plain, mapping(0, 3, type))) << type;
	EXPECT_EQ("the memory of process 3 at 0x4000 would not be mapped",
		  difference(plain, "range 3 1000 4000 0 3 0 0 0 1 0 0"));
	EXPECT_EQ("the memory of process 3 at 0x2000 would show another part of its file",
		  difference(file, mapping(0, 1, RANGE_PRIVATE_FILE, 3)));
	EXPECT_EQ("", difference(file, "range 3 1000 6000 0 1 0 0 0 4 0 1"));
}

TEST(TaskState, AcceptsMappingsOfOtherKernelsAndReleases)
{
	const std::string code = mapping(0, 5, RANGE_ANONYMOUS);

	EXPECT_EQ("", difference(code, mapping(RANGE_NOT_HUGE | RANGE_MERGEABLE, 5, RANGE_ANONYMOUS)));
	EXPECT_EQ("", difference(code, mapping(0, 5, RANGE_SPECIAL))) << "it is the vDSO again";
	EXPECT_EQ("", difference(mapping(RANGE_DONT_DUMP, 1, RANGE_ANONYMOUS), mapping(0, 1, RANGE_SPECIAL)));
	EXPECT_EQ("", difference(mapping(0, 3, RANGE_STACK), "range 3 3000 5000 0 3 0 0 0 2 0 0"));
	EXPECT_EQ("", difference("range 3 2000 5000 20 3 0 0 0", mapping(RANGE_DONT_DUMP, 3, RANGE_SHARED)))
		<< "the images of release 0.4";
}

TEST(TaskState, ComparesGuards)
{
	EXPECT_EQ("", difference("guard 3 1000 3000", "guard 3 1000 2000\nguard 3 2000 3000"));
	EXPECT_EQ("the memory of process 3 at 0x1000 would have other guard pages",
		  difference("guard 3 1000 3000", "guard 3 1000 2000"));
	EXPECT_NE("", difference("guard 3 1000 3000", "thread 3 3"));
	EXPECT_NE("", difference("thread 3 3", "guard 3 1000 3000"));
}
