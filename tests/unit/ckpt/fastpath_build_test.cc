// SPDX-License-Identifier: GPL-2.0
/* Tests how the target builds the sockets of the fast path. The test needs root and is run by check-net. */
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <fstream>
#include <thread>
#include <vector>

extern "C" {
#include "ckpt/fastpath/build.h"
#include "ckpt/fastpath/fastpath.h"

bool conns_take_prepared(void)
{
	return false;
}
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

static fastpath_image_tcp_connection connection_to(uint16_t port)
{
	fastpath_image_tcp_connection c = {};

	c.state.local[3] = c.state.remote[3] = htonl(INADDR_LOOPBACK);
	c.state.local_port = htons(1000);
	c.state.remote_port = htons(port);
	c.state.snd_una = c.state.copied_seq = c.state.rcv_wup = c.state.snd_wl1 = 1;
	c.state.snd_wnd = c.state.max_window = c.state.rcv_wnd = 65535;
	c.state.sndbuf = c.state.rcvbuf = 131072;
	c.state.mss = 1400;
	return c;
}

static bool is_connected_to(const char *hex_port)
{
	std::ifstream f("/proc/thread-self/net/tcp");

	return std::string(std::istreambuf_iterator<char>(f), {}).find(std::string(hex_port) + " 01") !=
	       std::string::npos;
}

/* A restored process may add its epoll entry while the builder is at work. */
TEST(FastpathBuilder, WakesEpollForUnreadData)
{
	fastpath_sockopt_set profile = {{{SOL_SOCKET, SO_RCVLOWAT, sizeof(int), {}}}};
	fastpath_image_tcp_connection c = connection_to(2000);
	fastpath_image image = {};
	const int one = 1;
	epoll_event event;
	fastpath_socket_builder b;

	enter_private_network();
	memcpy(profile.option[0].value, &one, sizeof(one));
	image.profile = &profile;
	image.byte = "request";
	c.state.unread = (__u32)strlen(image.byte);
	epoll = epoll_create1(0);
	fastpath_builder_init(&b, &image);
	ASSERT_EQ(0, fastpath_builder_restore_connection(&b, fastpath_builder_create_socket(false), &c));
	EXPECT_EQ(1, epoll_wait(epoll, &event, 1, 0));
}

/* CRIU binds the listener with SO_REUSEADDR, even if the server did not use that option. */
TEST(FastpathBuilder, LeavesThePortAvailableForTheListener)
{
	const fastpath_image_tcp_connection c = connection_to(2000);
	const sockaddr_in any = {AF_INET, c.state.local_port, {}, {}};
	const fastpath_sockopt_set profile = {};
	fastpath_image image = {};
	const int one = 1;
	int listener;
	fastpath_socket_builder b;

	enter_private_network();
	image.profile = &profile;
	fastpath_builder_init(&b, &image);
	ASSERT_EQ(0,
		  fastpath_builder_connect_for_module_import(&b, fastpath_builder_create_socket(false), &c));
	listener = socket(AF_INET, SOCK_STREAM, 0);
	ASSERT_EQ(0, setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)));
	EXPECT_EQ(0, bind(listener, (const sockaddr *)&any, sizeof(any)));
	EXPECT_EQ(0, listen(listener, 1));
}

/* The addresses of the first connection are in use during the dump, as by a TIME_WAIT socket. */
TEST(FastpathBuilder, ConnectsDuringTheDumpAndRepeatsFailures)
{
	fastpath_image_tcp_connection c[2] = {connection_to(0x1111), connection_to(0x2222)};
	const fastpath_image_fd fds[2] = {{1, 10, 0, 0}, {1, 11, 1, 0}};
	char dir[] = "/tmp/fastpath-XXXXXX", error[CKPT_ERROR_MAX] = "";
	const std::string path = mkdtemp(dir);
	const fastpath_sockopt_set profile = {};
	fastpath_image image = {};
	int dumped[2], blocker;
	bool early = false;
	fastpath_socket_builder b;

	enter_private_network();
	c[1].first = 1;
	memcpy(image.header.magic, FASTPATH_MAGIC, sizeof(image.header.magic));
	image.header.count[FASTPATH_PROFILE] = 1;
	image.header.count[FASTPATH_CONNECTION] = image.header.count[FASTPATH_FD] = 2;
	image.profile = &profile;
	image.connection = c;
	image.fd = fds;
	image.byte = "";
	ASSERT_EQ(0, fastpath_image_write(&image, dir));
	fastpath_builder_init(&b, &image);
	ASSERT_EQ(0, fastpath_builder_restore_connection(&b, blocker = fastpath_builder_create_socket(false),
							 &c[0]));
	ASSERT_EQ(0, pipe(dumped));

	std::thread receiver([&] {
		for (int i = 0; i < 6000 && !(early = is_connected_to(":2222")); i++) {
			std::ofstream(path + "/" FASTPATH_IMAGE, std::ios::app).close();
			usleep(10000);
		}
		close(dumped[1]);
	});
	fastpath_restore_precreate_sockets({2, 0, 0});
	fastpath_restore_connect_during_dump(dir, CKPT_TCP_IMAGES, dumped[0]);
	receiver.join();
	EXPECT_TRUE(early);

	close(blocker);
	EXPECT_EQ(0, fastpath_restore_begin_connecting(dir, CKPT_TCP_IMAGES, error)) << error;
	std::ofstream(path + "/" FASTPATH_HANDOVER, std::ios::app) << '\n'; /* the process has its sockets */
	EXPECT_EQ(0, fastpath_restore_await_sockets_installed(error)) << error;
	EXPECT_TRUE(is_connected_to(":1111"));
	EXPECT_EQ(0, system(("rm -r " + path).c_str()));
}

/* Compares this process with an image in which `pid` has this many hidden sockets. */
static int verify_hidden(pid_t pid, int sockets, char error[CKPT_ERROR_MAX])
{
	const fastpath_image_tcp_connection c = connection_to(2000);
	const pid_t pids[] = {getpid(), 0};
	char dir[] = "/tmp/fastpath-XXXXXX";
	const std::string path = mkdtemp(dir);
	const fastpath_sockopt_set profile = {};
	std::vector<fastpath_image_fd> fds;
	fastpath_image image = {};
	int result;

	for (int fd = 0; fd < sockets; fd++)
		fds.push_back({pid, fd, 0, 0});
	memcpy(image.header.magic, FASTPATH_MAGIC, sizeof(image.header.magic));
	image.header.count[FASTPATH_PROFILE] = image.header.count[FASTPATH_CONNECTION] = 1;
	image.header.count[FASTPATH_FD] = fds.size();
	image.profile = &profile;
	image.connection = &c;
	image.fd = fds.data();
	image.byte = "";
	result = fastpath_image_write(&image, dir)
			 ?: fastpath_verify_no_fds_lost_since_export(pids, dir, error);
	EXPECT_EQ(0, system(("rm -r " + path).c_str()));
	return result;
}

TEST(FastpathVerify, CountsHiddenSockets)
{
	char error[CKPT_ERROR_MAX] = "";

	EXPECT_EQ(2, verify_hidden(getpid(), 2, error)) << error;
	EXPECT_EQ(-EXDEV, verify_hidden(getpid() + 1, 2, error)) << "a process is missing";
	EXPECT_EQ(-EXDEV, verify_hidden(getpid(), 5000, error)) << "the process lacks the fds";
	EXPECT_STREQ("5000 of 5000 TCP sockets would lose their connections", error);
}
