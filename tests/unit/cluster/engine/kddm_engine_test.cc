// SPDX-License-Identifier: GPL-2.0
/*
 * Tests how netd uses libraft when the disk fails, is slow or is full. libraft, the log wrapper and the log
 * mark (kddm_mark.h) are real. The disk is simulated, so a test can complete each request with any status
 * at any time. Misbehaviour in libraft shows up as an ASan report, growing memory use or a timeout.
 */
#include <gtest/gtest.h>
#include <cstring>
#include <deque>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "kddm_played_log.h"

extern "C" {
#include "userland/netd/tables/raft/kddm_message.h"
#include "userland/netd/tables/raft/kddm_raft_int.h"

/* gcc does not ship the headers for these sanitizer functions. */
size_t __sanitizer_get_current_allocated_bytes();
void __lsan_disable();
void __lsan_enable();
}

namespace {

constexpr size_t MEGABYTE = 1u << 20;
constexpr uint64_t OTHER = 2;
const char *const ADDRESS[] = {"", "10.0.0.1:7946", "10.0.0.2:7946"};

/* The simulated disk: its initial contents and the requests that it has not completed yet. */
struct Disk : PlayedLog {
	std::deque<std::function<void(int)>> appends, puts;
	std::deque<std::function<void(raft_snapshot *, int)>> gets;
	std::string conf;
	int refuses = 0; /* if nonzero, every write fails with this error */
	unsigned writes = 0;
	uint64_t now_ms = 1000;
	raft_io_tick_cb tick = nullptr;
	raft_io_recv_cb recv = nullptr;
	raft_io *io = nullptr;
};

Disk *disk;

std::string conf_of(int other_role)
{
	raft_configuration c;
	std::string s;

	raft_configuration_init(&c);
	raft_configuration_add(&c, 1, ADDRESS[1], RAFT_VOTER);
	raft_configuration_add(&c, OTHER, ADDRESS[OTHER], other_role);
	s = conf_bytes(&c);
	raft_configuration_close(&c);
	return s;
}

Snapshot snapshot_at(raft_index index, raft_term term)
{
	return {index, 1, term, disk->conf, "snapshot"};
}

int refused(const char *what)
{
	disk->writes++;
	if (disk->refuses)
		snprintf(disk->io->errmsg, sizeof(disk->io->errmsg), "%s: the disk fails", what);
	return disk->refuses;
}

int io_init(raft_io *io, raft_id, const char *)
{
	disk->io = io;
	return 0;
}
int io_load(raft_io *, raft_term *term, raft_id *vote, raft_snapshot **snapshot, raft_index *start,
	    raft_entry **entries, size_t *n)
{
	return load_from(*disk, term, vote, snapshot, start, entries, n);
}
int io_set_term(raft_io *, raft_term term)
{
	int rv = refused("term");

	if (!rv) {
		disk->term = term;
		disk->vote = 0;
	}
	return rv;
}
int io_set_vote(raft_io *, raft_id id)
{
	int rv = refused("vote");

	if (!rv)
		disk->vote = id;
	return rv;
}
int io_append(raft_io *, raft_io_append *req, const raft_entry *, unsigned, raft_io_append_cb cb)
{
	int rv = refused("append");

	if (!rv)
		disk->appends.push_back([req, cb](int status) { cb(req, status); });
	return rv;
}
int io_truncate(raft_io *, raft_index)
{
	return 0;
}
int io_snapshot_put(raft_io *, unsigned, raft_io_snapshot_put *req, const raft_snapshot *,
		    raft_io_snapshot_put_cb cb)
{
	disk->puts.push_back([req, cb](int status) { cb(req, status); });
	return 0;
}
int io_snapshot_get(raft_io *, raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb)
{
	disk->gets.push_back([req, cb](raft_snapshot *s, int status) { cb(req, s, status); });
	return 0;
}
int io_start(raft_io *, unsigned, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
	disk->tick = tick;
	disk->recv = recv;
	return 0;
}

template <typename T> bool answer(std::deque<T> &asked, const std::function<void(T &)> &how)
{
	if (asked.empty())
		return false;
	T first = std::move(asked.front());

	asked.pop_front();
	how(first);
	return true;
}
bool answer(std::deque<std::function<void(int)>> &asked, int status)
{
	return answer<std::function<void(int)>>(asked, [status](auto &f) { f(status); });
}
bool got(raft_snapshot *s, int status)
{
	return answer<std::function<void(raft_snapshot *, int)>>(disk->gets, [=](auto &f) { f(s, status); });
}

void io_close(raft_io *io, raft_io_close_cb cb)
{
	while (answer(disk->appends, RAFT_CANCELED) || answer(disk->puts, RAFT_CANCELED))
		;
	cb(io);
}
raft_time io_time(raft_io *)
{
	return disk->now_ms;
}
int io_random(raft_io *, int min, int)
{
	return min;
}

} // namespace

void play_disk(raft_io *io)
{
	io->capacity = UINT16_MAX;
	io->init = io_init;
	io->close = io_close;
	io->load = io_load;
	io->start = io_start;
	io->set_term = io_set_term;
	io->set_vote = io_set_vote;
	io->append = io_append;
	io->truncate = io_truncate;
	io->snapshot_put = io_snapshot_put;
	io->snapshot_get = io_snapshot_get;
	io->time = io_time;
	io->random = io_random;
}

namespace {

struct Engine : testing::Test {
	Disk d;
	uv_loop_t loop;
	std::string dir;
	struct kddm_raft *kr = nullptr;
	std::vector<raft_message> sent; /* shallow copies; do not follow their pointers */
	std::vector<int> changes;	/* results of the configuration changes */
	raft_index restored = 0;

	Engine()
	{
		char path[] = "/tmp/kddm-engine-XXXXXX";

		disk = &d;
		dir = mkdtemp(path);
		uv_loop_init(&loop);
	}
	~Engine() override
	{
		if (kr)
			kddm_raft_stop(kr, nullptr, nullptr);
		uv_run(&loop, UV_RUN_DEFAULT);
		EXPECT_EQ(uv_loop_close(&loop), 0);
		std::filesystem::remove_all(dir);
	}

	/* Start node 1 in a cluster whose second node is a voter or a non-voter. */
	void start(int other_role, raft_index snapshot = 0, int result = 0)
	{
		static const kddm_raft_events events = {
			.apply = [](void *, uint64_t, const void *, size_t) { return 0; },
			.restore =
				[](void *arg, const void *, size_t) {
					static_cast<Engine *>(arg)->restored++;
					return 0;
				},
			.snapshot = [](void *, kddm_buf *out) { memset(kddm_buf_add(out, 64), 0, 64); },
			.proposed = [](void *) {},
			.forgot = [](void *, uint64_t, uint64_t) {},
			.send = [](void *arg,
				   const raft_message *m) { static_cast<Engine *>(arg)->sent.push_back(*m); },
		};
		kddm_raft_config c = {};

		d.term = 1;
		d.conf = conf_of(other_role);
		if (snapshot)
			d.snapshot = snapshot_at(snapshot, 1);
		d.first = snapshot + 1;
		if (!snapshot)
			d.log.push_back({1, RAFT_CHANGE, d.conf});
		c.loop = &loop;
		c.dir = dir.c_str();
		c.id = 1;
		c.address = ADDRESS[1];
		c.heartbeat_ms = 100;
		c.election_ms = 500;
		c.events = &events;
		c.arg = this;
		if (!std::filesystem::exists(dir + "/mark"))
			prepare_mark();
		ASSERT_EQ(kddm_raft_start(&c, false, &kr), result);
	}
	/* Create the mark as an earlier run would have. A log without a mark counts as corrupt. */
	void prepare_mark()
	{
		struct kddm_mark *m;

		ASSERT_EQ(kddm_mark_open(&loop, dir.c_str(), true, &m), 0);
		ASSERT_EQ(kddm_mark_vote(m, 1, 0), 0);
		kddm_mark_close(m, nullptr, nullptr);
		uv_run(&loop, UV_RUN_DEFAULT);
	}
	void pass(uint64_t ms)
	{
		for (; ms; ms -= 100) {
			d.now_ms += 100;
			d.tick(d.io);
		}
	}
	void receive(raft_message m)
	{
		m.server_id = OTHER;
		m.server_address = ADDRESS[OTHER];
		kddm_raft_receive(kr, &m);
	}
	/* Receive an AppendEntries from the other node, as the leader, with `n` entries after `prev`. */
	void hear_entries(raft_term term, raft_index prev, raft_term prev_term, unsigned n, raft_index commit,
			  size_t bytes = 8)
	{
		raft_message m = {};
		raft_append_entries &a = m.append_entries;
		char *batch = static_cast<char *>(raft_calloc(n + 1, bytes));

		m.type = RAFT_APPEND_ENTRIES;
		a.term = term;
		a.prev_log_index = prev;
		a.prev_log_term = prev_term;
		a.leader_commit = commit;
		a.n_entries = n;
		a.entries = n ? static_cast<raft_entry *>(raft_calloc(n, sizeof(raft_entry))) : nullptr;
		for (unsigned i = 0; i < n; i++) {
			a.entries[i].term = term;
			a.entries[i].type = RAFT_COMMAND;
			a.entries[i].buf = {batch + bytes * i, bytes};
			a.entries[i].batch = batch;
		}
		if (!n)
			raft_free(batch);
		receive(m);
	}
	void hear_snapshot(raft_term term, raft_index index, size_t bytes)
	{
		raft_message m = {};

		m.type = RAFT_INSTALL_SNAPSHOT;
		m.install_snapshot.term = m.install_snapshot.last_term = term;
		m.install_snapshot.last_index = index;
		m.install_snapshot.conf_index = 1;
		conf_from(d.conf, &m.install_snapshot.conf);
		m.install_snapshot.data = {raft_calloc(1, bytes), bytes};
		receive(m);
	}
	const raft_message *last_sent(int type)
	{
		for (size_t i = sent.size(); i--;)
			if (sent[i].type == type)
				return &sent[i];
		return nullptr;
	}
	/*
	 * Check that the log has failed for reason `why` and that the node neither writes nor sends
	 * anything more. It must still shut down cleanly.
	 */
	void expect_broken(const char *why)
	{
		unsigned writes = d.writes;
		size_t said = sent.size();

		ASSERT_TRUE(kddm_raft_broken(kr));
		EXPECT_NE(std::string(kddm_raft_failure(kr)).find(why), std::string::npos)
			<< kddm_raft_failure(kr);
		EXPECT_FALSE(kddm_raft_leads(kr));
		d.refuses = 0;
		hear_entries(9, 1, 1, 3, 1);
		pass(2000);
		EXPECT_EQ(d.writes, writes);
		EXPECT_EQ(sent.size(), said);
		EXPECT_LT(kddm_raft_propose(kr, "entry..", 8), 0);
	}
};

/* failed writes */

TEST_F(Engine, EntryAppendFails)
{
	start(RAFT_STANDBY);
	ASSERT_TRUE(kddm_raft_leads(kr));
	d.refuses = RAFT_TOOMANY; /* fs.aio-max-nr is exhausted */
	EXPECT_EQ(kddm_raft_propose(kr, "entry..", 8), 0);
	expect_broken("append: the disk fails");
}

TEST_F(Engine, BarrierAppendFails)
{
	start(RAFT_STANDBY);
	d.refuses = RAFT_IOERR;
	EXPECT_TRUE(kddm_raft_barrier(kr));
	expect_broken("append: the disk fails");
}

TEST_F(Engine, FollowerAppendFails)
{
	start(RAFT_VOTER);
	hear_entries(1, 1, 1, 0, 1);
	d.refuses = RAFT_IOERR;
	hear_entries(1, 1, 1, 5, 1);
	expect_broken("append: the disk fails");
}

TEST_F(Engine, AppendFailsAsynchronously)
{
	start(RAFT_VOTER);
	hear_entries(1, 1, 1, 5, 1);
	sent.clear();
	ASSERT_TRUE(answer(d.appends, RAFT_IOERR));
	EXPECT_TRUE(sent.empty());
	expect_broken("cannot store entries");
}

/* libraft reports this failure only in errmsg, and would retry with an invalid structure. */
TEST_F(Engine, FailureReportedOnlyInErrmsgIsDetected)
{
	start(RAFT_VOTER);
	hear_entries(1, 1, 1, 5, 1);
	snprintf(d.io->errmsg, sizeof(d.io->errmsg), "write failed: -5");
	expect_broken("Input/output error");
}

TEST_F(Engine, TermWriteFails)
{
	start(RAFT_VOTER);
	d.refuses = RAFT_IOERR;
	hear_entries(7, 90, 7, 5, 1); /* also does not match the local log */
	EXPECT_EQ(d.term, 1u);
	EXPECT_TRUE(sent.empty());
	expect_broken("cannot store term 7");
}

/* The vote would be stored under the previous term, and the next start would treat the log as corrupt. */
TEST_F(Engine, NoVoteAfterFailedTermWrite)
{
	raft_message m = {};

	start(RAFT_VOTER);
	m.type = RAFT_REQUEST_VOTE;
	m.request_vote.term = 7;
	m.request_vote.candidate_id = OTHER;
	m.request_vote.last_log_index = m.request_vote.last_log_term = 5;
	d.refuses = RAFT_IOERR;
	receive(m);
	d.refuses = 0;
	receive(m);
	EXPECT_EQ(d.vote, 0u);
	EXPECT_TRUE(sent.empty());
	kddm_raft_stop(kr, nullptr, nullptr);
	uv_run(&loop, UV_RUN_DEFAULT);
	kr = nullptr;
	d.log.clear();
	start(RAFT_VOTER);
	EXPECT_EQ(kddm_raft_failure(kr), nullptr);
}

/*
 * libraft reports the results of its worker threads only to its tracer. kddm_log_test verifies the wording
 * used here.
 */
TEST_F(Engine, LogIsNeverReusedAfterFailedTruncation)
{
	raft_tracer_info info = {};
	auto say = [&](const char *text) {
		info.diagnostic.level = 5;
		info.diagnostic.message = text;
		kr->tracer.emit(&kr->tracer, RAFT_TRACER_DIAGNOSTIC, &info);
	};

	start(RAFT_VOTER);
	for (const char *text :
	     {"uv truncate work cb", "uv truncate work cb ok", "uv truncate after work cb status:0"})
		say(text);
	EXPECT_FALSE(kddm_raft_broken(kr));
	say("uv truncate work cb");
	say("uv truncate after work cb status:0");
	EXPECT_TRUE(kddm_raft_damaged(kr));
	expect_broken("cannot truncate");
	kddm_raft_stop(kr, nullptr, nullptr);
	uv_run(&loop, UV_RUN_DEFAULT);
	kr = nullptr;
	d.log.clear();
	start(RAFT_VOTER, 0, -EILSEQ);
}

// ---- snapshots ----

TEST_F(Engine, SnapshotArrivesDuringLocalSnapshot)
{
	start(RAFT_VOTER);
	hear_entries(1, 1, 1, 5000, 5001); /* exceeds the snapshot threshold */
	ASSERT_TRUE(answer(d.appends, 0));
	hear_entries(1, 5001, 1, 0, 5001);
	ASSERT_EQ(d.puts.size(), 1u);
	hear_snapshot(2, 9000, 1000);
	ASSERT_TRUE(answer(d.puts, 0));
	EXPECT_EQ(restored, 0u);
	hear_snapshot(2, 9000, 1000); /* the leader sends it again */
	ASSERT_TRUE(answer(d.puts, 0));
	EXPECT_EQ(restored, 1u);
	EXPECT_EQ(kddm_raft_commit_index(kr), 9000u);
}

TEST_F(Engine, SnapshotsDuringInstallDoNotLeak)
{
	start(RAFT_VOTER);
	hear_snapshot(2, 9000, MEGABYTE);
	size_t before = __sanitizer_get_current_allocated_bytes();

	for (int i = 0; i < 20; i++)
		hear_snapshot(2, 9000, MEGABYTE);
	EXPECT_LT(__sanitizer_get_current_allocated_bytes(), before + MEGABYTE);
	ASSERT_TRUE(answer(d.puts, 0));
	EXPECT_EQ(restored, 1u);
}

TEST_F(Engine, FailedWriteOfReceivedSnapshotIsRetried)
{
	uint64_t done;

	start(RAFT_VOTER);
	hear_snapshot(2, 9000, 1000);
	EXPECT_FALSE(kddm_raft_writes(kr, &done));
	for (int i = 0; i < 3; i++) {
		ASSERT_TRUE(answer(d.puts, RAFT_IOERR));
		EXPECT_TRUE(kddm_raft_writes(kr, &done)); /* `netctl status` reports the stalled disk */
		EXPECT_TRUE(d.puts.empty());		  /* the retry is delayed */
		pass(KDDM_LOG_AGAIN_MS);
		ASSERT_EQ(d.puts.size(), 1u);
	}
	EXPECT_EQ(restored, 0u);
	ASSERT_TRUE(answer(d.puts, 0));
	EXPECT_EQ(restored, 1u);
	EXPECT_FALSE(kddm_raft_writes(kr, &done));
	sent.clear();
	hear_entries(2, 9000, 2, 1, 9000);
	ASSERT_TRUE(answer(d.appends, 0));
	ASSERT_NE(last_sent(RAFT_APPEND_ENTRIES_RESULT), nullptr);
	EXPECT_EQ(last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result.last_log_index, 9001u);
}

/*
 * The size of the log in bytes, not the number of entries, triggers this snapshot. More entries arrive
 * while it is written.
 */
TEST_F(Engine, FailedWriteOfLocalSnapshotIsRetried)
{
	start(RAFT_VOTER);
	hear_entries(1, 1, 1, 20, 21, MEGABYTE);
	ASSERT_TRUE(answer(d.appends, 0));
	hear_entries(1, 21, 1, 1, 22);
	ASSERT_TRUE(answer(d.appends, 0));
	hear_entries(1, 22, 1, 1, 23);
	ASSERT_TRUE(answer(d.appends, 0));
	ASSERT_EQ(d.puts.size(), 1u);
	ASSERT_TRUE(answer(d.puts, RAFT_NOSPACE));
	pass(KDDM_LOG_AGAIN_MS);
	EXPECT_TRUE(answer(d.puts, 0));
}

TEST_F(Engine, StopWhileSnapshotRetryIsPending)
{
	start(RAFT_VOTER);
	hear_snapshot(2, 9000, 1000);
	ASSERT_TRUE(answer(d.puts, RAFT_IOERR));
}

/* A leader that must send a snapshot, because its log starts after the end of the follower's log. */
struct Sender : Engine {
	void want_snapshot()
	{
		raft_message m = {};

		start(RAFT_STANDBY, 5000);
		ASSERT_TRUE(kddm_raft_leads(kr));
		m.type = RAFT_APPEND_ENTRIES_RESULT;
		m.append_entries_result.term = kddm_raft_term(kr);
		m.append_entries_result.rejected = 5000;
		for (int i = 0; i < 3 && d.gets.empty(); i++) {
			receive(m);
			pass(100);
		}
		ASSERT_EQ(d.gets.size(), 1u);
	}
};

TEST_F(Sender, NewerSnapshotIsSentWithItsOwnTerm)
{
	want_snapshot();
	ASSERT_TRUE(got(snapshot_from(snapshot_at(6000, 4)), 0));
	ASSERT_NE(last_sent(RAFT_INSTALL_SNAPSHOT), nullptr);
	EXPECT_EQ(last_sent(RAFT_INSTALL_SNAPSHOT)->install_snapshot.last_index, 6000u);
	EXPECT_EQ(last_sent(RAFT_INSTALL_SNAPSHOT)->install_snapshot.last_term, 4u);
}

TEST_F(Sender, SnapshotThatCannotBeReadIsNotSent)
{
	want_snapshot();
	ASSERT_TRUE(got(static_cast<raft_snapshot *>(raft_calloc(1, sizeof(raft_snapshot))), RAFT_IOERR));
	EXPECT_EQ(last_sent(RAFT_INSTALL_SNAPSHOT), nullptr);
	EXPECT_FALSE(kddm_raft_broken(kr));
}

/* configuration changes */

void on_change(void *arg, int status)
{
	static_cast<Engine *>(arg)->changes.push_back(status);
}

/*
 * The disks of a majority are full. A rejected change must not invoke its callback later, and repeated
 * attempts must not leak memory.
 */
TEST_F(Engine, RejectedChangesDoNotLeak)
{
	start(RAFT_STANDBY);
	d.io->capacity = 0;
	pass(100);
	__lsan_disable(); /* libraft leaks the first rejected change */
	EXPECT_EQ(kddm_raft_assign(kr, OTHER, RAFT_SPARE, on_change, this), -ENOSPC);
	__lsan_enable();
	size_t before = __sanitizer_get_current_allocated_bytes();

	for (int i = 0; i < 1000; i++) {
		EXPECT_EQ(kddm_raft_assign(kr, OTHER, RAFT_SPARE, on_change, this), -ENOSPC);
		EXPECT_EQ(kddm_raft_add(kr, 3, "10.0.0.3:7946", on_change, this), -ENOSPC);
		EXPECT_EQ(kddm_raft_remove(kr, OTHER, on_change, this), -ENOSPC);
	}
	EXPECT_LT(__sanitizer_get_current_allocated_bytes(), before + 1000);
	d.io->capacity = UINT16_MAX;
	EXPECT_TRUE(kddm_raft_barrier(kr)); /* netd does this while the disks are full */
	EXPECT_EQ(kddm_raft_assign(kr, OTHER, RAFT_SPARE, on_change, this), 0);
	kddm_raft_stop(kr, nullptr, nullptr);
	kr = nullptr;
	EXPECT_EQ(changes.size(), 1u); /* only the accepted change calls back */
}

/* The disk had free space when the other node began to catch up, but is full when it has caught up. */
TEST_F(Engine, PromotionFailsWhenDiskIsFull)
{
	raft_message m = {};

	start(RAFT_STANDBY);
	ASSERT_EQ(kddm_raft_propose(kr, "entry..", 8), 0);
	ASSERT_TRUE(answer(d.appends, 0));
	ASSERT_EQ(kddm_raft_assign(kr, OTHER, RAFT_VOTER, on_change, this), 0);
	d.io->capacity = 0;
	m.type = RAFT_APPEND_ENTRIES_RESULT;
	m.append_entries_result.term = kddm_raft_term(kr);
	m.append_entries_result.last_log_index = kddm_raft_last_index(kr);
	__lsan_disable(); /* libraft leaks the rejected change */
	receive(m);
	__lsan_enable();
	pass(300);
	ASSERT_EQ(changes, std::vector<int>{-ENOSPC});
	d.io->capacity = UINT16_MAX;
	pass(100);
	EXPECT_EQ(kddm_raft_assign(kr, OTHER, RAFT_VOTER, on_change, this), 0);
}

} // namespace
