// SPDX-License-Identifier: GPL-2.0
/*
 * Tests that epoll learns of a connection's state although the entry is added while the builder is at work, as a
 * restored process does. The test needs root and is run by check-net.
 */
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

extern "C" {
#include "ckpt/fastpath/build.h"
}

static int epoll = -1;

/* Replaces the C library's function, with which the builder fills the receive queue after connect(). */
extern "C" ssize_t send(int fd, const void *data, size_t len, int flags)
{
	epoll_event event = {EPOLLIN, {}};

	EXPECT_EQ(0, epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event));
	return syscall(SYS_sendto, fd, data, len, flags, nullptr, 0);
}

static void enter_private_network()
{
	ifreq up = {};
	int fd;

	ASSERT_EQ(0, unshare(CLONE_NEWNET));
	fd = socket(AF_INET, SOCK_DGRAM, 0);
	strcpy(up.ifr_name, "lo");
	up.ifr_flags = IFF_UP;
	ASSERT_EQ(0, ioctl(fd, SIOCSIFFLAGS, &up));
	close(fd);
}

TEST(FastpathBuilder, WakesEpollForUnreadData)
{
	fastpath_profile profile = {};
	fastpath_connection c = {};
	fastpath_image image = {};
	epoll_event event;
	builder b;

	enter_private_network();
	profile.option[0] = {SOL_SOCKET, SO_RCVLOWAT, sizeof(int), {}};
	const int one = 1;
	memcpy(profile.option[0].value, &one, sizeof(one));
	image.profile = &profile;
	image.byte = "request";
	c.state.local[3] = c.state.remote[3] = htonl(INADDR_LOOPBACK);
	c.state.local_port = htons(1000);
	c.state.remote_port = htons(2000);
	c.state.snd_una = c.state.copied_seq = c.state.rcv_wup = c.state.snd_wl1 = 1;
	c.state.snd_wnd = c.state.max_window = c.state.rcv_wnd = 65535;
	c.state.sndbuf = c.state.rcvbuf = 131072;
	c.state.mss = 1400;
	c.state.unread = (__u32)strlen(image.byte);

	epoll = epoll_create1(0);
	builder_init(&b, &image);
	ASSERT_EQ(0, builder_connect(&b, builder_new_socket(false), &c));
	EXPECT_EQ(1, epoll_wait(epoll, &event, 1, 0));
}
