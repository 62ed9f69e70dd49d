// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the replicated log with libraft's own I/O backend on a real disk. netd must detect whether the
 * operations in libraft's worker threads succeeded.
 */
#include <gtest/gtest.h>
#include <cstring>
#include <filesystem>
#include <string>

#include <uv.h>
#define static_assert(...)
extern "C" {
#include <raft.h>
}
#undef static_assert
extern "C" {
#include "userland/netd/tables/raft/kddm_log.h"
}

namespace {

struct Log : testing::Test {
	uv_loop_t loop;
	std::string dir;
	struct kddm_log log;
	raft_tracer tracer = {};
	raft_io_append req = {};
	char data[8] = "entry..";
	raft_entry entry = {};
	int appended = 1;
	bool closed = false;

	Log()
	{
		char path[] = "/tmp/kddm-log-XXXXXX";

		dir = mkdtemp(path);
		uv_loop_init(&loop);
	}
	~Log() override
	{
		log.io.close(&log.io, [](raft_io *io) { static_cast<Log *>(io->data)->closed = true; });
		EXPECT_TRUE(until([this] { return closed; }));
		kddm_log_close(&log, nullptr, nullptr);
		uv_run(&loop, UV_RUN_DEFAULT);
		EXPECT_EQ(uv_loop_close(&loop), 0);
		std::filesystem::remove_all(dir);
		std::filesystem::remove_all(dir + ".away");
	}
	void SetUp() override
	{
		raft_configuration conf;
		raft_term term;
		raft_id vote;
		raft_snapshot *snapshot;
		raft_index first;
		raft_entry *entries;
		size_t n;

		ASSERT_EQ(kddm_log_open(&log, &loop, dir.c_str()), 0);
		tracer = {&log, 2, [](raft_tracer *t, int type, const void *info) {
				  auto *i = static_cast<const raft_tracer_info *>(info);

				  if (type == RAFT_TRACER_DIAGNOSTIC)
					  kddm_log_trace(static_cast<struct kddm_log *>(t->impl),
							 i->diagnostic.message);
			  }};
		raft_uv_set_tracer(&log.io, &tracer);
		log.io.data = this;
		log.io.version = 0; /* there is no Raft instance to notify in each loop iteration */
		ASSERT_EQ(log.io.init(&log.io, 1, "10.0.0.1:7946"), 0);
		raft_configuration_init(&conf);
		raft_configuration_add(&conf, 1, "10.0.0.1:7946", RAFT_VOTER);
		ASSERT_EQ(log.io.bootstrap(&log.io, &conf), 0);
		raft_configuration_close(&conf);
		ASSERT_EQ(log.io.load(&log.io, &term, &vote, &snapshot, &first, &entries, &n), 0);
		ASSERT_EQ(n, 1u);
		raft_free(entries[0].batch);
		raft_free(entries);
		ASSERT_EQ(log.io.start(&log.io, 100, [](raft_io *) {}, [](raft_io *, raft_message *) {}), 0);
	}
	bool until(const std::function<bool()> &so)
	{
		for (int i = 0; i < 10000 && !so(); i++)
			if (!uv_run(&loop, UV_RUN_NOWAIT) || !so())
				usleep(1000);
		return so();
	}
	void append()
	{
		entry.term = 1;
		entry.type = RAFT_COMMAND;
		entry.buf = {data, sizeof(data)};
		req.data = this;
		appended = 1;
		ASSERT_EQ(log.io.append(&log.io, &req, &entry, 1,
					[](raft_io_append *r, int status) {
						static_cast<Log *>(r->data)->appended = status;
					}),
			  0);
	}
	void append_now()
	{
		append();
		ASSERT_TRUE(until([this] { return appended != 1; }));
		ASSERT_EQ(appended, 0);
	}
};

TEST_F(Log, AppendAfterTruncation)
{
	append_now();
	append_now();
	ASSERT_EQ(log.io.truncate(&log.io, 3), 0);
	append_now(); /* completes after the truncation */
	EXPECT_EQ(kddm_log_broken(&log), nullptr);
	EXPECT_EQ(log.last, 3u);
}

TEST_F(Log, FailedTruncationMarksLogDamaged)
{
	append_now();
	append_now();
	std::filesystem::rename(dir, dir + ".away");
	ASSERT_EQ(log.io.truncate(&log.io, 3), 0);
	EXPECT_TRUE(until([this] { return log.damaged; }));
	EXPECT_NE(kddm_log_broken(&log), nullptr);
	EXPECT_EQ(kddm_mark_index(log.mark), UINT64_MAX); /* the next start will detect the damage */
}

TEST_F(Log, FailedSegmentRenameMarksLogBroken)
{
	raft_configuration conf;
	raft_buffer buf = {data, sizeof(data)};
	raft_snapshot s = {};
	raft_io_snapshot_put put = {};

	raft_configuration_init(&conf);
	raft_configuration_add(&conf, 1, "10.0.0.1:7946", RAFT_VOTER);
	s.index = 2;
	s.term = s.configuration_index = 1;
	s.configuration = conf;
	s.bufs = &buf;
	s.n_bufs = 1;
	append_now();
	for (auto &e : std::filesystem::directory_iterator(dir))
		if (e.path().filename().string().rfind("open-", 0) == 0)
			std::filesystem::remove(e.path());
	ASSERT_EQ(log.io.snapshot_put(&log.io, 10, &put, &s, [](raft_io_snapshot_put *, int) {}), 0);
	EXPECT_TRUE(until([this] { return kddm_log_broken(&log) != nullptr; }));
	EXPECT_FALSE(log.damaged);
	raft_configuration_close(&conf);
}

} // namespace
