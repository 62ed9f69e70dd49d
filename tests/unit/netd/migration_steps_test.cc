// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the order of the migration steps on the source node and how the step engine handles failures and
 * cancellation. The steps are stubs.
 */
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdarg>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/migration/source/methods/memory_stream.h"
#include "userland/netd/migration/source/methods/socket_precopy.h"
#include "userland/netd/migration/source/source.h"
}

namespace {

std::vector<std::string> begun; /* the names of the steps, in the order they started */
bool undone;

bool note(const char *name)
{
	begun.push_back(name);
	return true;
}

bool record_done(void *arg, json_t *)
{
	static_cast<struct move_source *>(arg)->state = SOURCE_MOVES;
	return true;
}

} // namespace

extern "C" {

#define STEP(name, done, what)                            \
	static bool begin_##name(void *)                  \
	{                                                 \
		return note(#name);                       \
	}                                                 \
	extern const struct operation_step source_##name; \
	const struct operation_step source_##name = {begin_##name, done, nullptr, what, 0}

STEP(localhost_target, nullptr, nullptr);
STEP(check_here, nullptr, "it could not be examined");
STEP(shared_paths, nullptr, nullptr);
STEP(other_release, nullptr, nullptr);
STEP(program, nullptr, "it could not be read");
STEP(check_there, nullptr, nullptr);
STEP(record, record_done, "no record");
STEP(volume_check, nullptr, nullptr);
STEP(volume, nullptr, nullptr);
STEP(bulk, nullptr, nullptr);
STEP(files_way, nullptr, "no stream");
STEP(files, nullptr, "no files");
STEP(streams_there, nullptr, nullptr);
STEP(streams_here, nullptr, nullptr);
STEP(prepare, nullptr, nullptr);
STEP(shadow_stream, nullptr, nullptr);
STEP(shadow_loan, nullptr, nullptr);
STEP(memory_lanes, nullptr, "no stream");
STEP(memory_stream, nullptr, "no stream");
STEP(memory_track, nullptr, "no tracker");
STEP(data_stream, nullptr, nullptr);
STEP(data_send, nullptr, nullptr);
STEP(data_follow, nullptr, nullptr);
STEP(rounds, nullptr, "no rounds");
STEP(limit, nullptr, "too long");
STEP(notice, nullptr, nullptr);
STEP(ready, nullptr, "not ready");
STEP(stream, nullptr, "no stream");
STEP(await, nullptr, nullptr);
STEP(connstate_precopy, nullptr, "no entries");
STEP(sockets, nullptr, "no sockets");
STEP(freeze_early, nullptr, "not still");
STEP(hold, nullptr, "not held");
STEP(held, nullptr, "not held");
STEP(unpin_flows, nullptr, "not unpinned");
STEP(dump, nullptr, "not dumped");
STEP(pin_flows, nullptr, "no flows");
STEP(late_paths, nullptr, nullptr);
STEP(late_digests, nullptr, nullptr);
STEP(late_files, nullptr, "not compared");
STEP(connstate, nullptr, "no entries");
STEP(send, nullptr, "not sent");

bool move_tcp_fastpath_negotiate(struct step_runner *, bool *, uint32_t)
{
	return false;
}

void move_source_unref(struct move_source *s)
{
	s->pending--;
}
bool move_source_must_stop_steps(const struct move_source *s)
{
	return s->state > SOURCE_MOVES;
}
const char *move_source_target_name(const struct move_source *)
{
	return "n3";
}
void move_source_roll_back(struct move_source *s)
{
	undone = true;
	s->state = SOURCE_ENDED;
}
void move_source_fail_as(struct move_source *s, enum error_kind kind, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(s->why, sizeof(s->why), fmt, ap);
	va_end(ap);
	move_source_roll_back(s);
}

/* Stubs for the linker; the tests never call them. */
struct supervisors *apps_get_supervisor_connections(struct apps_subsystem *)
{
	return nullptr;
}
struct supervisor *supervisors_find_by_app_name(struct supervisors *, const char *)
{
	return nullptr;
}
void supervisor_send_request(struct supervisor *, json_t *, int, unsigned int, supervisor_done_fn *, void *)
{
}
void peer_call(struct peers *, uint32_t, const char *, json_t *, unsigned int, peer_answer_fn *, void *)
{
}
void move_bulk_open_stream(struct netd *, struct move_bulk_network_path *, uint32_t, const char *, json_t *,
			   peer_stream_fn *, void *)
{
}
void kddm_batch_submit(struct kddm_batch *, kddm_done_fn *, void *)
{
}
void kddm_batch_free(struct kddm_batch *)
{
}
int kddm_result_error(const struct kddm_batch_result *r)
{
	return r->status;
}
void kddm_wait_applied_on_nodes(struct kddm *, uint64_t, const uint32_t *, size_t, unsigned int,
				void (*)(void *, int), void *)
{
}
void move_precopy_run_rounds(struct move_source *, uint64_t, move_rounds_done_fn *)
{
}

} // extern "C"

namespace {

class MoveSteps : public testing::Test {
      protected:
	struct netd netd = {};
	struct move_source s = {};

	void SetUp() override
	{
		netd.apps = reinterpret_cast<struct apps_subsystem *>(
			this); /* non-NULL: netd is not shutting down */
		s.netd = &netd;
		s.pending = 1;
		begun.clear();
		undone = false;
		move_steps_run(&s);
	}
	void TearDown() override
	{
		EXPECT_EQ(s.pending, 1u) << "the reference of the steps is given back";
	}
	void answer(int status)
	{
		EXPECT_EQ(s.pending, 2u) << "an answer is awaited";
		step_runner_deliver_reply(&s.steps, status, nullptr, nullptr);
	}
	void answer_until(const char *name)
	{
		while (begun.back() != name)
			answer(0);
	}
};

TEST_F(MoveSteps, RunInOrder)
{
	answer_until("send");
	answer(0);
	EXPECT_EQ(begun, (std::vector<std::string>{"localhost_target",
						   "check_here",
						   "shared_paths",
						   "other_release",
						   "volume_check",
						   "program",
						   "check_there",
						   "record",
						   "volume",
						   "bulk",
						   "files_way",
						   "files",
						   "streams_there",
						   "streams_here",
						   "prepare",
						   "shadow_stream",
						   "shadow_loan",
						   "memory_lanes",
						   "memory_stream",
						   "memory_track",
						   "data_stream",
						   "data_send",
						   "rounds",
						   "data_follow",
						   "limit",
						   "notice",
						   "ready",
						   "stream",
						   "await",
						   "connstate_precopy",
						   "sockets",
						   "freeze_early",
						   "hold",
						   "unpin_flows",
						   "held",
						   "dump",
						   "pin_flows",
						   "late_paths",
						   "late_digests",
						   "late_files",
						   "connstate",
						   "send"}));
	EXPECT_EQ(s.state, SOURCE_MOVES) << "from then on the record decides";
}

TEST_F(MoveSteps, FailedStepEndsMigration)
{
	answer_until("stream");
	answer(-EIO);
	EXPECT_EQ(begun.back(), "stream");
	EXPECT_STREQ(s.why, "no stream: Input/output error");
}

TEST_F(MoveSteps, RemoteErrorNamesTargetNode)
{
	answer_until("prepare");
	answer(-EIO);
	EXPECT_STREQ(s.why, "n3: Input/output error");
}

TEST_F(MoveSteps, NoStepStartsAfterAbort)
{
	answer_until("rounds");
	s.state = SOURCE_ABORTS; /* cancelled during pre-copy */
	answer(0);
	EXPECT_EQ(begun.back(), "rounds");
	EXPECT_TRUE(undone) << "the completed step must be undone too";
}

} // namespace
