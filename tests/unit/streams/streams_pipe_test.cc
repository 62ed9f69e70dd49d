/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests pipes of which ssi-streams holds one end. Unread data can be inspected without consuming it, and
 * data can be forced into a full pipe.
 */
#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <string>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>

extern "C" {
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"

uint32_t open_sockets_pipe_flags(int, uint32_t fallback)
{
	return fallback;
}

bool retained_begin(struct named_pipe *, int64_t)
{
	return false;
}

void reader_forget(struct endpoint *)
{
}

void endpoint_due(struct endpoint *)
{
}

bool endpoint_has_deliverable(const struct endpoint *h)
{
	return h->in.waits.len;
}

bool session_may_write(struct endpoint *)
{
	return true;
}

void session_has_written(const struct endpoint *)
{
}

void session_saw_end(const struct endpoint *, int)
{
}

void session_shut(const struct endpoint *)
{
}
}

static auto count_threads()
{
	return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {});
}

static int connect_to_itself()
{
	sockaddr_in at = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
	socklen_t len = sizeof(at);
	const int tcp = socket(AF_INET, SOCK_STREAM, 0);

	EXPECT_EQ(bind(tcp, (sockaddr *)&at, len), 0);
	EXPECT_EQ(getsockname(tcp, (sockaddr *)&at, &len), 0);
	EXPECT_EQ(connect(tcp, (sockaddr *)&at, len), 0);
	return tcp;
}

class Pipe : public ::testing::Test {
      protected:
	saved_state p = {};
	int pair[2];

	void make(enum pipe_way way)
	{
		p.pipe = way;
		p.peer_party.user = {getuid(), getgid()};
		ASSERT_EQ(pipe_make(&p, pair), 0);
	}
	void TearDown() override
	{
		close(pair[0]);
	}
	/* Return the poll events of the application's end, which show whether the other end was closed. */
	short seen()
	{
		pollfd other = {pair[0], 0, 0};

		return poll(&other, 1, 0) > 0 ? other.revents : (short)0;
	}
};

TEST_F(Pipe, UnreadDataIsCopiedWithoutConsumingIt)
{
	bytes is = {};
	char buf[16];

	make(PIPE_READ);
	ASSERT_EQ(pipe_unread(pair[0], &is), 0);
	EXPECT_EQ(is.len, 0U);
	EXPECT_TRUE(pipe_drained(pair[1]));
	ASSERT_EQ(write(pair[1], "first", 5), 5);
	ASSERT_EQ(write(pair[1], "second", 6), 6);
	ASSERT_EQ(pipe_unread(pair[0], &is), 0);
	EXPECT_EQ(std::string(is.data, is.len), "firstsecond");
	EXPECT_FALSE(pipe_drained(pair[1]));
	ASSERT_EQ(read(pair[0], buf, sizeof(buf)), 11);
	EXPECT_EQ(std::string(buf, 11), "firstsecond");
	bytes_free(&is);
	close(pair[1]);
}

TEST_F(Pipe, DataCanBeForcedIntoFullPipe)
{
	std::string more(300000, 'm');
	bytes b = {}, is = {};

	make(PIPE_READ);
	while (write(pair[1], "x", 1) == 1)
		;
	ASSERT_EQ(pipe_unread(pair[0], &is), 0);
	size_t had = is.len;
	bytes_free(&is);
	bytes_add(&b, more.data(), more.size());
	pipe_call force = {};
	force.fd = pair[1];
	force.data = b;
	EXPECT_EQ(pipe_write_all(&force), (ssize_t)more.size());
	ASSERT_EQ(pipe_unread(pair[0], &is), 0);
	EXPECT_EQ(is.len, had + more.size());
	bytes_free(&is);
	bytes_free(&b);
	close(pair[1]);
}

TEST_F(Pipe, DataCanBeInsertedWhileAProgramWrites)
{
	constexpr uint32_t COUNT = 10000;
	uint32_t next = 0, number;

	make(PIPE_READ);
	ASSERT_EQ(fcntl(pair[1], F_SETFL, 0), 0);
	std::thread writer([&] {
		for (uint32_t i = 0; i < COUNT; i++)
			ASSERT_EQ(write(pair[1], &i, sizeof(i)), 4);
		close(pair[1]);
	});
	for (ssize_t n; (n = read(pair[0], &number, sizeof(number)));) {
		pipe_call put_back = {};

		if (n < 0)
			continue;
		if (next % 100 == 0) {
			put_back.fd = pair[0];
			bytes_add(&put_back.data, &number, sizeof(number));
			EXPECT_EQ(pipe_prepend(&put_back), 0);
			bytes_free(&put_back.data);
			EXPECT_EQ(read(pair[0], &number, sizeof(number)), 4);
		}
		next += number == next;
	}
	writer.join();
	EXPECT_EQ(next, COUNT);
}

TEST_F(Pipe, NoMessageDividesAnAtomicWrite)
{
	const std::string line(1500, 'x');
	pipe_call call = {};

	make(PIPE_WRITTEN);
	for (int i = 0; i < 20; i++)
		ASSERT_EQ(write(pair[0], line.data(), line.size()), 1500);
	call.fd = pair[1];
	call.len = FLOW_WINDOW;
	ASSERT_GT(pipe_read_writes(&call), 20 * 1500);
	for (size_t len; (len = messages_first(call.data.data, call.data.len)); bytes_drop(&call.data, len))
		EXPECT_EQ((len - MESSAGE_HEAD) % line.size(), 0U);
	close(pair[1]);
}

TEST_F(Pipe, ShutdownAffectsOnlyTheOpenDirection)
{
	endpoint h = {};

	make(PIPE_READ); /* the application reads and ssi-streams writes */
	h.state = ENDPOINT_FLOWS;
	h.pipe = PIPE_READ;
	h.watch.fd = pair[1];
	endpoint_pipe_shut(&h, SHUT_RD);
	EXPECT_EQ(seen(), 0);
	endpoint_pipe_shut(&h, SHUT_WR);
	EXPECT_TRUE(endpoint_pipe_settle(&h));
	EXPECT_EQ(seen(), POLLHUP);
	int again = pipe_reopen(h.watch.fd, PIPE_WRITTEN, false); /* the pipe can still be reopened */
	EXPECT_EQ(write(again, "more", 4), 4);
	close(again);
	close(h.watch.fd);
}

TEST_F(Pipe, LockedPipeFailsCallsAndLosesNoData)
{
	const int tcp = connect_to_itself();
	endpoint h = {};
	bytes unread = {};

	make(PIPE_WRITTEN);
	h.state = ENDPOINT_FLOWS;
	h.pipe = PIPE_WRITTEN;
	h.watch.fd = pair[1];
	ASSERT_EQ(fcntl(pair[0], F_SETFL, 0), 0);
	std::thread splicer([&] { EXPECT_EQ(splice(tcp, nullptr, pair[0], nullptr, 1, 0), 1); });
	while (!pipe_is_locked(pair[1]))
		;
	const auto threads = count_threads();
	EXPECT_EQ(pipe_reopen(pair[1], PIPE_READ, false), -EBUSY);
	EXPECT_EQ(pipe_unread(pair[1], &unread), -EBUSY);
	for (int i = 0; i < 10; i++)
		EXPECT_TRUE(pipe_is_locked(pair[1]));
	EXPECT_LE(count_threads(), threads);
	h.is_readable = true;
	endpoint_pipe_read(&h, 0, 10);
	EXPECT_FALSE(endpoint_pipe_settle(&h));

	EXPECT_EQ(write(tcp, "x", 1), 1);
	splicer.join();
	while (!endpoint_pipe_settle(&h))
		;
	EXPECT_EQ(std::string(h.out.kept.data, h.out.kept.len), "x");
	bytes_free(&h.out.kept);
	close(pair[1]);
	close(tcp);
}

TEST_F(Pipe, PeekReturnsOnlyNewData)
{
	endpoint h = {};
	std::string all;

	make(PIPE_WRITTEN);
	h.pipe = PIPE_WRITTEN;
	h.watch.fd = pair[1];
	for (size_t len : {1, 64, 5000, 0, 3, 20000, 1}) {
		const std::string more(len, (char)('a' + all.size() % 26));

		ASSERT_EQ(write(pair[0], more.data(), len), (ssize_t)len);
		all += more;
		h.is_readable = true;
		endpoint_pipe_read(&h, all.size() > 20000 ? 5000 : 0, FLOW_WINDOW);
		ASSERT_TRUE(endpoint_pipe_settle(&h));
		EXPECT_EQ(std::string(h.out.kept.data, h.out.kept.len), all);
	}
	EXPECT_EQ(read(pair[1], all.data(), all.size()), (ssize_t)all.size() - 5000);
	bytes_free(&h.out.kept);
	close(pair[1]);
}

/* The loop loses its thread, so this runs in a child process, and keeps nothing on the stack. */
static struct {
	int tcp, ends[2];
	endpoint h;
} locked;

static void resume_loop()
{
	const int fd = locked.h.watch.fd;

	endpoint_pipe_shut(&locked.h, SHUT_RD);
	if (gettid() == getpid() || fcntl(fd, F_GETFD) < 0) /* the sleeping call still needs its descriptor */
		_exit(2);
	if (write(locked.tcp, "x", 1) != 1)
		_exit(3);
	while (locked.h.job)
		loop_wait(INT64_MAX);
	_exit(locked.h.out.kept.len == 1 && locked.h.helped_until_ms && fcntl(fd, F_GETFD) < 0 ? 0 : 4);
}

static void read_locked_pipe()
{
	alarm(20);
	locked.tcp = connect_to_itself();
	ASSERT_EQ(pipe2(locked.ends, 0), 0);
	ASSERT_EQ(pipe_jobs_begin(resume_loop), 0);
	std::thread([] { splice(locked.tcp, nullptr, locked.ends[1], nullptr, 1, 0); }).detach();
	while (!pipe_is_locked(locked.ends[0]))
		;
	locked.h.pipe = PIPE_WRITTEN;
	locked.h.watch.fd = locked.ends[0];
	locked.h.is_readable = true;
	endpoint_pipe_read(&locked.h, 0, 10);
	pipe_jobs_run();
}

TEST(PipeDeathTest, AnotherThreadContinuesTheLoop)
{
	GTEST_FLAG_SET(death_test_style, "threadsafe");
	EXPECT_EXIT(read_locked_pipe(), testing::ExitedWithCode(0), "");
}
