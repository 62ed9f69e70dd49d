/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs seeded sequences of starts, migrations, restores, reverts and crashes against the transitions of a
 * record and the real steps on disk. Each node has a directory tree of its own. A start must always find the
 * latest content, and after healing every node's disk must agree with the record.
 */
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <map>
#include <random>
#include <sched.h>
#include <string>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

extern "C" {
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/netd/apps/data/data_task.h"
}

namespace fs = std::filesystem;

/* The process ends instead of doing that many more renames, as in a crash. 0 disables this. */
static int renames_until_crash;

extern "C" int renameat2(int from, const char *old, int to, const char *name, unsigned int flags) noexcept
{
	if (renames_until_crash && !--renames_until_crash)
		_exit(0);
	return (int)syscall(SYS_renameat2, from, old, to, name, flags);
}

namespace {

const char *const NODES[] = {"n1", "n2", "n3"};

/* The steps of a migration or restore that have been done. */
enum Step { IDLE, ANNOUNCED, STAGED, SWAPPED, SWITCHED, RESUMED };

class World {
      public:
	/* With `mounts`, the directories of n1 and n2 are mount points. */
	World(unsigned int seed, bool mounts) : random(seed), mounts(mounts)
	{
		char name[] = "/dev/shm/data-model-XXXXXX";

		top = mkdtemp(name);
		for (const char *node : NODES)
			fs::create_directory(top + "/" + node);
		for (const char *node : {"n1", "n2"}) {
			fs::create_directory(dir(node));
			EXPECT_TRUE(!mounts || mount("none", dir(node).c_str(), "tmpfs", 0, nullptr) == 0);
		}
		write(dir("n1"), latest);
		write(dir("n2"), "own");
		v.generation = 1;
		data_record_find_or_add_node_entry(&v, "n1")->state = DATA_ARRIVED;
	}
	~World()
	{
		for (const char *node : NODES)
			if (mounts)
				umount(dir(node).c_str());
		fs::remove_all(top);
	}

	void act()
	{
		const std::string node = NODES[random() % 3];
		const unsigned int dice = random() % 100;

		if (dice < 35)
			advance();
		else if (dice < 65)
			do_task(node, dice < 40);
		else if (dice < 77)
			announce(node, dice < 68);
		else if (dice < 87)
			start();
		else if (dice < 93)
			interrupt();
		else if (dice < 97)
			revert(node);
		else if (step == IDLE && !data_entry_node_has_current_copy(entry(node)) && entry(node)->old)
			data_record_find_or_add_node_entry(&v, node.c_str())->old = OLD_PRUNED;
	}

	void heal()
	{
		step = IDLE;
		for (int i = 0; i < 4; i++)
			for (const char *node : NODES)
				do_task(node, false);
		for (const char *node : NODES)
			check_disk(node);
		start();
	}

	unsigned int starts = 0, switchovers = 0, reverts = 0;

      private:
	std::mt19937 random;
	const bool mounts;
	std::string top, latest = "0", source, target, incoming;
	std::map<std::string, std::string> left; /* the content of each node's copy when it was superseded */
	struct data_dir_record v = {};
	Step step = IDLE;
	bool restores = false;
	unsigned int writes = 0;

	std::string dir(const std::string &node)
	{
		return top + "/" + node + "/db";
	}
	std::string base(const std::string &node)
	{
		char path[PATH_MAX];

		return data_mount_base(dir(node).c_str(), path);
	}
	const struct data_dir_node_entry *entry(const std::string &node)
	{
		return data_record_entry_for_node(&v, node.c_str());
	}
	std::string current()
	{
		return data_record_find_current_copy(&v)->node;
	}
	static void write(const std::string &at, const std::string &text)
	{
		for (const char *name : {"/file", "/twin"})
			std::ofstream(at + name) << text;
	}
	static std::string read(const std::string &at)
	{
		std::string text, twin;

		std::ifstream(at + "/file") >> text;
		std::ifstream(at + "/twin") >> twin;
		return text == twin ? text : "mixed";
	}

	/* Runs a step on a mount point up to a random rename. */
	template <typename Work> void crash_in(Work work)
	{
		const int renames = 1 + (int)(random() % 8);

		if (fork() == 0) {
			renames_until_crash = renames;
			work();
			_exit(0);
		}
		wait(nullptr);
	}

	/* A node that crashes after the work on its disk does not record it. */
	void do_task(const std::string &node, bool crashes)
	{
		std::string path = dir(node);
		char *const dirs[] = {path.data(), nullptr};
		char aside[PATH_MAX];
		uint64_t identity;

		if (step != IDLE || !data_entry_pending_task(entry(node)))
			return;
		if (crashes && mounts && random() % 4)
			crash_in([&] {
				data_dir_run_pending_disk_task(entry(node), *dirs, current().c_str(),
							       &identity);
			});
		else
			ASSERT_EQ(0, data_dir_run_pending_disk_task(entry(node), *dirs, current().c_str(),
								    &identity));
		if (!crashes)
			data_record_mark_task_done(&v, node.c_str(), identity);
		for (int i = 0; i < DATA_ASIDES; i++)
			if (data_place_aside(*dirs, i, aside))
				fs::remove_all(aside);
	}

	void run_on(const std::string &node)
	{
		ASSERT_EQ(latest, read(dir(node))) << "the program runs on the wrong copy on " << node;
		latest = std::to_string(++writes);
		write(dir(node), latest);
	}

	void start()
	{
		const std::string node = current();

		if (step != IDLE)
			return;
		if (entry(node)->state == DATA_CURRENT)
			data_record_find_or_add_node_entry(&v, node.c_str())->state = DATA_ARRIVED;
		for (int i = 0; i < 3; i++)
			do_task(node, false);
		ASSERT_EQ(DATA_NO_TASK, data_entry_pending_task(entry(node)));
		run_on(node);
		starts++;
	}

	void announce(const std::string &node, bool restore)
	{
		if (step != IDLE || data_entry_pending_task(entry(node)) ||
		    (!restore &&
		     (node == current() || data_entry_pending_task(data_record_find_current_copy(&v)))))
			return;
		restores = restore;
		source = current();
		target = node;
		incoming = restore ? "checkpoint" + std::to_string(++writes) : read(dir(source));
		data_record_find_or_add_node_entry(&v, node.c_str())->incoming = INCOMING_PENDING;
		step = ANNOUNCED;
	}

	void advance()
	{
		std::string path = dir(target);
		char *const dirs[] = {path.data(), nullptr};
		char error[256];

		switch (step) {
		case IDLE:
			return;
		case ANNOUNCED:
			close(data_copy_make(*dirs));
			write(base(target) + ".netssi/copy", incoming);
			break;
		case STAGED:
			ASSERT_EQ(0, data_place_swap(dirs, error, sizeof(error))) << error;
			break;
		case SWAPPED:
			data_record_switch_over_to_node(&v, target.c_str(), data_place_identity(*dirs),
							restores, 1);
			left[source] = latest;
			latest = restores ? incoming : latest;
			switchovers++;
			break;
		case SWITCHED:
			data_place_settle(dirs);
			run_on(target);
			if (random() % 2)
				data_place_commit(dirs);
			break;
		case RESUMED:
			if (!restores)
				data_place_leave(dir(source).c_str(), entry(source)->identity,
						 target.c_str());
		}
		step = step == RESUMED ? IDLE : Step(step + 1);
	}

	/* The operation ends. Supervisors that survive may clean up, and the source may take its copy back. */
	void interrupt()
	{
		std::string path = dir(target);
		char *const dirs[] = {path.data(), nullptr};
		char error[256];

		if (step == STAGED && mounts && random() % 2)
			crash_in([&] { data_place_swap(dirs, error, sizeof(error)); });
		else if (step != IDLE && step < SWAPPED && random() % 2)
			data_place_roll_back(dirs);
		if (step == SWITCHED && random() % 2)
			data_place_settle(dirs);
		if (step == SWITCHED && !restores && random() % 2)
			data_record_undo_switchover(&v, source.c_str());
		step = IDLE;
	}

	void revert(const std::string &node)
	{
		if (step != IDLE || entry(node)->old != OLD_KEPT ||
		    data_entry_node_has_current_copy(entry(node)) || data_entry_pending_task(entry(node)))
			return;
		left[current()] = latest;
		latest = left[node];
		data_record_revert_to_old_copy(&v, node.c_str(), 1);
		reverts++;
	}

	void check_disk(const std::string &node)
	{
		SCOPED_TRACE(node);
		ASSERT_EQ(DATA_NO_TASK, data_entry_pending_task(entry(node)));
		ASSERT_FALSE(fs::exists(base(node) + ".netssi"));
		if (node != current() &&
		    (base(node) == dir(node) ? fs::exists(dir(node)) : read(dir(node)) != "")) {
			ASSERT_EQ("own", read(dir(node))) << "an outdated copy has stayed at the path";
		}
		if (entry(node)->old) {
			ASSERT_EQ(left[node], read(base(node) + DATA_MOVED));
		}
		if (node == "n2" && read(dir(node)) != "own") {
			ASSERT_EQ("own", read(base(node) + DATA_BEFORE)) << "the node's own data is lost";
		}
	}
};

void run_worlds(bool mounts)
{
	const unsigned int seeds = (getenv("FULL") ? 300 : 30) / (mounts ? 6 : 1);
	unsigned int starts = 0, switchovers = 0, reverts = 0;

	for (unsigned int seed = 1; seed <= seeds; seed++) {
		SCOPED_TRACE("seed " + std::to_string(seed));
		World world(seed, mounts);

		for (int i = 0; i < 400; i++)
			ASSERT_NO_FATAL_FAILURE(world.act());
		ASSERT_NO_FATAL_FAILURE(world.heal());
		starts += world.starts;
		switchovers += world.switchovers;
		reverts += world.reverts;
	}
	EXPECT_GT(starts, 3 * seeds);
	EXPECT_GT(switchovers, 3 * seeds);
	EXPECT_GT(reverts, seeds / 3);
}

} // namespace

TEST(DataModel, NeverAnOldCopyAndAlwaysRecovered)
{
	run_worlds(false);
}

TEST(DataModel, MountPointsSurviveACrashAtAnyRename)
{
	if (unshare(CLONE_NEWNS) < 0 || mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) < 0)
		GTEST_SKIP() << "needs root";
	run_worlds(true);
}

TEST(DataRecord, NamesAreOrderedByTheirLastUse)
{
	struct data_dir_record v = {};

	for (const char *app : {"a", "b", "c", "d", "a", "e"})
		data_record_set_owner_app(&v, app, 1, nullptr);
	EXPECT_STREQ("e", v.names[0]);
	EXPECT_STREQ("a", v.names[1]);
	EXPECT_FALSE(data_record_has_app_name(&v, "b"));
	data_record_remove_app_name(&v, "e");
	EXPECT_STREQ("a", v.names[0]);
	EXPECT_FALSE(data_record_has_app_name(&v, ""));
}

TEST(DataRecord, OnlyTheOldestSettledCopyMakesRoom)
{
	struct data_dir_record v = {};

	data_record_find_or_add_node_entry(&v, "0")->state = DATA_CURRENT;
	for (int i = 1; i < DATA_NODES; i++)
		data_record_switch_over_to_node(&v, std::to_string(i).c_str(), 1, false, 1);
	EXPECT_EQ(nullptr, data_record_find_or_add_node_entry(&v, "new"));
	data_record_mark_task_done(&v, "5", 1);
	data_record_mark_task_done(&v, "3", 1);
	data_record_switch_over_to_node(&v, "new", 1, false, 1);
	EXPECT_EQ(OLD_NONE, data_record_entry_for_node(&v, "3")->old);
	EXPECT_EQ(OLD_KEPT, data_record_entry_for_node(&v, "5")->old);
}

TEST(DataRecord, AnOldCopyIsNotForeignAfterAnUndoneSwitchover)
{
	const uint64_t old_copy = 11, current_copy = 22, rejected_copy = 33;
	struct data_dir_record v = {};

	data_record_find_or_add_node_entry(&v, "b")->state = DATA_ARRIVED;
	data_record_mark_task_done(&v, "b", old_copy);
	data_record_switch_over_to_node(&v, "a", current_copy, false, 1);
	data_record_mark_task_done(&v, "a", current_copy);
	data_record_mark_task_done(&v, "b", old_copy);
	data_record_switch_over_to_node(&v, "b", rejected_copy, false, 2);
	EXPECT_TRUE(data_entry_dir_identity_differs(data_record_entry_for_node(&v, "b"), old_copy));
	data_record_undo_switchover(&v, "a");
	EXPECT_FALSE(data_entry_dir_identity_differs(data_record_entry_for_node(&v, "b"), old_copy));
}
