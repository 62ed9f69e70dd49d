// SPDX-License-Identifier: GPL-2.0
/*
 * Tests how a proxy endpoint reads from and writes to a UNIX socket: message boundaries, EOF and sender
 * credentials.
 */
#include <cerrno>
#include <cstring>
#include <gtest/gtest.h>
#include <string>
#include <sys/socket.h>
#include <unistd.h>

extern "C" {
#include "userland/lib/bpf/inspect/empty_messages.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/io/unix_io.h"

/* Stub: the real function queries the kernel, which requires root. */
int empty_messages(int, uint32_t *, size_t, uint32_t *)
{
	return -EOPNOTSUPP;
}
}

class Socket : public ::testing::TestWithParam<int> {
      protected:
	int own = -1, other = -1;
	bytes b = {};

	void SetUp() override
	{
		int pair[2];

		ASSERT_EQ(socketpair(AF_UNIX, GetParam() | SOCK_CLOEXEC, 0, pair), 0);
		own = pair[0];
		other = pair[1];
	}
	void TearDown() override
	{
		close(own);
		close(other);
		bytes_free(&b);
	}
	std::string next()
	{
		bytes_free(&b);
		int n = message_take(own, &b, 0, nullptr);

		if (n < 0)
			return strerrorname_np(-n);
		return n ? "'" + std::string(b.data + MESSAGE_HEAD, b.len - MESSAGE_HEAD) + "'" : "none";
	}
};

TEST_P(Socket, PreservesMessageBoundaries)
{
	EXPECT_EQ(next(), "none");
	send(other, "one", 3, 0);
	send(other, "", 0, 0);
	send(other, "two", 3, 0);
	EXPECT_EQ(next(), "'one'");
	EXPECT_EQ(next(), "''");
	EXPECT_EQ(next(), "'two'");
	EXPECT_EQ(next(), "none");
}

TEST_P(Socket, EmptyMessageIsNotEof)
{
	send(other, "", 0, 0);
	shutdown(other, SHUT_WR);
	EXPECT_EQ(next(), "''");
	EXPECT_EQ(next(), GetParam() == SOCK_SEQPACKET ? "ENODATA" : "none");
}

TEST_P(Socket, SocketOptionsArePreserved)
{
	int on = 1, is = 0;
	socklen_t len = sizeof(is);

	next();
	getsockopt(own, SOL_SOCKET, SO_TIMESTAMP, &is, &len);
	EXPECT_EQ(is, 0);
	setsockopt(own, SOL_SOCKET, SO_TIMESTAMP, &on, sizeof(on));
	send(other, "x", 1, 0);
	EXPECT_EQ(next(), "'x'");
	getsockopt(own, SOL_SOCKET, SO_TIMESTAMP, &is, &len);
	EXPECT_EQ(is, 1);
}

TEST_P(Socket, SendsMessageLargerThanSendBuffer)
{
	int small = 4096;

	messages_add(&b, std::string(100000, 'x').data(), 100000);
	messages_add(&b, "y", 1);
	setsockopt(other, SOL_SOCKET, SO_SNDBUF, &small, sizeof(small));
	ssize_t n = messages_send(other, &b, 0, {geteuid(), getegid()});

	if (n == -EMSGSIZE)
		GTEST_SKIP() << "larger buffers require root";
	EXPECT_GE(n, MESSAGE_HEAD + 100000);
	EXPECT_EQ(next().size(), 100002U);
}

TEST_P(Socket, PassesSenderCredentials)
{
	char text[8], control[CMSG_SPACE(sizeof(ucred))];
	iovec iov = {text, sizeof(text)};
	msghdr m = {};
	ucred from;
	int on = 1;

	setsockopt(own, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on));
	ASSERT_EQ(deliver(other, "x", 1, {geteuid(), getegid()}), 1);
	m.msg_iov = &iov;
	m.msg_iovlen = 1;
	m.msg_control = control;
	m.msg_controllen = sizeof(control);
	ASSERT_EQ(recvmsg(own, &m, 0), 1);
	ASSERT_EQ(CMSG_FIRSTHDR(&m)->cmsg_type, SCM_CREDENTIALS);
	memcpy(&from, CMSG_DATA(CMSG_FIRSTHDR(&m)), sizeof(from));
	EXPECT_EQ(from.uid, geteuid());
}

INSTANTIATE_TEST_SUITE_P(Kinds, Socket, ::testing::Values(SOCK_SEQPACKET, SOCK_DGRAM));
