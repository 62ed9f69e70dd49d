// SPDX-License-Identifier: GPL-2.0
/*
 * Tests slot allocation for SO_REUSEPORT sockets, with real sockets in a private network namespace. The
 * test needs root and is run by check-net.
 */
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <string>

extern "C" {
#include "userland/lib/bpf/network/reuseport.h"
}

#ifndef SO_REUSEPORT
#define SO_REUSEPORT 15
#endif
#ifndef SO_COOKIE
#define SO_COOKIE 57
#endif

namespace {

struct Shared {
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	reuseport_sock sock = {};

	Shared()
	{
		sockaddr_in at = {};
		socklen_t len = sizeof(sock.cookie);
		int one = 1;

		at.sin_family = AF_INET;
		at.sin_port = htons(7000);
		EXPECT_EQ(0, setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &one, sizeof(one)));
		EXPECT_EQ(0, bind(fd, reinterpret_cast<sockaddr *>(&at), sizeof(at)));
		EXPECT_EQ(0, getsockopt(fd, SOL_SOCKET, SO_COOKIE, &sock.cookie, &len));
	}
	~Shared()
	{
		close(fd);
	}
	uint32_t home() const
	{
		return static_cast<uint32_t>(sock.cookie % REUSEPORT_SOCKS);
	}
};

class Reuseport : public ::testing::Test {
      protected:
	std::string dir = "/tmp/reuseport.XXXXXX";
	reuseport *r = nullptr;
	int socks = -1;

	void SetUp() override
	{
		ASSERT_EQ(0, unshare(CLONE_NEWNET | CLONE_NEWNS));
		ASSERT_EQ(0, mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr));
		ASSERT_NE(nullptr, mkdtemp(dir.data()));
		ASSERT_EQ(0, mount("bpf", dir.c_str(), "bpf", 0, nullptr));
		ASSERT_EQ(0, reuseport_open(&r, dir.c_str()));
		socks = bpf_obj_get((dir + "/dip_reuse_socks").c_str());
		ASSERT_GE(socks, 0);
	}
	void TearDown() override
	{
		close(socks);
		reuseport_close(r);
		umount(dir.c_str());
		rmdir(dir.c_str());
	}
};

TEST_F(Reuseport, RejoinKeepsSlot)
{
	reuseport_member first, again;
	Shared s;

	ASSERT_EQ(0, reuseport_join(r, s.fd, &s.sock, &first));
	EXPECT_EQ(s.home(), first.slot);
	ASSERT_EQ(0, reuseport_join(r, s.fd, &s.sock, &again));
	EXPECT_EQ(first.slot, again.slot);
	EXPECT_EQ(first.id, again.id);
}

/* The socket's preferred slot was occupied at the first join and has been freed since. */
TEST_F(Reuseport, RejoinKeepsFallbackSlot)
{
	reuseport_member first, again;
	Shared s, other;
	uint32_t home = s.home();
	uint64_t fd = static_cast<uint64_t>(other.fd);

	ASSERT_EQ(0, bpf_map_update_elem(socks, &home, &fd, BPF_NOEXIST));
	ASSERT_EQ(0, reuseport_join(r, s.fd, &s.sock, &first));
	EXPECT_EQ((home + 1) % REUSEPORT_SOCKS, first.slot);
	ASSERT_EQ(0, bpf_map_delete_elem(socks, &home));
	ASSERT_EQ(0, reuseport_join(r, s.fd, &s.sock, &again));
	EXPECT_EQ(first.slot, again.slot);
}

} // namespace
