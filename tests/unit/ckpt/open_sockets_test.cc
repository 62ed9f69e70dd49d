// SPDX-License-Identifier: GPL-2.0
/*
 * Checks that the kernel's list of a process's sockets matches what system calls report for each socket.
 * The test needs root and is run by check-net.
 */
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <string>

extern "C" {
#include "userland/lib/bpf/inspect/open_sockets.h"
}

namespace {

int option(int fd, int name)
{
	int value = -1;
	socklen_t len = sizeof(value);

	EXPECT_EQ(0, getsockopt(fd, SOL_SOCKET, name, &value, &len));
	return value;
}

using Name = int (*)(int, sockaddr *, socklen_t *);

/* Returns the port, or 0 if the socket has none. */
uint16_t port(int fd, Name name)
{
	sockaddr_in6 a = {};
	socklen_t len = sizeof(a);

	if (name(fd, reinterpret_cast<sockaddr *>(&a), &len) < 0 || a.sin6_family == AF_UNIX)
		return 0;
	return a.sin6_port;
}

void note(void *all, const open_socket *s)
{
	(*static_cast<std::map<int, open_socket> *>(all))[s->fd] = *s;
}

/* Returns a socket that is bound to a loopback port. */
int bound(int family, int type)
{
	int fd = socket(family, type, 0);
	sockaddr_in6 six = {};
	sockaddr_in four = {};

	six.sin6_family = AF_INET6;
	six.sin6_addr = in6addr_loopback;
	four.sin_family = AF_INET;
	four.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	EXPECT_EQ(0, family == AF_INET ? bind(fd, reinterpret_cast<sockaddr *>(&four), sizeof(four))
				       : bind(fd, reinterpret_cast<sockaddr *>(&six), sizeof(six)));
	return fd;
}

int connected(int to, int type)
{
	sockaddr_storage at = {};
	socklen_t len = sizeof(at);

	EXPECT_EQ(0, getsockname(to, reinterpret_cast<sockaddr *>(&at), &len));
	int fd = socket(at.ss_family, type, 0);
	EXPECT_EQ(0, connect(fd, reinterpret_cast<sockaddr *>(&at), len));
	return fd;
}

TEST(OpenSockets, MatchSystemCallResults)
{
	std::map<int, open_socket> all;
	int pair[2], files[2];

	ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair));
	ASSERT_EQ(0, pipe(files));
	for (int family : {AF_INET, AF_INET6}) {
		int server = bound(family, SOCK_STREAM), datagrams = bound(family, SOCK_DGRAM);

		ASSERT_EQ(0, listen(server, 600));
		connected(datagrams, SOCK_DGRAM);
		for (int i = 0; i < 400; i++) /* more than one read() returns */
			connected(server, SOCK_STREAM);
		socket(family, SOCK_STREAM, 0);
	}
	open_sockets_prepare();
	ASSERT_EQ(0, open_sockets_each(getpid(), note, &all));
	EXPECT_GT(all.size(), 800U);
	for (int fd = 0; fd < 1024; fd++) {
		struct stat st;

		if (fstat(fd, &st) < 0 || !S_ISSOCK(st.st_mode)) {
			EXPECT_EQ(all.count(fd), 0U) << fd;
			continue;
		}
		ASSERT_EQ(all.count(fd), 1U) << fd;
		const open_socket &s = all[fd];
		EXPECT_EQ(s.inode, st.st_ino);
		EXPECT_EQ(makedev(s.dev >> 20, s.dev & 0xfffff), st.st_dev);
		EXPECT_EQ(s.mode, st.st_mode);
		EXPECT_EQ(s.family, option(fd, SO_DOMAIN));
		EXPECT_EQ(s.protocol, option(fd, SO_PROTOCOL));
		EXPECT_EQ(s.type, option(fd, SO_TYPE));
		EXPECT_EQ(s.state == TCP_LISTEN, option(fd, SO_ACCEPTCONN) == 1);
		EXPECT_EQ(s.port, port(fd, getsockname));
		EXPECT_EQ(s.peer, port(fd, getpeername));
	}
}

/* Every supervisor loads the iterator, so the verifier's work delays every start and migration. */
TEST(OpenSockets, IsCheapToVerify)
{
	long most = 0, count;

	ASSERT_TRUE(open_sockets_prepare());
	for (const auto &entry : std::filesystem::directory_iterator("/proc/self/fdinfo")) {
		std::ifstream info(entry.path());

		for (std::string word; info >> word;)
			if (word == "verified_insns:" && info >> count)
				most = std::max(most, count);
	}
	EXPECT_GT(most, 0);
	EXPECT_LT(most, 50000);
}

} // namespace
