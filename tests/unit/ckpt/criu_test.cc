/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests stepping CRIU from one notification point to the next. A child process emulates CRIU; exec and the
 * calls that need root are wrapped.
 */
#include <cerrno>
#include <csignal>
#include <cstdarg>
#include <cstring>
#include <fcntl.h>
#include <fstream>
#include <gtest/gtest.h>
#include <linux/sched.h>
#include <string>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <vector>

extern "C" {
#include "ckpt/criu/criu.h"
#include "ckpt/criu/hooks.h"
#include "ckpt/images/images.h"
#include "ckpt/job.h"
}

static std::string images;
static std::vector<std::string> points; /* the points at which CRIU stops */
static std::string dies_at;		/* the point at which CRIU is killed */
static bool is_missing;
static unsigned int major_version;
static unsigned int hooks_run; /* one bit for each enum criu_hook */
static bool image_arrives;     /* the first image appears just before the next mkfifoat() */

static void note(const std::string &text)
{
	std::ofstream(images + "/heard", std::ios::app) << text << ' ';
}

static void respond(int sock, uint64_t type, bool success, const char *script)
{
	struct protobuf_writer m = {}, notify = {}, version = {};

	protobuf_put_varint_field(&m, 1, type);
	protobuf_put_varint_field(&m, 2, success);
	protobuf_put_string_field(&notify, 1, script);
	protobuf_put_nested_message(&m, 5, &notify);
	protobuf_put_varint_field(&version, 1, major_version);
	protobuf_put_nested_message(&m, 10, &version);
	send(sock, m.data, m.len, 0);
}

static void play_criu(int sock)
{
	char buf[16384];
	struct criu_rpc_response word;
	ssize_t n = recv(sock, buf, sizeof(buf), 0);

	respond(sock, CRIU_VERSION, true, "");
	n = recv(sock, buf, sizeof(buf), 0);
	if (n <= 0 || pwrite(HOOKS_FD, &hooks_run, sizeof(hooks_run), 0) < 0)
		_exit(1);
	criu_rpc_parse_response(buf, (size_t)n, &word);
	if (word.type == CRIU_RESTORE) {
		std::ifstream f(images + "/" CKPT_FIRST);

		note(std::string(std::istreambuf_iterator<char>(f), {}));
	}
	for (auto &point : points) {
		if (point == dies_at)
			raise(SIGKILL);
		respond(sock, CRIU_NOTIFY, true, point.c_str());
		n = recv(sock, buf, sizeof(buf), 0);
		if (n <= 0)
			_exit(1);
		/*
		 * The reply is a CRIU request. Its field 3 (notify_success) does not exist in a response,
		 * so parse it by hand.
		 */
		struct protobuf_reader r = {(unsigned char *)buf, (unsigned char *)buf + n};
		struct protobuf_field f = {};
		while (protobuf_decode_next_field(&r, &f) > 0 && f.number != CRIU_REQ_NOTIFY_SUCCESS)
			;
		note(point + (f.value ? "+" : "-"));
		if (!f.value) {
			respond(sock, CRIU_DUMP, false, "");
			_exit(1);
		}
	}
	respond(sock, CRIU_DUMP, true, "");
	_exit(0);
}

extern "C" void oom_score_volunteer(void)
{
}

extern "C" int __wrap_execlp(const char *, const char *, ...)
{
	if (is_missing)
		return -1;
	play_criu(3);
	return -1;
}

extern "C" long __wrap_syscall(long number, ...)
{
	return number == SYS_clone3 ? fork() : -1; /* ignores the requested PID */
}

extern "C" int __wrap_open_tree(int, const char *dir, unsigned int)
{
	return open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

extern "C" int __real_mkfifoat(int dir, const char *name, mode_t mode);
extern "C" int __wrap_mkfifoat(int dir, const char *name, mode_t mode)
{
	if (image_arrives)
		std::ofstream(images + "/" CKPT_FIRST) << "inventory";
	image_arrives = false;
	return __real_mkfifoat(dir, name, mode);
}

class Criu : public ::testing::Test {
      protected:
	struct ckpt_job j = {};
	struct criu_process criu;

	void SetUp() override
	{
		char dir[] = "/tmp/criu-XXXXXX";

		images = mkdtemp(dir);
		dies_at = "";
		is_missing = false;
		major_version = 4;
		hooks_run = ~0U;
		j.preload = "/nowhere/ssi-adopt.so";
		points = {CRIU_SET_UP, "network-lock", CRIU_ALL_STOPPED, CRIU_WRITTEN, "network-unlock"};
		j.criu = "criu";
		j.memory = -1;
		j.dir = images.c_str();
		for (int i = 0; i < 3; i++)
			j.pipes[i].fd = i;
	}
	void TearDown() override
	{
		ASSERT_EQ(0, system(("rm -r " + images).c_str()));
	}
	std::string heard()
	{
		std::ifstream f(images + "/heard");

		return std::string(std::istreambuf_iterator<char>(f), {});
	}
};

TEST_F(Criu, StopsAtRequestedPoints)
{
	ASSERT_EQ(0, criu_start_process(&criu, &j, CRIU_DUMP));
	EXPECT_EQ("", heard());
	EXPECT_EQ(0, criu_run_until_notification(&criu, CRIU_SET_UP));
	EXPECT_EQ("", heard());
	EXPECT_EQ(0, criu_run_until_notification(&criu, CRIU_WRITTEN));
	EXPECT_EQ("pre-dump+ network-lock+ query-ext-files+ ", heard());
	EXPECT_EQ(0, criu_finish_or_roll_back(&criu, 0));
	EXPECT_EQ("pre-dump+ network-lock+ query-ext-files+ post-dump+ network-unlock+ ", heard());
}

TEST_F(Criu, EarlyAbortKillsCriu)
{
	int err = criu_start_process(&criu, &j, CRIU_DUMP) ?: criu_run_until_notification(&criu, CRIU_SET_UP);

	ASSERT_EQ(0, err);
	strcpy(j.error, "ours");
	EXPECT_EQ(-ECANCELED, criu_finish_or_roll_back(&criu, -EBUSY));
	EXPECT_EQ("", heard());
	EXPECT_STREQ("ours", j.error);
}

TEST_F(Criu, LateAbortRollsBack)
{
	int err = criu_start_process(&criu, &j, CRIU_DUMP) ?: criu_run_until_notification(&criu, CRIU_SET_UP);

	ASSERT_EQ(0, err ?: criu_run_until_notification(&criu, CRIU_ALL_STOPPED));
	strcpy(j.error, "ours");
	EXPECT_EQ(-ECANCELED, criu_finish_or_roll_back(&criu, -EPERM));
	EXPECT_EQ("pre-dump+ network-lock+ query-ext-files- ", heard());
	EXPECT_STREQ("ours", j.error);
}

TEST_F(Criu, ErrorMessageComesFromLog)
{
	std::ofstream(images + "/" CKPT_LOG_DUMP) << "(00.1) Warn  (a.c:1): no matter\n"
						     "(00.2) Error (a.c:2): no room\n";
	dies_at = CRIU_WRITTEN;
	int err = criu_start_process(&criu, &j, CRIU_DUMP) ?: criu_run_until_notification(&criu, CRIU_SET_UP);

	ASSERT_EQ(0, err);
	err = criu_run_until_notification(&criu, CRIU_WRITTEN);
	EXPECT_EQ(-ECONNRESET, err);
	EXPECT_EQ(-ECONNRESET, criu_finish_or_roll_back(&criu, err));
	EXPECT_STREQ("CRIU was killed by signal 9: no room", j.error);
}

TEST_F(Criu, MissedPointIsAFailure)
{
	points = {CRIU_SET_UP};
	ASSERT_EQ(0, criu_start_process(&criu, &j, CRIU_DUMP));
	EXPECT_EQ(-EIO, criu_run_until_notification(&criu, CRIU_WRITTEN));
	EXPECT_EQ(-EIO, criu_finish_or_roll_back(&criu, -EIO));
}

TEST_F(Criu, IsNotInstalled)
{
	is_missing = true;
	int err = criu_start_process(&criu, &j, CRIU_DUMP) ?: criu_run_until_notification(&criu, CRIU_SET_UP);

	EXPECT_GT(0, criu_finish_or_roll_back(&criu, err));
	EXPECT_EQ(0, strncmp(j.error, "cannot run CRIU ('criu'); install it", 36)) << j.error;
}

/* The source does not wait for a slow target. */
TEST_F(Criu, FirstImageArrivesWhileTheRestoreStarts)
{
	points = {CRIU_RESTORED};
	image_arrives = true;
	ASSERT_EQ(0, criu_start_process(&criu, &j, CRIU_RESTORE)) << j.error;
	EXPECT_EQ(0, criu_run_until_notification(&criu, CRIU_RESTORED));
	EXPECT_EQ(0, criu_finish_or_roll_back(&criu, 0));
	EXPECT_EQ("inventory post-restore+ ", heard());
}

TEST_F(Criu, ARestoreWaitsForItsFirstImage)
{
	points = {CRIU_RESTORED, CRIU_COULD_RUN, CRIU_RUNS};
	ASSERT_EQ(0, criu_start_process(&criu, &j, CRIU_RESTORE));
	EXPECT_EQ("", heard());
	std::ofstream(images + "/" CKPT_FIRST_PENDING) << "inventory";
	EXPECT_EQ(0, criu_run_until_notification(&criu, CRIU_RESTORED));
	EXPECT_EQ("inventory ", heard());
	EXPECT_EQ(0, criu_finish_or_roll_back(&criu, 0));
	EXPECT_EQ("inventory post-restore+ pre-resume+ post-resume+ ", heard());
}

TEST_F(Criu, WithoutImagesARestoreIsKilled)
{
	ASSERT_EQ(0, criu_start_process(&criu, &j, CRIU_RESTORE));
	EXPECT_EQ(-ECANCELED, criu_finish_or_roll_back(&criu, -ECANCELED));
	EXPECT_EQ("", heard());
}

TEST_F(Criu, AnUntestedVersionGetsNoRequest)
{
	major_version = 99;
	for (auto type : {CRIU_DUMP, CRIU_SINGLE_PRE_DUMP, CRIU_RESTORE}) {
		EXPECT_EQ(-ENOTSUP, criu_start_process(&criu, &j, type));
		EXPECT_EQ(-ECANCELED, criu_finish_or_roll_back(&criu, -ENOTSUP));
		EXPECT_NE(nullptr, strstr(j.error, "untested_criu = 99.0")) << j.error;
		EXPECT_EQ("", heard());
	}
}

TEST_F(Criu, AHookForMarksIsDueOnlyIfTheImagesHaveOne)
{
	points = {CRIU_RESTORED};
	hooks_run = ~(1U << HOOK_EVENTFD | 1U << HOOK_EPOLL);
	ASSERT_EQ(0, criu_start_process(&criu, &j, CRIU_RESTORE));
	std::ofstream(images + "/" CKPT_FIRST_PENDING) << "inventory";
	criu_hooks_require(HOOK_EVENTFD);
	EXPECT_EQ(-ELIBACC, criu_run_until_notification(&criu, CRIU_RESTORED));
	EXPECT_EQ(-ECANCELED, criu_finish_or_roll_back(&criu, -ELIBACC));
	EXPECT_NE(nullptr, strstr(j.error, "eventfd()")) << j.error;
	EXPECT_EQ("inventory post-restore- ", heard());
}
