/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the format of the job queue's entries and the order in which jobs start. */
#include <cstring>
#include <gtest/gtest.h>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/place/queue.h"
}

class Queue : public testing::Test {
      protected:
	/* n1 has 4 CPUs and n2 has 2. */
	struct plan_node nodes[2] = {};
	std::vector<struct queued_job> jobs;

	Queue()
	{
		for (unsigned int i = 0; i < 2; i++) {
			snprintf(nodes[i].name, sizeof(nodes[i].name), "n%u", i + 1);
			nodes[i].number = i + 1;
			nodes[i].cpus = 4 >> i;
			nodes[i].memory_total = 1000;
		}
	}

	struct queued_job &add(const char *name, uint32_t cpus, uint32_t owner = 1)
	{
		struct queued_job job = {};

		strcpy(job.name, name);
		job.rules.cpus = cpus;
		job.owner = owner;
		jobs.push_back(job);
		return jobs.back();
	}

	/* Returns the job that node 1 may start, followed by the nodes that are open to it. */
	std::string next()
	{
		struct plan_node copy[2] = {nodes[0], nodes[1]};
		struct plan p = {};

		p.nodes = copy;
		p.n_nodes = 2;
		const struct queued_job *job = queue_next(&p, jobs.data(), jobs.size(), 1);

		return job ? std::string(job->name) + (copy[0].closed ? "" : " n1") +
				       (copy[1].closed ? "" : " n2")
			   : "";
	}
};

TEST_F(Queue, SmallJobsOvertakeOnlyWhereALargeOneCannotRun)
{
	nodes[0].reserved_cpus = 1;
	add("large", 4);
	add("small", 1);
	EXPECT_EQ("small n2", next());
	nodes[1].reserved_cpus = 2;
	EXPECT_EQ("", next());
	nodes[0].reserved_cpus = 0;
	EXPECT_EQ("large n1", next());
}

TEST_F(Queue, EarlierJobsOfOtherNodesGoFirst)
{
	add("theirs", 1, 2);
	add("ours", 1);
	EXPECT_EQ("", next());
	jobs[0].pin = 1;
	EXPECT_EQ("ours n2", next());
	jobs[0].pin = 0;
	strcpy(jobs[0].rules.nodes, "n2");
	EXPECT_EQ("ours n1", next());
}

TEST_F(Queue, AdmittedJobsHoldTheirReservation)
{
	add("waits", 1).rules.memory = 600;
	add("cpus", 4, 2).node = 1;
	EXPECT_EQ("waits n1 n2", next());
	add("memory", 1, 2).node = 2;
	jobs.back().rules.memory = 600;
	EXPECT_EQ("", next());
}

TEST_F(Queue, AJobForADrainedNodeHoldsUpNobody)
{
	nodes[0].closed = true;
	add("large", 4);
	add("small", 1);
	EXPECT_EQ("small n2", next());
}

TEST_F(Queue, Format)
{
	struct queued_job job = {}, read = {};
	char text[QUEUE_TEXT_SIZE];

	job.order = job.since_ms = job.rules.memory = UINT64_MAX;
	job.node = job.pin = job.uid = job.rules.cpus = UINT32_MAX;
	memset(job.rules.nodes, 'n', 128);
	memset(job.cmd, 'c', sizeof(job.cmd) - 1);
	EXPECT_EQ(sizeof(text) - 1, queue_format(&job, text));
	ASSERT_TRUE(queue_parse(text, &read));
	EXPECT_EQ(0, memcmp(&job.rules, &read.rules, sizeof(job.rules)));
	EXPECT_EQ(job.order, read.order);
	job.rules.nodes[128] = 'n';
	job.cmd[0] = '\0';
	queue_format(&job, text);
	ASSERT_TRUE(queue_parse(text, &read));
	EXPECT_STREQ("", read.rules.nodes);
	EXPECT_STREQ("", read.cmd);
	EXPECT_FALSE(queue_parse("1 2 3", &read));
}
