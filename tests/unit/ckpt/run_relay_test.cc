/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the stream that relays stdio between two supervisors, each of which runs in its own process. */
#include <cerrno>
#include <cstring>
#include <endian.h>
#include <fcntl.h>
#include <functional>
#include <gtest/gtest.h>
#include <poll.h>
#include <random>
#include <string>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

extern "C" {
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/run/system/loop.h"
#include "userland/run/stdio/relay.h"
}

static int lost_count, got_signal;

static void on_lost(bool)
{
	lost_count++;
	loop_quit(1);
}

static void on_exited(int status)
{
	loop_quit(WEXITSTATUS(status));
}

static void on_signal(int sig)
{
	got_signal = sig;
}

static void on_notify(const char *, size_t)
{
}

static const struct relay_events events = {on_lost, on_exited, on_signal, on_notify};

/*
 * Hangup handler of the application-side supervisor, for the case that netd finds the user-side supervisor
 * gone.
 */
static void on_hung_up(bool)
{
	relay_user_log();
}

static const struct relay_events supervisor_event_callbacks = {on_hung_up, on_exited, on_signal, on_notify};

static void prepare(void *)
{
	relay_prepare();
}

/* Runs `fn` in a child process, so that each scenario has fresh state. Returns the exit status. */
static int in_child(std::function<int()> fn)
{
	pid_t pid = fork();
	int status = -1;

	if (pid == 0) {
		alarm(20);
		_exit(fn());
	}
	waitpid(pid, &status, 0);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 256 + WTERMSIG(status);
}

static std::string frame(uint8_t kind, const std::string &payload)
{
	uint32_t be = htobe32((uint32_t)payload.size());

	return std::string((char *)&be, 4) + (char)kind + payload;
}

static std::string have(uint64_t a, uint64_t b, uint64_t c)
{
	uint64_t be[3] = {htobe64(a), htobe64(b), htobe64(c)};

	return frame(SUPERVISOR_FRAME_HAVE, std::string((char *)be, sizeof(be)));
}

/*
 * Feeds `bytes` to an application-side supervisor whose user is on another node. The loop ends when the
 * supervisor drops the stream.
 */
static int supervisor_gets(const std::string &bytes)
{
	return in_child([&] {
		int fds[2], child[3];

		socketpair(AF_UNIX, SOCK_STREAM, 0, fds);
		relay_init(RELAY_AWAY, &events);
		if (relay_pipes(getuid(), getgid(), child) < 0)
			return 99;
		loop_prepare(prepare, nullptr);
		relay_stream_user(fds[0]);
		if (write(fds[1], bytes.data(), bytes.size()) != (ssize_t)bytes.size())
			return 98;
		shutdown(fds[1], SHUT_WR);
		loop_run();
		return lost_count * 10 + got_signal;
	});
}

TEST(RunStdio, DropsMalformedStream)
{
	EXPECT_EQ(10, supervisor_gets(""));
	EXPECT_EQ(10, supervisor_gets(frame(SUPERVISOR_FRAME_STDIN, "before the hello")));
	EXPECT_EQ(10, supervisor_gets(have(0, 0, 0) + have(0, 0, 0)));
	EXPECT_EQ(10, supervisor_gets(have(0, 5, 0)));
	EXPECT_EQ(10, supervisor_gets(have(0, 0, 0) + frame(SUPERVISOR_FRAME_STDOUT, "wrong way")));
	EXPECT_EQ(10, supervisor_gets(have(0, 0, 0) + frame(SUPERVISOR_FRAME_EXIT, "1234")));
	EXPECT_EQ(10, supervisor_gets(have(0, 0, 0) + frame(SUPERVISOR_FRAME_SIGNAL, "123")));
	EXPECT_EQ(10, supervisor_gets(have(0, 0, 0) + frame(SUPERVISOR_FRAME_ACK, std::string("\x07", 1))));
	EXPECT_EQ(10, supervisor_gets(have(0, 0, 0) + frame(SUPERVISOR_FRAME_CLOSED, "\xff")));
	EXPECT_EQ(10, supervisor_gets(std::string("\xff\xff\xff\xff\0", 5)));
}

TEST(RunStdio, ReceivesSignals)
{
	EXPECT_EQ(15, supervisor_gets(have(0, 0, 0) +
				      frame(SUPERVISOR_FRAME_SIGNAL, std::string("\0\0\0\x05", 4))));
}

static int user_end;

/* The first call thaws the supervisor. The second call disconnects the user side. */
static void thaw(struct timer *t)
{
	static bool thawed;

	if (thawed) {
		shutdown(user_end, SHUT_WR);
		return;
	}
	if (got_signal)
		loop_quit(99);
	thawed = true;
	relay_freeze(false);
	loop_timer(t, 50);
}

TEST(RunStdio, ReadsNothingWhileFrozen)
{
	EXPECT_EQ(15, in_child([] {
			  std::string bytes = have(0, 0, 0) +
					      frame(SUPERVISOR_FRAME_SIGNAL, std::string("\0\0\0\x05", 4));
			  static struct timer timer;
			  char hello[29];
			  int fds[2], child[3];

			  socketpair(AF_UNIX, SOCK_STREAM, 0, fds);
			  user_end = fds[1];
			  relay_init(RELAY_AWAY, &events);
			  if (relay_pipes(getuid(), getgid(), child) < 0)
				  return 99;
			  loop_prepare(prepare, nullptr);
			  relay_freeze(true);
			  relay_stream_user(fds[0]);
			  if (write(fds[1], bytes.data(), bytes.size()) != (ssize_t)bytes.size())
				  return 98;
			  timer.fn = thaw;
			  loop_timer(&timer, 50);
			  if (loop_run() == 99)
				  return 97;
			  /* The supervisor sends its HAVE frame only after the thaw. */
			  if (recv(fds[1], hello, sizeof(hello), MSG_DONTWAIT) != sizeof(hello))
				  return 96;
			  return lost_count * 10 + got_signal;
		  }));
}

TEST(RunStdio, SurvivesGarbage)
{
	std::mt19937 random(3);

	for (int i = 0; i < 100; i++) {
		std::string s = i % 2 ? have(0, 0, 0) : "";

		for (int f = 0; f < 5; f++) {
			std::string payload(random() % 20, '\0');

			for (auto &c : payload)
				c = (char)random();
			s += frame((uint8_t)(random() % 12), payload);
		}
		if (i % 5 == 0)
			s += std::string(random() % 30, (char)random());
		EXPECT_GE(supervisor_gets(s), 10);
		EXPECT_LT(supervisor_gets(s), 98);
	}
}

/*
 * Runs an application-side supervisor whose application wrote `text` before a stream was connected and
 * exited with status 7.
 */
static int finished(int fd, const std::string &text)
{
	int child[3];

	relay_init(RELAY_AWAY, &supervisor_event_callbacks);
	if (relay_pipes(getuid(), getgid(), child) < 0)
		return 99;
	if (write(child[1], text.data(), text.size()) != (ssize_t)text.size())
		return 98;
	for (int c : child)
		close(c);
	loop_prepare(prepare, nullptr);
	relay_stream_user(fd);
	relay_finish(7 << 8, [] { loop_quit(7); });
	return loop_run();
}

/*
 * Runs an application-side supervisor whose application writes `size` bytes, reads nothing and exits with
 * status 7.
 */
static int writes_only(int fd, size_t size)
{
	int child[3];

	relay_init(RELAY_AWAY, &supervisor_event_callbacks);
	if (relay_pipes(getuid(), getgid(), child) < 0)
		return 99;
	if (fork() == 0) {
		std::string text(size, 'o');

		_exit(write(child[1], text.data(), size) != (ssize_t)size);
	}
	close(child[1]);
	close(child[2]);
	loop_prepare(prepare, nullptr);
	relay_stream_user(fd);
	relay_finish(7 << 8, [] { loop_quit(7); });
	return loop_run();
}

/*
 * Connects a user-side supervisor, with stdin from `input`, to `supervisor_main` and returns its output. Both
 * must exit with status 7, and the user side must report lost output exactly if `lost` is set.
 */
static std::string supervised(const char *input, std::function<int(int)> supervisor_main, bool lost = false)
{
	int fds[2], out[2], status;
	std::string got;
	char buf[4096];
	ssize_t n;

	EXPECT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
	EXPECT_EQ(0, pipe(out));
	pid_t supervisor = fork();
	if (supervisor == 0) {
		alarm(20);
		close(fds[1]);
		close(out[0]);
		close(out[1]);
		_exit(supervisor_main(fds[0]));
	}
	close(fds[0]);
	pid_t frontend = fork();
	if (frontend == 0) {
		alarm(20);
		dup2(out[1], 1);
		dup2(open(input, O_RDONLY), 0);
		close(out[0]);
		close(out[1]);
		relay_init(RELAY_REAL, &events);
		loop_prepare(prepare, nullptr);
		relay_stream_app(fds[1]);
		status = loop_run();
		_exit(!relay_output_lost() == !lost ? status : 97);
	}
	close(fds[1]);
	close(out[1]);
	while ((n = read(out[0], buf, sizeof(buf))) > 0)
		got.append(buf, (size_t)n);
	waitpid(frontend, &status, 0);
	EXPECT_EQ(7 << 8, status);
	waitpid(supervisor, &status, 0);
	EXPECT_EQ(7 << 8, status);
	close(out[0]);
	return got;
}

TEST(RunStdio, OutputThenStatus)
{
	std::string text(60000, 'o');

	EXPECT_TRUE(supervised("/dev/null", [&](int fd) { return finished(fd, text); }) == text);
}

static void reconnect_after_output(void *fd)
{
	int *stream = static_cast<int *>(fd);

	relay_prepare();
	if (*stream < 0 || !relay_output_over())
		return;
	relay_stream_user(*stream);
	*stream = -1;
	relay_finish(7 << 8, [] { loop_quit(7); });
	relay_prepare();
}

/* Runs an application-side supervisor that connects to its user only after all output has gone to the log. */
static int logged_first(int fd)
{
	int child[3];

	relay_init(RELAY_AWAY, &supervisor_event_callbacks);
	if (relay_pipes(getuid(), getgid(), child) < 0 || write(child[1], "missed", 6) != 6)
		return 99;
	for (int c : child)
		close(c);
	relay_user_log();
	loop_prepare(reconnect_after_output, &fd);
	return loop_run();
}

TEST(RunStdio, UserLearnsOfOutputThatWentToTheLog)
{
	EXPECT_EQ("", supervised("/dev/null", logged_first, true));
}

TEST(RunStdio, OutputDoesNotWaitForInputToBeRead)
{
	EXPECT_EQ(1000000u, supervised("/dev/zero", [](int fd) { return writes_only(fd, 1000000); }).size());
}

static std::string arrived(uint64_t count)
{
	uint64_t be = htobe64(count);

	return frame(SUPERVISOR_FRAME_SIGNALS, std::string((char *)&be, sizeof(be)));
}

static void say(int fd, const std::string &bytes)
{
	EXPECT_EQ((ssize_t)bytes.size(), write(fd, bytes.data(), bytes.size()));
}

/* Returns the payload of the next frame of this kind, or "" if the peer hung up. */
static std::string next_frame(int fd, uint8_t kind)
{
	char head[5], payload[64];
	uint32_t len;

	while (recv(fd, head, sizeof(head), MSG_WAITALL) == sizeof(head)) {
		memcpy(&len, head, sizeof(len));
		len = be32toh(len);
		if (len > sizeof(payload) || (len && recv(fd, payload, len, MSG_WAITALL) != (ssize_t)len))
			break;
		if (head[4] == kind)
			return std::string(payload, len);
	}
	return "";
}

/* Returns the next signal that the supervisor sends, or -1 if it hung up. */
static int next_signal(int fd)
{
	std::string payload = next_frame(fd, SUPERVISOR_FRAME_SIGNAL);

	return payload.size() == 4 ? payload[3] : -1;
}

/*
 * Runs a user-side supervisor that sends signals on the first stream and switches to the second when the
 * first breaks.
 */
static int signalled(int first, int second)
{
	dup2(open("/dev/null", O_RDWR), 0);
	relay_init(RELAY_REAL, &events);
	loop_prepare(prepare, nullptr);
	relay_stream_app(first);
	for (int sig : {10, 12, 10})
		relay_send_signal(sig);
	if (loop_run() != 1 || lost_count != 1)
		return 99;
	relay_stream_app(second);
	return loop_run();
}

TEST(RunStdio, SignalsArriveOnce)
{
	int a[2], b[2], status;

	ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM, 0, a));
	ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM, 0, b));
	pid_t frontend = fork();
	if (frontend == 0) {
		alarm(20);
		close(a[1]);
		close(b[1]);
		_exit(signalled(a[0], b[0]));
	}
	close(a[0]);
	close(b[0]);
	say(a[1], have(0, 0, 0) + arrived(0));
	EXPECT_EQ(10, next_signal(a[1]));
	EXPECT_EQ(12, next_signal(a[1]));
	close(a[1]);
	say(b[1], have(0, 0, 0) + arrived(1));
	EXPECT_EQ(12, next_signal(b[1]));
	say(b[1], arrived(2) + frame(SUPERVISOR_FRAME_EXIT, std::string("\0\0\7\0", 4)));
	EXPECT_EQ(-1, next_signal(b[1]));
	close(b[1]);
	waitpid(frontend, &status, 0);
	EXPECT_EQ(7 << 8, status);
}

/*
 * sd_notify() messages are queued until a stream is connected. Only the latest message of each kind is
 * kept.
 */
TEST(RunStdio, NotificationsAreQueuedUntilConnected)
{
	int fds[2], status;

	ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
	pid_t supervisor = fork();
	if (supervisor == 0) {
		alarm(20);
		close(fds[1]);
		relay_init(RELAY_AWAY, &events);
		for (std::string text :
		     {"STATUS=warm", "READY=1\nSTATUS=up", "STATUS=1", "WATCHDOG=1\n", "STATUS=2"})
			relay_send_notify(text.data(), text.size());
		loop_prepare(prepare, nullptr);
		relay_stream_user(fds[0]);
		_exit(loop_run());
	}
	close(fds[0]);
	say(fds[1], have(0, 0, 0));
	EXPECT_EQ("READY=1\nSTATUS=up", next_frame(fds[1], SUPERVISOR_FRAME_NOTIFY));
	EXPECT_EQ("WATCHDOG=1\n", next_frame(fds[1], SUPERVISOR_FRAME_NOTIFY));
	EXPECT_EQ("STATUS=2", next_frame(fds[1], SUPERVISOR_FRAME_NOTIFY));
	close(fds[1]);
	waitpid(supervisor, &status, 0);
	EXPECT_EQ(1 << 8, status);
}
