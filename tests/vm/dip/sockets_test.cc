// SPDX-License-Identifier: GPL-2.0
/*
 * Runs tests/unit/vectors/sockets.txt on each data path. The sockets are created over loopback. The frames of the
 * vectors have no TCP checksum, so the stack discards them and the sockets keep their state.
 */
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <linux/filter.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <stdexcept>
#include <thread>
#include <utility>

#include "tests/vm/dip/rig.h"

extern "C" {
#include "userland/netd/system/net/sockdiag.h"
}

using namespace dip_rig;

namespace {

int must(int result, const char *what)
{
	if (result < 0)
		throw std::runtime_error(std::string(what) + ": " + strerror(errno));
	return result;
}

void set(int fd, int level, int option, int value)
{
	must(setsockopt(fd, level, option, &value, sizeof(value)), "setsockopt");
}

struct Address {
	sockaddr_storage storage{};

	Address(const ipaddr &a, uint16_t port)
	{
		sockaddr_in &in = reinterpret_cast<sockaddr_in &>(storage);
		sockaddr_in6 &in6 = reinterpret_cast<sockaddr_in6 &>(storage);

		storage.ss_family = a.family == DIP_INET ? AF_INET : AF_INET6;
		in.sin_port = htons(port);
		if (a.family == DIP_INET)
			memcpy(&in.sin_addr, a.addr, 4);
		else
			memcpy(&in6.sin6_addr, a.addr, 16);
	}
	int bound(int type) const
	{
		int fd = must(socket(storage.ss_family, type, 0), "socket");

		set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
		must(bind(fd, (const sockaddr *)&storage, sizeof(storage)), "bind");
		return fd;
	}
	void connect_from(int fd) const
	{
		must(connect(fd, (const sockaddr *)&storage, sizeof(storage)), "connect");
	}
};

/* A server's socket in a given state, for the address pair of a flow. */
class Socket {
      public:
	uint32_t client_isn = 0, server_isn = 0;

	Socket(sockdiag *diag, const dip_flow &f, const std::string &state) : diag_(diag)
	{
		id_.proto = IPPROTO_TCP;
		id_.family = f.family == DIP_INET ? AF_INET : AF_INET6;
		id_.addr = ipaddr_of(f.family, f.laddr.a8);
		id_.raddr = ipaddr_of(f.family, f.raddr.a8);
		id_.port = ntohs(f.lport);
		id_.rport = ntohs(f.rport);
		if (state == "udp") {
			server_ = Address(id_.addr, id_.port).bound(SOCK_DGRAM);
			Address(id_.raddr, id_.rport).connect_from(server_);
			return;
		}
		shake_hands(state == "request");
		advance_to(state);
	}
	~Socket()
	{
		sockdiag_sock peer = id_;
		uint64_t bytes;

		std::swap(peer.addr, peer.raddr);
		std::swap(peer.port, peer.rport);
		for (sockdiag_sock *s : {&id_, &peer})
			if (!sockdiag_received(diag_, s, &bytes))
				sockdiag_destroy(diag_, s);
		for (int fd : {listener_, client_, server_})
			if (fd >= 0)
				close(fd);
	}

      private:
	sockdiag *diag_;
	sockdiag_sock id_{};
	int listener_ = -1, client_ = -1, server_ = -1;

	uint32_t initial_number(int queue)
	{
		uint32_t next;
		socklen_t len = sizeof(next);

		set(client_, SOL_TCP, TCP_REPAIR, TCP_REPAIR_ON);
		set(client_, SOL_TCP, TCP_REPAIR_QUEUE, queue);
		must(getsockopt(client_, SOL_TCP, TCP_QUEUE_SEQ, &next, &len), "sequence number");
		set(client_, SOL_TCP, TCP_REPAIR, TCP_REPAIR_OFF_NO_WP);
		return next - 1;
	}
	void shake_hands(bool incomplete)
	{
		listener_ = Address(id_.addr, id_.port).bound(SOCK_STREAM);
		set(listener_, SOL_TCP, TCP_DEFER_ACCEPT, incomplete ? 600 : 0);
		must(listen(listener_, 8), "listen");
		client_ = Address(id_.raddr, id_.rport).bound(SOCK_STREAM);
		Address(id_.addr, id_.port).connect_from(client_);
		client_isn = initial_number(TCP_SEND_QUEUE);
		server_isn = initial_number(TCP_RECV_QUEUE);
		if (!incomplete)
			server_ = must(accept(listener_, nullptr, nullptr), "accept");
	}
	void block_client_input()
	{
		sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
		sock_fprog filter = {1, &drop};

		must(setsockopt(client_, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)), "filter");
	}
	void await(int state)
	{
		auto end = std::chrono::steady_clock::now() + std::chrono::seconds(20);
		uint64_t bytes;

		while (sockdiag_received(diag_, &id_, &bytes) || id_.state != state) {
			if (std::chrono::steady_clock::now() > end)
				throw std::runtime_error("the socket does not reach state " +
							 std::to_string(state));
			std::this_thread::sleep_for(std::chrono::milliseconds(1));
		}
	}
	/* The steps are: c and s send the FIN of the client and server, b blocks, and x closes the server's socket. */
	void advance_to(const std::string &state)
	{
		static const std::map<std::string, std::vector<std::pair<char, int>>> steps = {
			{"request", {{' ', TCP_SYN_RECV}}},
			{"established", {{' ', TCP_ESTABLISHED}}},
			{"close-wait", {{'c', TCP_CLOSE_WAIT}}},
			{"last-ack", {{'c', TCP_CLOSE_WAIT}, {'b', TCP_CLOSE_WAIT}, {'x', TCP_LAST_ACK}}},
			{"fin-wait-1", {{'b', TCP_ESTABLISHED}, {'x', TCP_FIN_WAIT1}}},
			{"closing", {{'b', TCP_ESTABLISHED}, {'s', TCP_FIN_WAIT1}, {'c', TCP_CLOSING}}},
			{"fin-wait-2", {{'s', TCP_FIN_WAIT2}}},
			{"orphan", {{'s', TCP_FIN_WAIT2}, {'x', TCP_FIN_WAIT2}}},
			{"time-wait", {{'x', TCP_FIN_WAIT2}, {'c', TCP_TIME_WAIT}}},
		};

		for (auto [step, reached] : steps.at(state)) {
			if (step == 'b')
				block_client_input();
			else if (step == 'x')
				close(std::exchange(server_, -1));
			else if (step != ' ')
				must(shutdown(step == 'c' ? client_ : server_, SHUT_WR), "shutdown");
			set(client_, SOL_TCP, TCP_QUICKACK, 1);
			await(reached);
		}
	}
};

std::string as_ipv6(std::string text)
{
	static const std::pair<std::string, std::string> addresses[] = {
		{"10.77.0.100", "[fd77::100]"}, {"10.77.0.250", "[fd77::250]"}, {"10.77.0.2", "[fd77::2]"}};

	for (auto &[four, six] : addresses)
		if (size_t at = text.find(four); at != std::string::npos)
			text.replace(at, four.size(), six);
	return text;
}

steer::Vector as_ipv6(steer::Vector v)
{
	for (auto &line : v.tables)
		if (line.rfind("vip ", 0))
			line = as_ipv6(line);
	for (auto &s : v.steps) {
		s.text = as_ipv6(s.text);
		s.frame = steer::build_frame(s.text.substr(s.text.find(' ') + 1));
	}
	return v;
}

void add32(Bytes &frame, size_t at, uint32_t more)
{
	uint32_t n;

	memcpy(&n, &frame[at], 4);
	n = htonl(ntohl(n) + more);
	memcpy(&frame[at], &n, 4);
}

void run_step(Rig &rig, sockdiag *diag, const steer::Step &s, const std::string &state)
{
	Bytes frame = s.frame;
	dip_flow f;

	steer::Adapter().decide(rig.view(), DIP_IN, frame.data(), frame.size(), 1, &f);
	Socket socket(diag, f, state);
	size_t tcp = 14 + (f.family == DIP_INET ? 20 : 40);

	if (f.proto == DIP_PROTO_TCP) {
		add32(frame, tcp + 4, socket.client_isn);
		add32(frame, tcp + 8, socket.server_isn);
	}
	rig.forget();
	Fate fate = rig.run(s.dir == DIP_IN ? From::WIRE : From::STACK, {summed(frame)});

	SCOPED_TRACE(testing::Message() << state << ", line " << s.line << ":" << s.text << ": " << fate);
	if (s.dir == DIP_IN) {
		EXPECT_EQ(fate.counted[std::string("in ") + steer::reason_name(s.reason)], 1u);
	}
	EXPECT_EQ(fate.taken, s.verdict == DIP_ACCEPT);
	ASSERT_EQ(fate.sent.size(), s.verdict == DIP_FORWARD);
	if (s.node > 0) {
		EXPECT_EQ(fate.sent[0][5], s.node) << "the last byte of the next hop's MAC";
	}
}

void run_vector(Rig &rig, sockdiag *diag, const steer::Vector &v)
{
	rig.tables(v);
	for (auto &state : v.sockets)
		for (auto &s : v.steps)
			run_step(rig, diag, s, state);
}

TEST(Verdicts, Sockets)
{
	const std::vector<steer::Vector> all = steer::load_with_sockets();
	Rig &rig = Rig::get();
	sockdiag *diag;

	ASSERT_EQ(sockdiag_open(&diag), 0);
	ASSERT_FALSE(all.empty());
	sh("echo 0 >/proc/sys/net/ipv6/conf/lo/disable_ipv6 && ip link set lo up && "
	   "for a in 10.77.0.100 10.77.0.250 'fd77::100 nodad' 'fd77::250 nodad'; do ip addr add $a dev lo; "
	   "done");
	rig.use(with_module() ? MODULE : XDP | TC);
	for (auto &v : all)
		run_vector(rig, diag, v);
	for (auto &v : all)
		run_vector(rig, diag, as_ipv6(v));
	sh("ip addr flush dev lo && ip link set lo down");
	sockdiag_close(diag);
}

} // namespace
