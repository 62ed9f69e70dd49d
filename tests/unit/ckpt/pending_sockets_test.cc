/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests listing the TCP connections of this network namespace, both with a dedicated sock_diag query and
 * from an existing list of all sockets.
 */
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <map>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

extern "C" {
#include "ckpt/proc/diag.h"
#include "ckpt/proc/pending_sockets.h"
}

static ino_t inode(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 ? st.st_ino : 0;
}

/* Both ends of a loopback connection. */
struct Pair {
	int listener, caller, accepted;

	explicit Pair(int family)
	{
		struct sockaddr_in6 six = {AF_INET6, 0, 0, IN6ADDR_LOOPBACK_INIT, 0};
		struct sockaddr_in four = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
		struct sockaddr *a = family == AF_INET6 ? (struct sockaddr *)&six : (struct sockaddr *)&four;
		socklen_t len = family == AF_INET6 ? sizeof(six) : sizeof(four);

		listener = socket(family, SOCK_STREAM, 0);
		caller = socket(family, SOCK_STREAM, 0);
		EXPECT_EQ(0, bind(listener, a, len));
		EXPECT_EQ(0, listen(listener, 1));
		EXPECT_EQ(0, getsockname(listener, a, &len));
		EXPECT_EQ(0, connect(caller, a, len));
		accepted = accept(listener, nullptr, nullptr);
	}
	~Pair()
	{
		for (int fd : {listener, caller, accepted})
			close(fd);
	}
};

/* Returns the number of queued bytes of each connection, by inode. */
static std::map<ino_t, uint32_t> connections()
{
	std::map<ino_t, uint32_t> found;
	struct holding h = {};

	EXPECT_EQ(0, holding_connections(&h));
	for (size_t i = 0; i < h.n; i++)
		EXPECT_TRUE(found.emplace(h.sock[i].inode, h.sock[i].waiting).second) << "listed twice";
	free(h.sock);
	return found;
}

TEST(Holding, ConnectionsOfBothFamilies)
{
	Pair four(AF_INET), six(AF_INET6);

	ASSERT_EQ(3, send(six.caller, "abc", 3, 0));
	const auto found = connections();
	EXPECT_EQ(1u, found.count(inode(four.caller)));
	EXPECT_EQ(1u, found.count(inode(four.accepted)));
	EXPECT_EQ(1u, found.count(inode(six.caller)));
	ASSERT_EQ(1u, found.count(inode(six.accepted)));
	EXPECT_EQ(3u, found.at(inode(six.accepted)));
	EXPECT_EQ(0u, found.count(inode(four.listener)));
}
