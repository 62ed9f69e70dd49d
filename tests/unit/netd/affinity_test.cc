/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the notes about CPUs and NUMA nodes that the target of a migration lacks. */
#include <gtest/gtest.h>
#include <string>

extern "C" {
#include "userland/netd/migration/check/affinity.h"
}

static std::string notes(const char *used, const char *online)
{
	json_t *want = json_loads(used, 0, nullptr), *have = json_loads(online, 0, nullptr);
	json_t *list = json_array(), *note;
	std::string reasons;
	size_t i;

	move_affinity_note_mismatches(list, want, have);
	json_array_foreach(list, i, note) reasons += json_string_value(json_object_get(note, "reason"));
	json_decref(want);
	json_decref(have);
	json_decref(list);
	return reasons;
}

TEST(Placement, ReportsOnlyWhatIsMissing)
{
	const char *online = R"({"cpus": "0-3,8,10-11\n", "nodes": "0\n"})";

	EXPECT_EQ("", notes(R"({"cpus": [0, 3, 8, 11], "nodes": [0]})", online));
	EXPECT_EQ("the target node lacks CPU 9, which the program has selected",
		  notes(R"({"cpus": [3, 9, 12]})", online));
	EXPECT_EQ("the target node lacks NUMA node 1, which the program has selected",
		  notes(R"({"nodes": [1]})", online));
	EXPECT_NE("", notes(R"({"cpus": [1]})", R"({"cpus": "x,-"})"));
}

TEST(Placement, ThisNodeHasTheCpuThatRunsTheTest)
{
	json_t *online = move_affinity_list_online_cpus_numa();
	char *text = json_dumps(online, 0);

	EXPECT_EQ("", notes(("{\"cpus\": [" + std::to_string(sched_getcpu()) + "]}").c_str(), text));
	free(text);
	json_decref(online);
}
