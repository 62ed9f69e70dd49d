// SPDX-License-Identifier: GPL-2.0
/* Tests that a migrated connection keeps its negotiated TCP options, path metrics and socket options. */
#include <cstdlib>
#include <cstring>

#include "tests/vm/support/conn_module.h"

static void same_info(const tcp_info &a, const tcp_info &b)
{
	EXPECT_EQ(a.tcpi_options, b.tcpi_options);
	EXPECT_EQ(a.tcpi_snd_wscale, b.tcpi_snd_wscale);
	EXPECT_EQ(a.tcpi_rcv_wscale, b.tcpi_rcv_wscale);
	EXPECT_EQ(a.tcpi_snd_mss, b.tcpi_snd_mss);
	EXPECT_EQ(a.tcpi_rto, b.tcpi_rto);
	EXPECT_EQ(a.tcpi_rtt, b.tcpi_rtt);
	EXPECT_EQ(a.tcpi_rttvar, b.tcpi_rttvar);
	EXPECT_EQ(a.tcpi_snd_cwnd, b.tcpi_snd_cwnd);
	EXPECT_EQ(a.tcpi_snd_ssthresh, b.tcpi_snd_ssthresh);
	EXPECT_EQ(a.tcpi_rcv_ssthresh, b.tcpi_rcv_ssthresh);
	EXPECT_EQ(a.tcpi_reordering, b.tcpi_reordering);
}

static const struct Setting {
	int level, name, value;
} settings[] = {
	{IPPROTO_TCP, TCP_NODELAY, 1},	      {IPPROTO_TCP, TCP_CORK, 1},
	{IPPROTO_TCP, TCP_KEEPIDLE, 77},      {IPPROTO_TCP, TCP_KEEPINTVL, 11},
	{IPPROTO_TCP, TCP_KEEPCNT, 5},	      {IPPROTO_TCP, TCP_USER_TIMEOUT, 123456},
	{IPPROTO_TCP, TCP_LINGER2, 33},	      {IPPROTO_TCP, TCP_NOTSENT_LOWAT, 65536},
	{IPPROTO_IP, IP_TOS, IPTOS_LOWDELAY}, {IPPROTO_IP, IP_TTL, 33},
	{SOL_SOCKET, SO_SNDBUF, 300000},      {SOL_SOCKET, SO_RCVBUF, 150000},
};

TEST_F(Conn, KeepsWhatItKnows)
{
	std::vector<int> values;
	char ca[16] = "", ca_after[16] = "";
	socklen_t len = sizeof(ca);
	Pair p;

	exchange(p, 500000);
	for (const Setting &s : settings)
		ASSERT_EQ(setsockopt(p.server.fd(), s.level, s.name, &s.value, sizeof(s.value)), 0) << s.name;
	setsockopt(p.server.fd(), IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
	for (const Setting &s : settings)
		values.push_back(int_option(p.server.fd(), s.level, s.name));
	getsockopt(p.server.fd(), IPPROTO_TCP, TCP_CONGESTION, ca, &len);
	tcp_info before = info(p.server.fd());
	uint32_t clock = (uint32_t)int_option(p.server.fd(), IPPROTO_TCP, TCP_TIMESTAMP);
	move(p);
	tcp_info after = info(p.server.fd());
	same_info(before, after);
	for (size_t i = 0; i < values.size(); i++)
		EXPECT_EQ(int_option(p.server.fd(), settings[i].level, settings[i].name), values[i])
			<< settings[i].level << ":" << settings[i].name;
	len = sizeof(ca_after);
	getsockopt(p.server.fd(), IPPROTO_TCP, TCP_CONGESTION, ca_after, &len);
	EXPECT_STREQ(ca_after, ca);
	EXPECT_LT((uint32_t)int_option(p.server.fd(), IPPROTO_TCP, TCP_TIMESTAMP) - clock, 60000u);
	exchange(p, 100000);
	EXPECT_EQ(ends_well(p), "");
}

/* The send queue holds more unsent data than TCP_NOTSENT_LOWAT would let the application write. */
TEST_F(Conn, MoreThanTheLowWaterMark)
{
	const std::string out = bytes(300000, 7);
	int mark = 16384;
	Pair p;

	deaf(p.client, true);
	ASSERT_EQ(write_all(p.server.fd(), out), out.size());
	ASSERT_EQ(setsockopt(p.server.fd(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &mark, sizeof(mark)), 0);
	move(p);
	EXPECT_EQ(int_option(p.server.fd(), IPPROTO_TCP, TCP_NOTSENT_LOWAT), mark);
	deaf(p.client, false);
	EXPECT_EQ(read_some(p.client, out.size()), out);
	EXPECT_EQ(ends_well(p), "");
}

/* The peer has advertised an MSS of only 20 bytes. */
TEST_F(Conn, PeersMaySayWhatTheyLike)
{
	tcp_repair_opt small = {2 /* MSS */, 20};
	int on = 1, off = -1;
	Pair p;

	ASSERT_EQ(setsockopt(p.server.fd(), IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on)), 0);
	ASSERT_EQ(setsockopt(p.server.fd(), IPPROTO_TCP, TCP_REPAIR_OPTIONS, &small, sizeof(small)), 0);
	ASSERT_EQ(setsockopt(p.server.fd(), IPPROTO_TCP, TCP_REPAIR, &off, sizeof(off)), 0);
	move(p);
	exchange(p, 3000);
	EXPECT_EQ(ends_well(p), "");
}

/*
 * Returns the time left on the socket's timer according to /proc/net/tcp, in units of 10 ms, or -1 if no
 * timer is pending.
 */
static long timer_of(int fd)
{
	sockaddr_in at = {}, to = {};
	socklen_t len = sizeof(at);
	char line[256], wanted[64];
	unsigned int kind = 0;
	long when = 0;
	FILE *f = fopen("/proc/net/tcp", "re");

	getsockname(fd, (sockaddr *)&at, &len);
	getpeername(fd, (sockaddr *)&to, &len);
	snprintf(wanted, sizeof(wanted), "%08X:%04X %08X:%04X", at.sin_addr.s_addr, ntohs(at.sin_port),
		 to.sin_addr.s_addr, ntohs(to.sin_port));
	while (f && fgets(line, sizeof(line), f))
		if (strstr(line, wanted))
			sscanf(strstr(line, wanted) + strlen(wanted), " %*x %*x:%*x %x:%lx", &kind, &when);
	if (f)
		fclose(f);
	return kind ? when : -1;
}

/*
 * Segments lost during a migration are retransmitted after the measured RTO, not after the initial RTO of 1
 * to 3 s.
 */
TEST_F(Conn, TheTimeoutIsTheOldOne)
{
	const std::string out = bytes(1000, 8);
	Pair p;

	exchange(p, 100000);
	deaf(p.client, true);
	ASSERT_EQ(write_all(p.server.fd(), out), out.size());
	ASSERT_EQ(export_of(p.server), 1);
	p.server.end();
	p.server.hold(fresh(AF_INET));
	ASSERT_EQ(import_to(p.server), 1) << genl_why(genl);
	EXPECT_EQ(timer_of(p.server.fd()), -1) << "a timer is pending before RUN";
	ASSERT_EQ(run(p.server), 1);
	long when = timer_of(p.server.fd());
	EXPECT_GE(when, 0);
	EXPECT_LE(when, (long)info(p.server.fd()).tcpi_rto / 10000);
	deaf(p.client, false);
	EXPECT_EQ(read_some(p.client, out.size()), out);
	EXPECT_EQ(ends_well(p), "");
}

struct Other {
	int family, level, name, value;
};

/*
 * Socket options that are migrated outside the connection file. The test skips those that the kernel lacks.
 */
static const Other others[] = {
	{AF_INET, SOL_SOCKET, 29, 1},
	{AF_INET, SOL_SOCKET, 35, 1},
	{AF_INET, SOL_SOCKET, 37, 8},
	{AF_INET, SOL_SOCKET, 42, 0},
	{AF_INET, SOL_SOCKET, 45, 1},
	{AF_INET, SOL_SOCKET, 46, 50},
	{AF_INET, SOL_SOCKET, 47, 1000000},
	{AF_INET, SOL_SOCKET, 60, 1},
	{AF_INET, SOL_SOCKET, 63, 1},
	{AF_INET, SOL_SOCKET, 64, 1},
	{AF_INET, SOL_SOCKET, 69, 1},
	{AF_INET, SOL_SOCKET, 70, 8},
	{AF_INET, SOL_SOCKET, 73, 65536},
	{AF_INET, SOL_SOCKET, 74, 0},
	{AF_INET, SOL_SOCKET, 82, 1},
	{AF_INET, IPPROTO_TCP, 7, 5},
	{AF_INET, IPPROTO_TCP, 16, 1},
	{AF_INET, IPPROTO_TCP, 36, 1},
	{AF_INET, IPPROTO_TCP, 37, 1000},
	{AF_INET, IPPROTO_TCP, 44, 5000},
	{AF_INET, IPPROTO_TCP, 45, 5000},
	{AF_INET, IPPROTO_TCP, 46, 5000},
	{AF_INET, IPPROTO_IP, 10, 2},
	{AF_INET, IPPROTO_IP, 11, 1},
	{AF_INET, IPPROTO_IP, 12, 1},
	{AF_INET, IPPROTO_IP, 13, 1},
	{AF_INET, IPPROTO_IP, 21, 1},
	{AF_INET, IPPROTO_IP, 24, 1},
	{AF_INET, IPPROTO_IP, 51, 20000 << 16 | 10000},
	{AF_INET6, IPPROTO_IP, 1, 0x28},
	{AF_INET6, IPPROTO_IP, 2, 44},
	{AF_INET6, IPPROTO_IPV6, 23, 2},
	{AF_INET6, IPPROTO_IPV6, 25, 1},
	{AF_INET6, IPPROTO_IPV6, 33, 1},
	{AF_INET6, IPPROTO_IPV6, 51, 1},
	{AF_INET6, IPPROTO_IPV6, 62, 1},
	{AF_INET6, IPPROTO_IPV6, 66, 1},
	{AF_INET6, IPPROTO_IPV6, 70, 0},
	{AF_INET6, IPPROTO_IPV6, 72, 1},
	{AF_INET6, IPPROTO_IPV6, 73, 1},
};

static unsigned int settings_flags(const std::string &image)
{
	const char *at = image.data() + sizeof(ssi_conn_head) + sizeof(ssi_conn_part);

	for (;;) {
		auto *part = (const ssi_conn_part *)at;

		if (part->type == SSI_CONN_SETTINGS)
			return ((const ssi_conn_settings *)(part + 1))->flags;
		at += sizeof(*part) + ((part->len + 7) & ~7U);
	}
}

/*
 * User space skips querying the other socket options if SSI_CONN_PLAIN is set, so the flag must be clear
 * whenever one of them is in use.
 */
TEST_F(Conn, PlainIsWhatHasNoOtherOption)
{
	for (const char *addr : {"127.0.0.1", "::1"}) {
		Pair p(strchr(addr, ':') ? AF_INET6 : AF_INET, addr);

		ASSERT_EQ(export_of(p.server), 1) << genl_why(genl);
		EXPECT_TRUE(settings_flags(image()) & SSI_CONN_PLAIN) << addr;
	}
	for (const Other &s : others) {
		Pair p(s.family, s.family == AF_INET6 ? "::1" : "127.0.0.1");

		if (setsockopt(p.server.fd(), s.level, s.name, &s.value, sizeof(s.value)) < 0)
			continue;
		ASSERT_EQ(ftruncate(file, 0), 0);
		ASSERT_EQ(export_of(p.server), 1) << genl_why(genl);
		EXPECT_FALSE(settings_flags(image()) & SSI_CONN_PLAIN) << s.level << ":" << s.name;
	}
}

TEST_F(Conn, WithoutOptions)
{
	const char *off = "echo 0 >/proc/sys/net/ipv4/tcp_%s", *on = "echo 1 >/proc/sys/net/ipv4/tcp_%s";
	const char *names[] = {"timestamps", "sack", "window_scaling"};
	char cmd[100];

	for (const char *name : names) {
		snprintf(cmd, sizeof(cmd), off, name);
		ASSERT_EQ(system(cmd), 0);
	}
	Pair p;
	for (const char *name : names) {
		snprintf(cmd, sizeof(cmd), on, name);
		ASSERT_EQ(system(cmd), 0);
	}
	exchange(p, 100000);
	tcp_info before = info(p.server.fd());
	EXPECT_EQ(before.tcpi_options & (TCPI_OPT_TIMESTAMPS | TCPI_OPT_SACK | TCPI_OPT_WSCALE), 0);
	move(p);
	same_info(before, info(p.server.fd()));
	exchange(p, 300000);
	EXPECT_EQ(ends_well(p), "");
}
