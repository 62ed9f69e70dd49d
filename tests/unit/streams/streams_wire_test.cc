/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests a connection that netd has handed over to ssi-streams. A peer without the connection's secret can
 * neither send nor receive data.
 */
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <string>
#include <sys/socket.h>
#include <unistd.h>

extern "C" {
#include "userland/streams/wire.h"
}

using std::string;

class Wire : public ::testing::Test {
      protected:
	int ends[2] = {-1, -1};
	struct wire client = {}, server = {};

	void SetUp() override
	{
		client.watch.fd = server.watch.fd = -1;
		ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends));
	}
	void TearDown() override
	{
		wire_end(&client);
		wire_end(&server);
		close(ends[0]);
		close(ends[1]);
	}
	static void ready(void *, uint32_t)
	{
	}

	/* Hand over one end of the connection, as netd does. */
	void begin(struct wire *w, int end, bool speaks_first, char secret)
	{
		struct handed is = {};

		memset(is.secret, secret, sizeof(is.secret));
		is.client = speaks_first;
		ASSERT_EQ(0, wire_begin(w, handed_wrap(&is, ends[end]), ready, nullptr, nullptr));
	}
	/*
	 * Send `text` from `from` and return the data that arrives at `to`. Both ends are polled
	 * repeatedly.
	 */
	static string said(struct wire *from, struct wire *to, const string &text)
	{
		bool sent = false;
		string came;
		char buf[256];

		for (int i = 0; i < 50 && came.size() < text.size(); i++) {
			ssize_t r;

			sent = sent || wire_write(from, text.data(), text.size());
			wire_flush(from);
			while ((r = wire_read(to, buf, sizeof(buf))) > 0)
				came.append(buf, static_cast<size_t>(r));
			EXPECT_GE(0, wire_read(from, buf, sizeof(buf)));
		}
		return came;
	}
};

TEST_F(Wire, MatchingSecretsCarryData)
{
	const string much(WIRE_WRITE_MAX, 'x');

	begin(&client, 0, true, 's');
	begin(&server, 1, false, 's');
	EXPECT_EQ("question", said(&client, &server, "question"));
	EXPECT_EQ("answer", said(&server, &client, "answer"));
	EXPECT_EQ(much, said(&client, &server, much));
}

TEST_F(Wire, MismatchedSecretsCarryNoData)
{
	char buf[16];

	begin(&client, 0, true, 's');
	begin(&server, 1, false, 't');
	EXPECT_EQ("", said(&client, &server, "question"));
	EXPECT_EQ("", said(&server, &client, "answer"));
	EXPECT_NE(-EAGAIN, wire_read(&server, buf, sizeof(buf)));
}

/*
 * The secret exported for kTLS is the same at both ends. It differs between connections, even if netd gave
 * them the same initial secret.
 */
TEST_F(Wire, ExportedSecretIsSharedAndUnique)
{
	char ours[48] = "", theirs[48] = "", before[48];

	for (int i = 0; i < 2; i++) {
		begin(&client, 0, true, 's');
		begin(&server, 1, false, 's');
		EXPECT_EQ(-ENOTCONN, wire_secret(&server, theirs, sizeof(theirs)));
		ASSERT_EQ("question", said(&client, &server, "question"));
		memcpy(before, ours, sizeof(before));
		EXPECT_EQ(1, wire_secret(&client, ours, sizeof(ours)));
		EXPECT_EQ(0, wire_secret(&server, theirs, sizeof(theirs)));
		EXPECT_EQ(0, memcmp(ours, theirs, sizeof(ours)));
		EXPECT_NE(0, memcmp(ours, before, sizeof(ours)));
		TearDown();
		SetUp();
	}
}

/* Send clear text, as a man in the middle would. */
TEST_F(Wire, ClearTextIsRejected)
{
	char buf[256] = "";
	ssize_t n;

	begin(&server, 1, false, 's');
	ASSERT_EQ(8, write(ends[0], "question", 8));
	EXPECT_GT(0, n = wire_read(&server, buf, sizeof(buf)));
	EXPECT_NE(-EAGAIN, n);
	EXPECT_FALSE(wire_write(&server, "secret", 6));
	wire_flush(&server);
	fcntl(ends[0], F_SETFL, O_NONBLOCK);
	n = read(ends[0], buf, sizeof(buf));
	EXPECT_EQ(nullptr, memmem(buf, n > 0 ? static_cast<size_t>(n) : 0, "secret", 6));
}

TEST_F(Wire, LocalConnectionNeedsNoSecret)
{
	ASSERT_EQ(0, wire_begin(&client, dup(ends[0]), ready, nullptr, nullptr));
	ASSERT_EQ(0, wire_begin(&server, dup(ends[1]), ready, nullptr, nullptr));
	EXPECT_EQ("question", said(&client, &server, "question"));
	EXPECT_EQ("answer", said(&server, &client, "answer"));
}
