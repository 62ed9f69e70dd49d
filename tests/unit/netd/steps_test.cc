// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the step sequencer: steps run in order, and each reply advances to the next step, retries the
 * current one or ends the sequence. The supervisor, peers and KDDM are mocked.
 */
#include <gtest/gtest.h>

#include <cerrno>
#include <cstring>
#include <functional>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/apps/operations/steps.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
}

namespace {

struct request {
	struct step_runner steps;
	std::vector<std::string> begun;
	std::string end; /* the result; empty while running */
	bool over;	 /* the request was ended externally */
	int references;
};

bool there;		      /* whether the application has a supervisor */
std::function<void(int)> ask; /* completes the last request with the given status */
size_t nodes;		      /* number of nodes passed to kddm_wait_applied_on_nodes() */

} // namespace

extern "C" {

struct supervisors *apps_get_supervisor_connections(struct apps_subsystem *)
{
	return nullptr;
}
struct supervisor *supervisors_find_by_app_name(struct supervisors *, const char *)
{
	return there ? reinterpret_cast<struct supervisor *>(&there) : nullptr;
}
void supervisor_send_request(struct supervisor *, json_t *request, int, unsigned int,
			     supervisor_done_fn *done, void *arg)
{
	json_decref(request);
	ask = [=](int status) { done(arg, status, nullptr, nullptr); };
}
void peer_call(struct peers *, uint32_t, const char *, json_t *, unsigned int, peer_answer_fn *done,
	       void *arg)
{
	ask = [=](int status) {
		json_t *answer = json_pack("{ss}", status ? "error" : "fine", "so it is");

		done(arg, 0, answer);
		json_decref(answer);
	};
}
void kddm_batch_submit(struct kddm_batch *, kddm_done_fn *done, void *arg)
{
	ask = [=](int status) {
		struct kddm_batch_result r = {};

		r.status = status;
		r.index = 4711;
		done(arg, &r);
	};
}
void kddm_batch_free(struct kddm_batch *)
{
}
int kddm_result_error(const struct kddm_batch_result *r)
{
	return r->status;
}
void kddm_wait_applied_on_nodes(struct kddm *, uint64_t index, const uint32_t *, size_t n, unsigned int,
				void (*done)(void *arg, int status), void *arg)
{
	EXPECT_EQ(index, 4711u) << "the index of the last submission";
	nodes = n;
	ask = [=](int status) { done(arg, status); };
}

} // extern "C"

namespace {

struct request *of(void *arg, const char *name)
{
	auto *r = static_cast<struct request *>(arg);

	r->begun.push_back(name);
	return r;
}

bool look(void *arg)
{
	return step_runner_call_supervisor(&of(arg, "look")->steps, json_object(), 1);
}
bool nothing(void *arg)
{
	of(arg, "nothing");
	return false;
}
bool write(void *arg)
{
	return step_runner_submit_table_batch(&of(arg, "write")->steps,
					      reinterpret_cast<struct kddm_batch *>(&there), 0);
}
bool applied(void *arg)
{
	const uint32_t self = 1;

	return step_runner_await_batch_applied(&of(arg, "applied")->steps, &self, 1, 1);
}
bool tell(void *arg)
{
	return step_runner_call_peer(&of(arg, "tell")->steps, 2, "hear", json_object(), 1);
}

/* Retry twice, then fail. */
enum step_failure again(void *arg, int, json_t *)
{
	return static_cast<struct request *>(arg)->steps.tries < 2 ? STEP_AGAIN : STEP_FAILS;
}
enum step_failure goes_on(void *, int, json_t *error)
{
	EXPECT_STREQ(json_string_value(json_object_get(error, "error")), "so it is");
	return STEP_CONTINUES;
}

const struct operation_step look_step = {look, nullptr, nullptr, "not looked", 0};
const struct operation_step nothing_step = {nothing, nullptr, nullptr, nullptr, 0};
const struct operation_step write_step = {write, nullptr, again, "not written", 1};
const struct operation_step applied_step = {applied, nullptr, nullptr, "not applied", 0};
const struct operation_step tell_step = {tell, nullptr, goes_on, nullptr, 0};
const struct operation_step *const table[] = {&look_step,    &nothing_step, &write_step,
					      &applied_step, &tell_step,    nullptr};

void all_done(void *arg)
{
	static_cast<struct request *>(arg)->end = "done";
}
void failed(void *arg, const char *what, int status, json_t *)
{
	static_cast<struct request *>(arg)->end = std::string(what) + ": " + strerror(-status);
}

const struct operation_step_sequence way = {table, all_done, failed, nullptr, nullptr};

void tick(uv_timer_t *)
{
}

class Steps : public testing::Test {
      protected:
	uv_loop_t loop;
	uv_timer_t netd_lives; /* step timers do not keep the loop alive */
	struct netd netd = {};
	struct request r = {};

	void SetUp() override
	{
		uv_loop_init(&loop);
		uv_timer_init(&loop, &netd_lives);
		uv_timer_start(&netd_lives, tick, 10, 10);
		netd.loop = &loop;
		netd.apps = reinterpret_cast<struct apps_subsystem *>(
			this); /* non-NULL: netd is not shutting down */
		r.steps.netd = &netd;
		r.steps.app = "redis";
		r.steps.arg = &r;
		there = true;
		ask = nullptr;
	}
	void TearDown() override
	{
		uv_close(reinterpret_cast<uv_handle_t *>(&netd_lives), nullptr);
		uv_run(&loop, UV_RUN_DEFAULT);
		EXPECT_EQ(uv_loop_close(&loop), 0) << "no timer is left";
	}
	void answer(int status)
	{
		auto last = ask;

		ASSERT_TRUE(last) << "no request is pending";
		ask = nullptr;
		last(status);
	}
	/* Run the loop until a request is pending or the sequence has ended. */
	void wait()
	{
		while (!ask && r.end.empty())
			uv_run(&loop, UV_RUN_ONCE);
	}
};

using names = std::vector<std::string>;

TEST_F(Steps, RunInOrder)
{
	step_runner_start_sequence(&r.steps, &way);
	for (int i = 0; i < 4; i++) {
		EXPECT_EQ(r.end, "");
		answer(0);
	}
	EXPECT_EQ(r.begun, (names{"look", "nothing", "write", "applied", "tell"}));
	EXPECT_EQ(nodes, 1u);
	EXPECT_EQ(r.end, "done");
}

TEST_F(Steps, StopAtFirstFailure)
{
	step_runner_start_sequence(&r.steps, &way);
	answer(0);
	answer(0);
	answer(-EIO);
	EXPECT_EQ(r.end, "not applied: Input/output error");
	EXPECT_EQ(r.begun.back(), "applied");
}

TEST_F(Steps, FailWithoutSupervisor)
{
	there = false;
	step_runner_start_sequence(&r.steps, &way);
	EXPECT_EQ(r.end, std::string("not looked: ") + strerror(ENOTCONN));
}

TEST_F(Steps, AreRetriedAndEventuallyFail)
{
	step_runner_start_sequence(&r.steps, &way);
	answer(0);
	for (int i = 0; i < 3; i++) {
		EXPECT_EQ(r.steps.tries, (unsigned int)i);
		answer(-EBUSY);
		wait();
	}
	EXPECT_EQ(r.begun, (names{"look", "nothing", "write", "write", "write"}));
	EXPECT_EQ(r.end, std::string("not written: ") + strerror(EBUSY));
}

TEST_F(Steps, ContinueAfterOptionalStepFails)
{
	step_runner_start_sequence(&r.steps, &way);
	for (int i = 0; i < 3; i++)
		answer(0);
	answer(-1);
	EXPECT_EQ(r.end, "done");
}

TEST_F(Steps, IgnoreRepliesDuringShutdown)
{
	step_runner_start_sequence(&r.steps, &way);
	netd.apps = nullptr;
	answer(-ENOTCONN);
	EXPECT_EQ(r.begun, (names{"look"}));
	EXPECT_EQ(r.end, "");
}

/* steps that wait for an external event */

bool wait_for_hello(void *arg)
{
	return step_runner_await_external_reply(&of(arg, "hello")->steps, 1);
}
bool look_until(void *arg)
{
	struct request *r = of(arg, "until");

	return r->steps.tries < 2 && step_runner_retry_step_later(&r->steps);
}
const struct operation_step hello_step = {wait_for_hello, nullptr, nullptr, "no hello", 0};
const struct operation_step until_step = {look_until, nullptr, nullptr, "not yet", 1};
const struct operation_step *const waits[] = {&until_step, &hello_step, nullptr};
const struct operation_step_sequence waiting = {waits, all_done, failed, nullptr, nullptr};

TEST_F(Steps, PollUntilConditionHolds)
{
	step_runner_start_sequence(&r.steps, &waiting);
	while (r.begun.back() != "hello")
		uv_run(&loop, UV_RUN_ONCE);
	EXPECT_EQ(r.begun, (names{"until", "until", "until", "hello"}));
	step_runner_deliver_reply(&r.steps, 0, nullptr, nullptr);
	EXPECT_EQ(r.end, "done");
}

TEST_F(Steps, TimeOutWithoutReply)
{
	step_runner_start_sequence(&r.steps, &waiting);
	wait();
	EXPECT_EQ(r.end, std::string("no hello: ") + strerror(ETIMEDOUT));
}

/* steps that run in a worker thread */

int number;

int halve(void *n)
{
	int *i = static_cast<int *>(n);

	if (*i % 2)
		return -EDOM;
	*i /= 2;
	return 0;
}
bool let_halve(void *arg)
{
	return step_runner_run_in_thread(&of(arg, "halve")->steps, halve, &number);
}
const struct operation_step halve_step = {let_halve, nullptr, nullptr, "odd", 0};
const struct operation_step *const works[] = {&halve_step, &halve_step, &halve_step, nullptr};
const struct operation_step_sequence working = {works, all_done, failed, nullptr, nullptr};

TEST_F(Steps, UseResultOfWorkerThread)
{
	number = 6;
	step_runner_start_sequence(&r.steps, &working);
	wait();
	EXPECT_EQ(r.begun, (names{"halve", "halve"}));
	EXPECT_EQ(number, 3);
	EXPECT_EQ(r.end, std::string("odd: ") + strerror(EDOM));
}

/* sequences that can be ended between two replies */

bool is_over(void *arg)
{
	return static_cast<struct request *>(arg)->over;
}
void release(void *arg)
{
	static_cast<struct request *>(arg)->references--;
}
const struct operation_step_sequence referenced = {table, nullptr, failed, is_over, release};

class StepsWithReference : public Steps {
      protected:
	void SetUp() override
	{
		Steps::SetUp();
		r.references = 1;
	}
	void run()
	{
		step_runner_start_sequence(&r.steps, &referenced);
	}
	void answers(int n)
	{
		for (int i = 0; i < n; i++) {
			EXPECT_EQ(r.references, 1) << "an answer is awaited";
			answer(0);
		}
	}
};

TEST_F(StepsWithReference, ReleaseAfterLastStep)
{
	run();
	answers(4);
	EXPECT_EQ(r.references, 0);
}

TEST_F(StepsWithReference, ReleaseOnFailure)
{
	run();
	answers(2);
	answer(-EIO);
	EXPECT_EQ(r.end, "not applied: Input/output error");
	EXPECT_EQ(r.references, 0);
}

TEST_F(StepsWithReference, ReleaseOnceOnSynchronousFailure)
{
	there = false;
	run();
	EXPECT_EQ(r.end, std::string("not looked: ") + strerror(ENOTCONN));
	EXPECT_EQ(r.references, 0);
}

TEST_F(StepsWithReference, IgnoreReplyAfterCancellation)
{
	run();
	answers(1);
	r.over = true;
	EXPECT_EQ(r.references, 1) << "the reply is still pending";
	answer(-EIO);
	EXPECT_EQ(r.begun.back(), "write");
	EXPECT_EQ(r.end, "") << "the canceller reports the reason";
	EXPECT_EQ(r.references, 0);
}

TEST_F(StepsWithReference, DoNotRetryAfterCancellation)
{
	run();
	answers(1);
	answer(-EBUSY);
	r.over = true;
	while (r.references && !ask)
		uv_run(&loop, UV_RUN_ONCE);
	EXPECT_EQ(r.references, 0);
	EXPECT_EQ(r.begun, (names{"look", "nothing", "write"}));
}

} // namespace
