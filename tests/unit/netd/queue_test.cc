/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the format of the job queue's entries and the order in which jobs start. */
#include <cstring>
#include <gtest/gtest.h>
#include <random>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/placement/jobs/backlog.h"
}

class Queue : public testing::Test {
      protected:
	/* n1 has 4 CPUs and n2 has 2. */
	struct placement_node nodes[2] = {};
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
		return next_of(jobs.data(), jobs.size());
	}

	std::string next_of(const struct queued_job *list, size_t n)
	{
		struct placement_node copy[2] = {nodes[0], nodes[1]};
		struct placement_snapshot p = {};

		p.nodes = copy;
		p.n_nodes = 2;
		const struct queued_job *job = job_queue_next_startable_job(&p, list, n, 1);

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
	EXPECT_EQ(sizeof(text) - 1, job_queue_serialize_job(&job, text));
	ASSERT_TRUE(job_queue_parse_job(text, &read));
	EXPECT_EQ(0, memcmp(&job.rules, &read.rules, sizeof(job.rules)));
	EXPECT_EQ(job.order, read.order);
	job.rules.nodes[128] = 'n';
	job.cmd[0] = '\0';
	job_queue_serialize_job(&job, text);
	ASSERT_TRUE(job_queue_parse_job(text, &read));
	EXPECT_STREQ("", read.rules.nodes);
	EXPECT_STREQ("", read.cmd);
	EXPECT_FALSE(job_queue_parse_job("1 2 3", &read));
}

static size_t n_examined;

class Backlog : public Queue {
      protected:
	struct job_index backlog;

	Backlog()
	{
		job_index_init(&backlog);
	}
	~Backlog()
	{
		job_index_clear(&backlog);
	}

	std::string indexed_next(bool (*skip)(const struct queued_job *))
	{
		struct placement_snapshot p = {};
		size_t n;

		p.nodes = nodes;
		p.n_nodes = 2;
		struct queued_job *front = job_index_list_start_candidates(&backlog, &p, skip, &n);
		std::string result = next_of(front, n);

		free(front);
		return result;
	}
};

TEST_F(Backlog, ChoosesLikeTheWholeQueue)
{
	std::mt19937 random(1);

	for (uint64_t step = 1; step < 20000; step++) {
		std::string name = "job" + std::to_string(random() % 8);

		for (size_t i = jobs.size(); i--;)
			if (name == jobs[i].name)
				jobs.erase(jobs.begin() + i);
		if (random() % 2) {
			struct queued_job &job = add(name.c_str(), 1 + random() % 4, 1 + random() % 2);

			job.order = random() % 8 ? step : random() % step;
			job.pin = random() % 3;
			job.node = random() % 8 ? 0 : 1 + random() % 2;
			job_index_put(&backlog, &job);
		} else {
			job_index_remove(&backlog, name.c_str());
		}
		nodes[0].closed = random() % 8 == 0;
		nodes[1].cpus = random() % 16 ? nodes[1].cpus : random() % 5;
		job_queue_sort(jobs.data(), jobs.size());
		ASSERT_EQ(next(), indexed_next([](const struct queued_job *) { return false; })) << step;
		ASSERT_EQ(jobs.size(), backlog.size);
	}
}

TEST_F(Backlog, ExaminesAJobOncePerNode)
{
	const auto skip = [](const struct queued_job *) { return ++n_examined > 0; };

	for (uint64_t i = 1; i <= 1000; i++) {
		add(std::to_string(i).c_str(), 1).order = i;
		job_index_put(&backlog, &jobs.back());
		EXPECT_EQ("", indexed_next(skip));
	}
	EXPECT_EQ(2000u, n_examined);
	job_index_reset_cursors(&backlog);
	EXPECT_EQ("1 n1 n2", indexed_next([](const struct queued_job *) { return false; }));
}
