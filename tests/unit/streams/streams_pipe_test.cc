/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests pipes of which ssi-streams holds one end. Unread data can be inspected without consuming it, and
 * data can be forced into a full pipe.
 */
#include <cerrno>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <string>
#include <sys/socket.h>
#include <unistd.h>

extern "C" {
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/endpoint_pipe.h"
}

class Pipe : public ::testing::Test {
      protected:
	saved_state p = {};
	int pair[2];

	void make(enum pipe_way way)
	{
		p.pipe = way;
		p.uid = getuid();
		p.gid = getgid();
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
	EXPECT_TRUE(pipe_force(pair[1], &b, 1));
	ASSERT_EQ(pipe_unread(pair[0], &is), 0);
	EXPECT_EQ(is.len, had + more.size() - 1);
	bytes_free(&is);
	bytes_free(&b);
	close(pair[1]);
}

TEST_F(Pipe, ShutdownAffectsOnlyTheOpenDirection)
{
	endpoint h = {};

	make(PIPE_READ); /* the application reads and ssi-streams writes */
	h.state = ENDPOINT_APP;
	h.pipe = PIPE_READ;
	h.watch.fd = pair[1];
	endpoint_pipe_shut(&h, SHUT_RD);
	EXPECT_EQ(seen(), 0);
	endpoint_pipe_shut(&h, SHUT_WR);
	EXPECT_EQ(seen(), POLLHUP);
	int again = pipe_reopen(h.watch.fd, PIPE_WRITTEN, false); /* the pipe can still be reopened */
	EXPECT_EQ(write(again, "more", 4), 4);
	close(again);
	close(h.watch.fd);
}
