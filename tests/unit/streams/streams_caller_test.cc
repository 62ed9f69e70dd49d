// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the encoding of the identity of a client that connects to an application on another node. Valid
 * encodings survive a round trip, and malformed ones are rejected.
 */
#include <cerrno>
#include <cstring>
#include <gtest/gtest.h>
#include <sys/socket.h>

extern "C" {
#include "userland/streams/protocol/caller.h"
}

class Caller : public ::testing::Test {
      protected:
	struct caller c = {}, got = {};
	char text[CALLER_MAX] = {};

	void name(const char *as, size_t len)
	{
		ASSERT_TRUE(streams_name(&c.name, as, len));
		c.name.type = SOCK_SEQPACKET;
	}
	void comes()
	{
		size_t len = caller_write(text, &c);

		ASSERT_LE(len, sizeof(text));
		ASSERT_EQ(caller_read(text, len, &got), 0);
		EXPECT_EQ(memcmp(&c, &got, sizeof(c)), 0);
	}
};

TEST_F(Caller, RoundTrip)
{
	c.uid = 33;
	c.gid = 0x01020304;
	name("/run/php.sock", 13);
	comes();
	c.n_groups = CALLER_GROUPS;
	for (uint32_t i = 0; i < CALLER_GROUPS; i++)
		c.groups[i] = ~i;
	comes();
}

TEST_F(Caller, AnySocketNameRoundTrips)
{
	char longest[STREAMS_NAME_MAX + 1];

	name("\0a\0b", 4);
	comes();
	memset(longest, 'x', sizeof(longest));
	name(longest, STREAMS_NAME_MAX);
	comes();
	EXPECT_FALSE(streams_name(&c.name, longest, sizeof(longest)));
	EXPECT_FALSE(streams_name(&c.name, longest, 0));
}

TEST_F(Caller, DatagramIncludesSender)
{
	size_t len;

	name("/run/box", 8);
	c.name.type = SOCK_DGRAM;
	c.from.uid = 1000;
	c.from.mode = 0755;
	comes(); /* the sender's socket is unnamed */
	ASSERT_TRUE(streams_name(&c.from.name, "\0own", 4));
	comes();
	len = caller_write(text, &c);
	for (size_t i = 0; i < len - 7; i++)
		EXPECT_EQ(caller_read(text, i, &got), -EPROTO) << i;
	text[28] = 1; /* sets the name length to millions of bytes */
	EXPECT_EQ(caller_read(text, len, &got), -EPROTO);
}

TEST_F(Caller, TruncatedOrOversizedInputIsRejected)
{
	size_t len;

	c.n_groups = 2;
	name("/x", 2);
	len = caller_write(text, &c);
	for (size_t i = 0; i < len - 1; i++) /* len - 1 is valid, with a shorter name */
		EXPECT_EQ(caller_read(text, i, &got), -EPROTO) << i;
	text[12] = 1; /* sets the group count to millions */
	EXPECT_EQ(caller_read(text, len, &got), -EPROTO);
	c.n_groups = 0;
	EXPECT_EQ(caller_read(text, sizeof(text), &got), -EPROTO);
}
