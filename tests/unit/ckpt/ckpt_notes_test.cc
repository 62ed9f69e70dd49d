/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the migration warnings that ckpt_notes() reports for UNIX sockets, using the test process itself. */
#include <algorithm>
#include <cstring>
#include <gtest/gtest.h>
#include <string>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

extern "C" {
#include "ckpt/refusals.h"
}

class Notes : public ::testing::Test {
      protected:
	int listener = socket(AF_UNIX, SOCK_STREAM, 0), near = socket(AF_UNIX, SOCK_STREAM, 0), far = -1;

	void SetUp() override
	{
		struct sockaddr_un a = {AF_UNIX}; /* autobind: the kernel chooses the name */
		socklen_t len = sizeof(a);

		ASSERT_EQ(0, bind(listener, (struct sockaddr *)&a, sizeof(a.sun_family)));
		ASSERT_EQ(0, listen(listener, 1));
		ASSERT_EQ(0, getsockname(listener, (struct sockaddr *)&a, &len));
		ASSERT_EQ(0, connect(near, (struct sockaddr *)&a, len));
	}
	void TearDown() override
	{
		for (int fd : {listener, near, far})
			close(fd);
	}
	/* Returns the file descriptors that have a warning. */
	static std::string noted()
	{
		const pid_t pids[] = {getpid(), 0};
		json_t *notes = ckpt_notes(pids), *n;
		std::string fds;
		size_t i;

		json_array_foreach(notes, i, n)
		{
			EXPECT_EQ(getpid(), json_integer_value(json_object_get(n, "pid")));
			EXPECT_NE(nullptr,
				  strstr(json_string_value(json_object_get(n, "reason")), "SO_PEERCRED"));
			EXPECT_NE(nullptr, json_string_value(json_object_get(n, "remedy")));
			fds += std::to_string(json_integer_value(json_object_get(n, "fd"))) + " ";
		}
		json_decref(notes);
		return fds;
	}
};

TEST_F(Notes, AnAcceptedConnection)
{
	EXPECT_EQ("", noted()) << "only a listener and a client socket";
	far = accept(listener, NULL, NULL);
	EXPECT_EQ(std::to_string(far) + " ", noted());
}

TEST_F(Notes, ReportedOnlyOnce)
{
	int pair[2];

	ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM, 0, pair));
	EXPECT_EQ("", noted()) << "a pair has no server";
	far = accept(listener, NULL, NULL);
	EXPECT_EQ(pair[0], dup2(far, pair[0]));
	EXPECT_EQ(std::to_string(std::min(far, pair[0])) + " ", noted());
	close(pair[0]);
	close(pair[1]);
}
