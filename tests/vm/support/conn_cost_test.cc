// SPDX-License-Identifier: GPL-2.0
/*
 * Measures the cost of exporting and importing a connection with ssi_core, compared with the TCP_REPAIR
 * calls that CRIU makes. tests/bench/migration/migrate parses the output.
 */
#include <ctime>

#include "tests/vm/support/conn_module.h"

static double now_us()
{
	timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (double)ts.tv_sec * 1e6 + (double)ts.tv_nsec / 1e3;
}

struct Repaired {
	sockaddr_in local, peer;
	tcp_info info;
	int seq[2], mss, tsval, queue[3], nodelay, cork;
	tcp_repair_window window;
};

/* Saves one connection with the same system calls as CRIU. */
static void repair_out(int fd, Repaired *r)
{
	int on = 1, queue;
	socklen_t len = sizeof(r->local);

	getsockname(fd, (sockaddr *)&r->local, &len);
	getpeername(fd, (sockaddr *)&r->peer, &len);
	setsockopt(fd, IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on));
	r->info = info(fd);
	r->queue[0] = int_ioctl(fd, SIOCOUTQ);
	r->queue[1] = int_ioctl(fd, SIOCOUTQNSD);
	r->queue[2] = int_ioctl(fd, SIOCINQ);
	for (int i = 0; i < 2; i++) {
		queue = i ? TCP_SEND_QUEUE : TCP_RECV_QUEUE;
		setsockopt(fd, IPPROTO_TCP, TCP_REPAIR_QUEUE, &queue, sizeof(queue));
		r->seq[i] = int_option(fd, IPPROTO_TCP, TCP_QUEUE_SEQ);
	}
	r->mss = int_option(fd, IPPROTO_TCP, TCP_MAXSEG);
	r->tsval = int_option(fd, IPPROTO_TCP, TCP_TIMESTAMP);
	len = sizeof(r->window);
	getsockopt(fd, IPPROTO_TCP, TCP_REPAIR_WINDOW, &r->window, &len);
	r->nodelay = int_option(fd, IPPROTO_TCP, TCP_NODELAY);
	r->cork = int_option(fd, IPPROTO_TCP, TCP_CORK);
}

static void repair_in(int fd, const Repaired *r)
{
	const tcp_repair_opt options[] = {
		{4, 0},
		{3, (uint32_t)(r->info.tcpi_snd_wscale | r->info.tcpi_rcv_wscale << 16)},
		{8, 0},
		{2, (uint32_t)r->mss}};
	int on = 1, off = -1, queue;

	setsockopt(fd, IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on));
	for (int i = 0; i < 2; i++) {
		queue = i ? TCP_SEND_QUEUE : TCP_RECV_QUEUE;
		setsockopt(fd, IPPROTO_TCP, TCP_REPAIR_QUEUE, &queue, sizeof(queue));
		setsockopt(fd, IPPROTO_TCP, TCP_QUEUE_SEQ, &r->seq[i], sizeof(r->seq[i]));
	}
	EXPECT_EQ(bind(fd, (const sockaddr *)&r->local, sizeof(r->local)), 0);
	EXPECT_EQ(connect(fd, (const sockaddr *)&r->peer, sizeof(r->peer)), 0);
	EXPECT_EQ(setsockopt(fd, IPPROTO_TCP, TCP_REPAIR_OPTIONS, options, sizeof(options)), 0);
	setsockopt(fd, IPPROTO_TCP, TCP_TIMESTAMP, &r->tsval, sizeof(r->tsval));
	setsockopt(fd, IPPROTO_TCP, TCP_REPAIR_WINDOW, &r->window, sizeof(r->window));
	setsockopt(fd, IPPROTO_TCP, TCP_REPAIR, &off, sizeof(off));
}

/* Prints the timings of both methods. This test sets no threshold. */
TEST_F(Conn, Cost)
{
	const int n = 250;
	std::vector<int> clients, servers, sockets;
	std::vector<Repaired> repaired(n);
	int l = listener(AF_INET, "127.0.0.1");
	std::vector<Endpoint> endpoints;
	double t[10];
	Holder h;

	for (int i = 0; i < n; i++) {
		clients.push_back(connect_to(l));
		servers.push_back(accept(l, nullptr, nullptr));
		sockets.push_back(fresh(AF_INET));
	}
	h.hold(servers, false);
	t[0] = now_us();
	ASSERT_EQ(export_of(h), n) << genl_why(genl);
	t[1] = now_us();
	ASSERT_EQ(run(h), n);
	h.end();
	t[2] = now_us();
	for (int i = 0; i < n; i++)
		repair_out(servers[i], &repaired[i]);
	t[3] = now_us();
	for (int i = 0; i < n; i++)
		close(servers[i]);
	t[4] = now_us();
	for (int i = 0; i < n; i++)
		repair_in(sockets[i], &repaired[i]);
	t[5] = now_us();
	for (int i = 0, on = 1; i < n; i++) {
		setsockopt(sockets[i], IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on));
		close(sockets[i]);
		sockets[i] = fresh(AF_INET);
	}
	h.hold(sockets, true);
	t[6] = now_us();
	ASSERT_EQ(import_to(h), n) << genl_why(genl);
	ASSERT_EQ(run(h), n);
	t[7] = now_us();
	ASSERT_EQ(ftruncate(file, 0), 0);
	ASSERT_EQ(export_of(h), n);
	for (int i = 0; i < n; i++)
		endpoints.emplace_back(h.fd(i));
	h.end();
	for (int i = 0; i < n; i++)
		sockets[i] = endpoints[i].prepare();
	h.hold(sockets, true);
	t[8] = now_us();
	ASSERT_EQ(import_to(h), n) << genl_why(genl);
	ASSERT_EQ(run(h), n);
	t[9] = now_us();
	printf("per connection: export %.1f us, by calls %.1f us, %.1fx; import %.1f us, by calls %.1f us, "
	       "%.1fx; prepared %.1f us, by calls %.1f us\n",
	       (t[1] - t[0]) / n, (t[3] - t[2]) / n, (t[3] - t[2]) / (t[1] - t[0]), (t[7] - t[6]) / n,
	       (t[5] - t[4]) / n, (t[5] - t[4]) / (t[7] - t[6]), (t[9] - t[8]) / n, (t[5] - t[4]) / n);
	for (int i = 0; i < n; i++) {
		char c = 'x';

		ASSERT_EQ(write(clients[i], &c, 1), 1);
		ASSERT_EQ(read(h.fd(i), &c, 1), 1);
		close(clients[i]);
	}
	close(l);
}
