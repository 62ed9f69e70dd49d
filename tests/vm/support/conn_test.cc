// SPDX-License-Identifier: GPL-2.0
/*
 * Exports TCP connections from one process to a file and imports them into new sockets of another process,
 * in every TCP state and with queued data. Needs root and ssi_core. conn.sh runs it in a guest without
 * netd.
 */
#include <cstring>
#include <sys/epoll.h>

#include "tests/vm/support/conn_module.h"

// ---- data ----------------------------------------------------------------------------------------
static const struct Family {
	const char *name, *addr;
	int family;
} families[] = {
	{"v4", "127.0.0.1", AF_INET}, {"v6", "::1", AF_INET6}, {"mapped", "::ffff:127.0.0.1", AF_INET6}};

struct ConnOf : Conn, ::testing::WithParamInterface<Family> {};

TEST_P(ConnOf, BytesGoBothWays)
{
	Pair p(GetParam().family, GetParam().addr);

	exchange(p, 3000);
	move(p);
	exchange(p, 300000);
	EXPECT_EQ(ends_well(p), "");
}

TEST_P(ConnOf, WhatWaitsComes)
{
	Pair p(GetParam().family, GetParam().addr);
	const std::string in = bytes(70001, 1), out = bytes(400003, 2);

	ASSERT_EQ(write_all(p.client, in), in.size());
	wait_for([&] { return int_ioctl(p.client, SIOCOUTQ) == 0; });
	EXPECT_EQ(int_ioctl(p.server.fd(), SIOCINQ), (int)in.size());
	deaf(p.client, true);
	int sndbuf = 1 << 20;
	setsockopt(p.server.fd(), SOL_SOCKET, SO_SNDBUFFORCE, &sndbuf, sizeof(sndbuf));
	ASSERT_EQ(write_all(p.server.fd(), out), out.size());
	int waiting = int_ioctl(p.server.fd(), SIOCOUTQ), unsent = int_ioctl(p.server.fd(), SIOCOUTQNSD);
	EXPECT_EQ(waiting, (int)out.size());
	EXPECT_GT(unsent, 0);
	EXPECT_LT(unsent, waiting);
	move(p);
	EXPECT_EQ(int_ioctl(p.server.fd(), SIOCINQ), (int)in.size());
	EXPECT_EQ(int_ioctl(p.server.fd(), SIOCOUTQ), waiting);
	deaf(p.client, false);
	/*
	 * The receive queue exceeds the buffer of a new socket, but the advertised window must still be
	 * honoured.
	 */
	const unsigned int again = info(p.client).tcpi_total_retrans;
	ASSERT_EQ(write_all(p.client, "!"), 1u);
	wait_for([&] { return int_ioctl(p.server.fd(), SIOCINQ) == (int)in.size() + 1; });
	EXPECT_EQ(info(p.client).tcpi_total_retrans, again);
	EXPECT_EQ(read_some(p.server.fd(), in.size() + 1), in + "!");
	EXPECT_EQ(read_some(p.client, out.size()), out);
	exchange(p, 1000);
	EXPECT_EQ(ends_well(p), "");
}

/* With outdated sequence numbers, the module must connect the socket again. */
TEST_P(ConnOf, ImportsIntoPreparedSocket)
{
	for (uint32_t outdated : {0u, 1000u}) {
		Pair p(GetParam().family, GetParam().addr);
		const std::string in = bytes(3000, 1), out = bytes(5000, 2);
		const int epoll = epoll_create1(0);
		epoll_event event = {EPOLLIN, {}};

		exchange(p, 2000);
		ASSERT_EQ(write_all(p.client, in), in.size());
		wait_for([&] { return int_ioctl(p.client, SIOCOUTQ) == 0; });
		deaf(p.client, true);
		ASSERT_EQ(write_all(p.server.fd(), out), out.size());
		ASSERT_EQ(export_of(p.server), 1) << genl_why(genl);
		Endpoint e(p.server.fd());
		e.sent -= outdated;
		e.received -= outdated;
		p.server.end();
		p.server.hold(e.prepare());
		ASSERT_EQ(epoll_ctl(epoll, EPOLL_CTL_ADD, p.server.fd(), &event), 0);
		ASSERT_EQ(import_to(p.server), 1) << genl_why(genl);
		EXPECT_EQ(import_to(p.server), -EISCONN);
		ASSERT_EQ(run(p.server), 1) << genl_why(genl);
		EXPECT_EQ(epoll_wait(epoll, &event, 1, 0), 1);
		EXPECT_EQ(int_option(p.server.fd(), SOL_SOCKET, SO_ERROR), 0);
		deaf(p.client, false);
		EXPECT_EQ(read_some(p.server.fd(), in.size()), in);
		EXPECT_EQ(read_some(p.client, out.size()), out);
		exchange(p, 300000);
		EXPECT_EQ(ends_well(p), "");
		close(epoll);
	}
}

TEST_P(ConnOf, RefusesSocketPreparedForAnotherPeer)
{
	Pair p(GetParam().family, GetParam().addr);

	ASSERT_EQ(export_of(p.server), 1) << genl_why(genl);
	Endpoint e(p.server.fd());
	e.peer.sin6_port ^= 1;
	p.server.end();
	p.server.hold(e.prepare());
	EXPECT_EQ(import_to(p.server), -EISCONN);
}

INSTANTIATE_TEST_SUITE_P(Families, ConnOf, ::testing::ValuesIn(families),
			 [](const auto &i) { return i.param.name; });

/* Unsent data must not be transmitted before SSI_CORE_CMD_RUN. */
TEST_F(Conn, IsSilentUntilItRuns)
{
	Pair p;
	const std::string out = bytes(200000, 3);

	deaf(p.client, true);
	ASSERT_EQ(write_all(p.server.fd(), out), out.size());
	int unsent = int_ioctl(p.server.fd(), SIOCOUTQNSD);
	ASSERT_GT(unsent, 0);
	ASSERT_EQ(export_of(p.server), 1);
	p.server.end();
	p.server.hold(fresh(AF_INET));
	ASSERT_EQ(import_to(p.server), 1) << genl_why(genl);
	EXPECT_EQ(int_ioctl(p.server.fd(), SIOCOUTQNSD), unsent);
	deaf(p.client, false);
	ASSERT_EQ(run(p.server), 1);
	EXPECT_EQ(run(p.server), 0) << "the connection was already resumed";
	EXPECT_EQ(read_some(p.client, out.size()), out);
	EXPECT_EQ(ends_well(p), "");
}

/*
 * A paced connection stops transmitting when it is exported, and continues when the migration is rolled
 * back.
 */
TEST_F(Conn, IsSilentOnceExported)
{
	const std::string out = bytes(200000, 8);
	const unsigned int pace = 150000; /* bytes per second */
	Pair moved, other;

	for (Pair *p : {&moved, &other})
		exchange(*p, 1000000); /* the first segments are not paced */
	for (Pair *p : {&other, &moved}) {
		ASSERT_EQ(setsockopt(p->server.fd(), SOL_SOCKET, SO_MAX_PACING_RATE, &pace, sizeof(pace)), 0);
		ASSERT_EQ(write_all(p->server.fd(), out), out.size());
	}
	deaf(moved.server.fd(), true); /* a real migration holds incoming packets */
	ASSERT_EQ(export_of(moved.server), 1) << genl_why(genl);
	const int unsent = int_ioctl(moved.server.fd(), SIOCOUTQNSD);
	EXPECT_GT(unsent, 0);
	EXPECT_EQ(read_some(other.client, out.size()), out);
	EXPECT_EQ(int_ioctl(moved.server.fd(), SIOCOUTQNSD), unsent);
	deaf(moved.server.fd(), false);
	ASSERT_EQ(run(moved.server), 1);
	EXPECT_EQ(read_some(moved.client, out.size()), out);
	EXPECT_EQ(ends_well(moved), "");
}

TEST_F(Conn, GoesOnWhereItWas)
{
	Pair p;

	exchange(p, 300000);
	unsigned int cwnd = info(p.server.fd()).tcpi_snd_cwnd;
	ASSERT_EQ(export_of(p.server), 1);
	EXPECT_EQ(export_of(p.server), -EOPNOTSUPP);
	EXPECT_NE(why(genl).find("is in repair mode already"), std::string::npos) << genl_why(genl);
	ASSERT_EQ(run(p.server), 1);
	EXPECT_GE(info(p.server.fd()).tcpi_snd_cwnd, cwnd) << "the congestion window shrank";
	exchange(p, 1000);
	EXPECT_EQ(ends_well(p), "");
}

/* The kernel warns if it finds a congestion window of 0, and the connection could never send again. */
TEST_F(Conn, SilenceLeavesAValidState)
{
	const int off = TCP_REPAIR_OFF;
	Pair p;

	exchange(p, 300000);
	ASSERT_EQ(export_of(p.server), 1);
	EXPECT_GT(info(p.server.fd()).tcpi_snd_cwnd, 0u);
	ASSERT_EQ(setsockopt(p.server.fd(), IPPROTO_TCP, TCP_REPAIR, &off, sizeof(off)), 0);
	exchange(p, 300000);
	EXPECT_EQ(ends_well(p), "");
}

TEST_F(Conn, TryTouchesNothing)
{
	Pair p;

	EXPECT_EQ(would_export(p.server), 1) << genl_why(genl);
	EXPECT_EQ(run(p.server), 0) << "the dry run put the socket in repair mode";
	exchange(p, 1000);
	ASSERT_EQ(send(p.client, "!", 1, MSG_OOB), 1);
	wait_for([&] { return would_export(p.server) == -EOPNOTSUPP; });
	EXPECT_NE(why(genl).find("has urgent data"), std::string::npos) << genl_why(genl);
}

/*
 * RUN can advance the TCP timestamp clock. Another copy of the connection may have sent segments since the
 * export, and the peer rejects older timestamps (PAWS).
 */
TEST_F(Conn, ClocksCanBeAhead)
{
	const uint32_t ahead = 1000000;
	Pair p;

	exchange(p, 1000);
	uint32_t before = (uint32_t)int_option(p.server.fd(), IPPROTO_TCP, TCP_TIMESTAMP);
	ASSERT_EQ(export_of(p.server), 1);
	p.server.end();
	p.server.hold(fresh(AF_INET));
	ASSERT_EQ(import_to(p.server), 1) << genl_why(genl);
	ASSERT_EQ(run(p.server, ahead), 1);
	uint32_t after = (uint32_t)int_option(p.server.fd(), IPPROTO_TCP, TCP_TIMESTAMP);
	EXPECT_GE(after - before, ahead);
	EXPECT_LT(after - before, ahead + 300000) << "the clock advanced too far";
	exchange(p, 1000);
	EXPECT_EQ(ends_well(p), "");
}

// ---- TCP states ------------------------------------------------------------------------------------
struct Half {
	const char *name;
	int state;
	bool client_shuts, server_shuts, unacked;
	size_t out;
};

static const Half halves[] = {
	{"CloseWait", TCP_CLOSE_WAIT, true, false, false, 0},
	{"FinWait2", TCP_FIN_WAIT2, false, true, false, 0},
	{"FinWait1", TCP_FIN_WAIT1, false, true, true, 0},
	{"FinWait1Data", TCP_FIN_WAIT1, false, true, true, 5000},
	{"FinWait1Unsent", TCP_FIN_WAIT1, false, true, true, 200000},
	{"LastAck", TCP_LAST_ACK, true, true, true, 0},
	{"LastAckUnsent", TCP_LAST_ACK, true, true, true, 200000},
};

struct ConnHalf : Conn, ::testing::WithParamInterface<Half> {};

TEST_P(ConnHalf, EndsAsItWouldHave)
{
	const Half &h = GetParam();
	const std::string in = bytes(5000, 4), out = bytes(h.out, 5);
	Pair p;

	ASSERT_EQ(write_all(p.client, in), in.size());
	if (h.client_shuts) {
		shutdown(p.client, SHUT_WR);
		wait_for([&] { return state(p.server.fd()) == TCP_CLOSE_WAIT; });
	}
	wait_for([&] { return int_ioctl(p.server.fd(), SIOCINQ) == (int)in.size(); });
	deaf(p.client, h.unacked);
	ASSERT_EQ(write_all(p.server.fd(), out), out.size());
	if (h.server_shuts)
		shutdown(p.server.fd(), SHUT_WR);
	wait_for([&] { return state(p.server.fd()) == h.state; });
	move(p);
	EXPECT_EQ(state(p.server.fd()), h.state);
	EXPECT_EQ(read_some(p.server.fd(), in.size()), in);
	deaf(p.client, false);
	EXPECT_EQ(read_some(p.client, out.size()), out);
	if (!h.client_shuts) {
		ASSERT_EQ(write_all(p.client, in), in.size());
		EXPECT_EQ(read_some(p.server.fd(), in.size()), in);
	}
	if (!h.server_shuts) {
		ASSERT_EQ(write_all(p.server.fd(), in), in.size());
		EXPECT_EQ(read_some(p.client, in.size()), in);
	}
	EXPECT_EQ(ends_well(p), "");
}

INSTANTIATE_TEST_SUITE_P(States, ConnHalf, ::testing::ValuesIn(halves),
			 [](const auto &i) { return i.param.name; });

TEST_F(Conn, AnEndThatWasReadStaysRead)
{
	Pair p;
	char c;

	shutdown(p.client, SHUT_WR);
	ASSERT_EQ(read(p.server.fd(), &c, 1), 0);
	move(p);
	EXPECT_EQ(state(p.server.fd()), TCP_CLOSE_WAIT);
	EXPECT_EQ(read(p.server.fd(), &c, 1), 0);
	EXPECT_EQ(write_all(p.server.fd(), "x"), 1u);
	EXPECT_EQ(read_some(p.client, 1), "x");
	EXPECT_EQ(ends_well(p), "");
}

TEST_F(Conn, WhatAFinishedOneBroughtIsNotLost)
{
	const std::string in = bytes(5000, 6);
	Pair p;

	shutdown(p.server.fd(), SHUT_WR);
	ASSERT_EQ(write_all(p.client, in), in.size());
	shutdown(p.client, SHUT_WR);
	wait_for([&] { return state(p.server.fd()) == TCP_CLOSE; });
	EXPECT_EQ(would_export(p.server), -EOPNOTSUPP);
	EXPECT_NE(why(genl).find("has not read"), std::string::npos) << genl_why(genl);
	EXPECT_EQ(export_of(p.server), -EOPNOTSUPP);
	EXPECT_EQ(read_some(p.server.fd(), in.size()), in);
	EXPECT_EQ(export_of(p.server), 0) << genl_why(genl);
}

/* An unread FIN does not count as unread data, so it does not block the export. */
TEST_F(Conn, AnEndThatNobodyReadIsNoData)
{
	Pair p;

	shutdown(p.server.fd(), SHUT_WR);
	wait_for([&] { return state(p.server.fd()) == TCP_FIN_WAIT2; });
	shutdown(p.client, SHUT_WR);
	wait_for([&] { return state(p.server.fd()) == TCP_CLOSE; });
	EXPECT_EQ(would_export(p.server), 0) << genl_why(genl);
	EXPECT_EQ(export_of(p.server), 0) << genl_why(genl);
}

TEST_F(Conn, WhoReadsNoMoreDoesNotAgain)
{
	Pair p;
	char c;

	shutdown(p.server.fd(), SHUT_RD);
	move(p);
	EXPECT_EQ(state(p.server.fd()), TCP_ESTABLISHED);
	EXPECT_EQ(recv(p.server.fd(), &c, 1, MSG_DONTWAIT), 0) << strerror(errno);
	EXPECT_EQ(write_all(p.server.fd(), "x"), 1u);
	EXPECT_EQ(read_some(p.client, 1), "x");
}

// ---- many connections ------------------------------------------------------------------------------
TEST_F(Conn, AllOfAProcessEachOnce)
{
	const int n = 300;
	std::vector<int> clients, servers, sockets;
	int l = listener(AF_INET, "127.0.0.1");

	for (int i = 0; i < n; i++) {
		clients.push_back(connect_to(l));
		servers.push_back(accept(l, nullptr, nullptr));
		ASSERT_GE(servers.back(), 0);
	}
	servers.push_back(dup(servers[0])); /* two fds refer to the same socket */
	servers.push_back(l);
	Holder h, other;
	h.hold(servers, false);
	other.hold(servers, true); /* two processes share the sockets */
	ASSERT_EQ(ask(SSI_CORE_CMD_EXPORT, {{(uint32_t)h.pid, 1}, {(uint32_t)other.pid, 2}}, file), n)
		<< genl_why(genl);
	h.end();
	other.end();
	for (int i = 0; i < n; i++)
		sockets.push_back(fresh(AF_INET));
	sockets.push_back(dup(sockets[0]));
	h.hold(sockets, false);
	other.hold(sockets, true);
	ASSERT_EQ(ask(SSI_CORE_CMD_IMPORT, {{(uint32_t)h.pid, 1}, {(uint32_t)other.pid, 2}}, file), n)
		<< genl_why(genl);
	ASSERT_EQ(ask(SSI_CORE_CMD_RUN, {{(uint32_t)h.pid, 1}, {(uint32_t)other.pid, 2}}), n);
	for (int i = 0; i < n; i++) {
		char c = (char)i;

		ASSERT_EQ(write(h.fd(i), &c, 1), 1);
		ASSERT_EQ(read(clients[i], &c, 1), 1);
		ASSERT_EQ(c, (char)i);
		close(clients[i]);
	}
}

/*
 * If one connection is rejected, the others resume. Sockets that were already in repair mode stay in repair
 * mode.
 */
TEST_F(Conn, AllOrNone)
{
	std::vector<int> clients, sockets;
	int l = listener(AF_INET, "127.0.0.1"), on = 1;
	const int n = 20;
	Holder h;

	for (int i = 0; i < n; i++) {
		clients.push_back(connect_to(l));
		sockets.push_back(accept(l, nullptr, nullptr));
	}
	for (int i = 0; i < n; i++) {
		sockets.push_back(fresh(AF_INET));
		ASSERT_EQ(setsockopt(sockets.back(), IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on)), 0);
	}
	h.hold(sockets, true);
	ASSERT_EQ(send(clients[n / 2], "x", 1, MSG_OOB), 1);
	wait_for([&] { return would_export(h) == -EOPNOTSUPP; });
	EXPECT_EQ(export_of(h), -EOPNOTSUPP);
	for (int i = 0; i < 2 * n; i++)
		EXPECT_EQ(int_option(h.fd(i), IPPROTO_TCP, TCP_REPAIR), i >= n) << i;
	for (int fd : clients)
		close(fd);
	close(l);
}

// ---- errors ------------------------------------------------------------------------------------------
TEST_F(Conn, RefusesWithAReason)
{
	Pair p;
	auto refused = [&](int got, int err, const char *text) {
		EXPECT_EQ(got, err) << text;
		EXPECT_NE(why(genl).find(text), std::string::npos) << text << ": " << genl_why(genl);
	};
	std::vector<ssi_conn_task> nobody = {{0x3fffffff, 1}}, server = {{(uint32_t)p.server.pid, 7}};
	int pipes[2];

	ASSERT_EQ(pipe(pipes), 0);
	refused(ask(SSI_CORE_CMD_EXPORT, nobody, file), -ESRCH, "there is no process");
	refused(ask(SSI_CORE_CMD_EXPORT, server), -EINVAL, "FD is missing");
	refused(ask(SSI_CORE_CMD_EXPORT, server, 999), -EBADF, "FD is not open");
	refused(ask(SSI_CORE_CMD_EXPORT, server, pipes[1]), -EINVAL, "regular file");
	refused(ask(SSI_CORE_CMD_EXPORT, {}, file), -EINVAL, "TASKS is missing");
	refused(ask(SSI_CORE_CMD_IMPORT, server, file), -EINVAL, "damaged");
	ASSERT_EQ(export_of(p.server), 1);
	refused(ask(SSI_CORE_CMD_IMPORT, server, file), -EISCONN, "has a connection");
	p.server.end();
	p.server.hold(fresh(AF_INET6));
	refused(import_to(p.server), -EISCONN, "another family");
	p.server.end();
	p.server.hold(-1);
	refused(import_to(p.server), -ENOENT, "there is no TCP socket");
	p.server.end();
	close(pipes[0]);
	close(pipes[1]);
}

TEST_F(Conn, UrgentDataIsRefused)
{
	Pair p;

	ASSERT_EQ(send(p.client, "x", 1, MSG_OOB), 1);
	wait_for([&] { return export_of(p.server) == -EOPNOTSUPP; });
	EXPECT_NE(why(genl).find("urgent"), std::string::npos) << genl_why(genl);
	exchange(p, 10);
}

TEST_F(Conn, OnlyForAdministrators)
{
	Pair p;
	pid_t pid = fork();
	int status = 0;

	ASSERT_GE(pid, 0);
	if (!pid) {
		if (setuid(65534))
			_exit(3);
		_exit(export_of(p.server) == -EPERM ? 0 : 1);
	}
	ASSERT_EQ(waitpid(pid, &status, 0), pid);
	EXPECT_EQ(status, 0);
	exchange(p, 10);
}
