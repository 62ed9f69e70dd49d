// SPDX-License-Identifier: GPL-2.0
/*
 * Tests specific to the dip module: fragment reassembly, netlink requests and the lifetime of its hooks.
 * They run in a guest with DIP_MODULE=1.
 */
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <fstream>
#include <functional>
#include <random>
#include <thread>

#include "tests/vm/dip/rig.h"
#include "userland/lib/kernel/net/nl.h"
#include "userland/netd/system/bpf/dip_bpf_int.h"
extern "C" {
#include "userland/lib/kernel/net/genl.h"
}

using namespace dip_rig;

namespace {

struct Module : testing::Test {
	Rig &rig = Rig::get();

	void SetUp() override
	{
		steer::Vector v = vector_of("ipv4");

		v.tables.push_back("vip fd77::100 03:53:53:49:00:64");
		for (std::string vip : {"10.77.0.100", "fd77::100"})
			for (std::string line : {"own % udp 53 2", "own % udp 54 3", "move % udp 55 2 3"})
				v.tables.push_back(line.replace(line.find('%'), 1, vip));
		for (std::string node : {"2", "3"})
			v.tables.push_back("peer " + node + " 02:00:00:00:00:0" + node);
		rig.tables(v);
		rig.use(MODULE);
	}
	void TearDown() override
	{
		rig.use(0);
	}
	bool steers()
	{
		return !rig.run(From::WIRE, {frame_for(80)}).taken;
	}
	static Bytes frame_for(int port)
	{
		return summed(
			steer::build_frame("tcp 10.77.0.250:40000 > 10.77.0.100:" + std::to_string(port)));
	}
};

// ---- fragments ----

struct Datagram {
	Bytes whole;
	Frames fragments;
};

/* Builds a 3,000-byte UDP datagram and its three fragments. */
Datagram datagram(bool six, int port, const std::string &options = "")
{
	static unsigned id = 100;
	const size_t PIECE = 1200;
	std::string text = six ? "udp [fd77::250]:4000 > [fd77::100]:"
			       : "udp 10.77.0.250:4000 > 10.77.0.100:";
	size_t ip = six ? 14 + 40 : 14 + 20;
	Datagram d;

	text += std::to_string(port) + " id=" + std::to_string(++id) + options;
	d.whole = summed(steer::build_frame(text + " payload=3000"));
	for (size_t i = ip + 8; i < d.whole.size(); i++)
		d.whole[i] = i * 7 + id;
	for (size_t at = 0; ip + at < d.whole.size(); at += PIECE) {
		size_t len = std::min(PIECE, d.whole.size() - ip - at);
		Bytes f = steer::build_frame(text + (six ? " ext=frag" : "") +
					     " frag=" + std::to_string(at / 8) +
					     " payload=" + std::to_string(at ? len : len - 8) +
					     (ip + at + len < d.whole.size() ? " mf" : ""));

		std::copy_n(d.whole.begin() + ip + at, len, f.end() - len);
		d.fragments.push_back(summed(f));
	}
	return d;
}

void each_order(int port, const std::string &options, const std::function<void(Datagram &, Frames &)> &fn)
{
	for (bool six : {false, true}) {
		int order[] = {0, 1, 2};

		do {
			Datagram d = datagram(six, port, options);
			Frames frames = {d.fragments[order[0]], d.fragments[order[1]], d.fragments[order[2]]};

			SCOPED_TRACE(testing::Message()
				     << "IPv" << (six ? 6 : 4) << ", " << order[0] << order[1]);
			fn(d, frames);
		} while (std::next_permutation(order, order + 3));
	}
}

Fate fate(const std::string &reason, unsigned taken, Frames sent = {}, Frames held = {})
{
	Fate f{{}, taken, sent, held};

	if (!reason.empty())
		f.counted[reason] = 1;
	return f;
}

TEST_F(Module, ADatagramIsDecidedWhenItIsWhole)
{
	each_order(53, "", [&](Datagram &d, Frames &frames) {
		bool host;

		EXPECT_EQ(rig.run(From::WIRE, {frames[0], frames[1]}), fate("", 0));
		EXPECT_EQ(rig.run(From::WIRE, {frames[2]}), fate("in OWNED", 1));
		EXPECT_EQ(rig.last_taken(&host), Bytes(d.whole.begin() + 14, d.whole.end()));
		EXPECT_TRUE(host);
	});
	each_order(54, "", [&](Datagram &, Frames &frames) {
		EXPECT_EQ(rig.run(From::WIRE, frames), fate("in REMOTE", 0));
	});
	each_order(55, "", [&](Datagram &d, Frames &frames) {
		EXPECT_EQ(rig.run(From::WIRE, frames), fate("in HOLD", 0, {}, {d.whole}));
		EXPECT_EQ(rig.run(From::QUEUE, {d.whole}), fate("in RELEASED", 1));
	});
}

TEST_F(Module, ADatagramIsSentOnInItsFragments)
{
	each_order(54, " dmac=02:00:00:00:00:02", [&](Datagram &d, Frames &frames) {
		for (Bytes &f : d.fragments) {
			f[5] = 3;
			f[11] = 2;
		}
		EXPECT_EQ(rig.run(From::WIRE, frames), fate("in FORWARD", 0, d.fragments));
	});
}

TEST_F(Module, ADatagramOfThisNodesOwn)
{
	each_order(53, "", [&](Datagram &d, Frames &frames) {
		EXPECT_EQ(rig.run(From::STACK, frames), fate("in RELEASED", 1));
		EXPECT_EQ(rig.last_taken(), Bytes(d.whole.begin() + 14, d.whole.end()));
	});
	each_order(54, "", [&](Datagram &d, Frames &frames) {
		EXPECT_EQ(rig.run(From::STACK, frames), fate("", 0, d.fragments));
	});
	each_order(55, "", [&](Datagram &d, Frames &frames) {
		EXPECT_EQ(rig.run(From::STACK, frames), fate("", 0, d.fragments, {d.whole}));
	});
}

/* Corrupted fragments must cause no kernel warning, and a valid datagram must still be steered afterwards. */
TEST_F(Module, DamagedFragments)
{
	std::mt19937 rnd(4);

	for (int i = 0; i < 500; i++) {
		Datagram d = datagram(i & 1, 53 + rnd() % 3, rnd() % 2 ? " dmac=02:00:00:00:00:02" : "");
		From from = rnd() % 3 ? From::WIRE : From::STACK;
		Bytes &f = d.fragments[rnd() % 3];

		f[14 + rnd() % 56] ^= 1 << rnd() % 8;
		f.resize(rnd() % 8 ? f.size() : 14 + rnd() % 80);
		f = summed(f);
		std::shuffle(d.fragments.begin(), d.fragments.end(), rnd);
		for (auto &frame : d.fragments)
			rig.put(from, frame);
	}
	sh("cd /proc/sys/net; for f in ipv4/ipfrag_high_thresh netfilter/nf_conntrack_frag6_high_thresh; do "
	   "echo 64000000 >$f; done"); /* incomplete datagrams stay queued for 30 s */
	for (bool six : {false, true})
		EXPECT_EQ(rig.run(From::WIRE, datagram(six, 53).fragments), fate("in OWNED", 1));
}

// ---- behind a router ----

/* The hold queue device is used as the tunnel device. */
TEST_F(Module, ThroughATunnel)
{
	const std::string to_80 = "tcp 10.77.0.250:1 > 10.77.0.100:80 ",
			  to_us = "tcp 10.77.0.250:1 > 10.77.0.100:6379 ";
	const std::string own = "dmac=02:00:00:00:00:02", node = " smac=aa:00:00:00:00:07";
	const uint8_t mac[6] = {2, 0, 0, 0, 0, 3}, token[6] = {0xaa, 0, 0, 0, 0, 7};
	auto frame = [](const std::string &text) { return summed(steer::build_frame(text)); };
	Bytes syn = frame("tcp 10.77.0.100:6379 > 10.77.0.250:1 syn doff=6 payload=4"), lower;
	dip_addr none{};

	ASSERT_EQ(dip_module_detach_device(rig.queue), 0);
	ASSERT_EQ(dip_module_attach_device(rig.bpf, rig.queue, SSI_DIP_TUNNEL), 0);
	dip_peer_set_mac(rig.mem, 0, 3, mac, true);
	dip_token_set_in(rig.mem, 3, token);
	dip_token_set_out(rig.mem, 3, token, 0);
	dip_vip_set_own_addr_tunnel_and_mss(rig.mem, 0, &none, rig.queue, 0x0500);
	EXPECT_EQ(rig.run(From::WIRE, {frame(to_80 + own)}),
		  fate("in FORWARD", 0, {}, {frame(to_80 + "dmac=02:00:00:00:00:03" + node)}));
	EXPECT_EQ(rig.run(From::QUEUE, {frame(to_us + own + node)}), fate("in OWNED", 1));
	EXPECT_EQ(rig.run(From::QUEUE, {frame(to_us + own + " smac=02:00:00:00:00:03")}),
		  fate("in TUNNEL_STRANGER", 0));
	std::copy_n("\x02\x04\x05\xb4", 4, syn.end() - 4);
	syn[14 + 20 + 16] = 0x10; /* high byte of the TCP checksum */
	lower = syn;
	lower.back() = 0;
	lower[14 + 20 + 17] = 0xb4;
	EXPECT_EQ(rig.run(From::STACK, {syn}), fate("out OWNED", 0, {lower}));
	dip_peer_set_mac(rig.mem, 0, 3, mac, false);
	dip_vip_set_own_addr_tunnel_and_mss(rig.mem, 0, &none, 0, 0);
}

TEST_F(Module, NoMarkGoesIntoATunnel)
{
	const uint8_t mac[6] = {2, 0, 0, 0, 0, 3};
	const Bytes frame =
		summed(steer::build_frame("tcp 10.77.0.250:1 > 10.77.0.100:80 dmac=02:00:00:00:00:02"));
	dip_addr none{};

	dip_peer_set_mac(rig.mem, 0, 3, mac, true);
	dip_token_set_out(rig.mem, 3, mac, 0);
	dip_vip_set_own_addr_tunnel_and_mss(rig.mem, 0, &none, rig.queue, 0);
	sh("tc qdisc add dev wire clsact && tc filter add dev wire ingress matchall action skbedit mark 7");
	sh("tc qdisc add dev queue clsact && tc filter add dev queue egress handle 7 fw action drop");
	EXPECT_EQ(rig.run(From::WIRE, {frame}).held.size(), 1u);
	sh("tc qdisc del dev wire clsact && tc qdisc del dev queue clsact");
	dip_peer_set_mac(rig.mem, 0, 3, mac, false);
	dip_vip_set_own_addr_tunnel_and_mss(rig.mem, 0, &none, 0, 0);
}

/*
 * The packet's source is a VIP port owned by another node, so the egress check would drop it if it were
 * treated as locally generated.
 */
TEST_F(Module, WhatTcSendsOnIsNotDecidedAgain)
{
	const Bytes frame =
		summed(steer::build_frame("tcp 10.77.0.100:80 > 10.77.0.100:80 dmac=02:00:00:00:00:02"));

	rig.use(TC | MODULE);
	EXPECT_EQ(rig.run(From::WIRE, {frame}).sent.size(), 1u);
}

// ---- requests ----

using Attrs = std::map<int, uint32_t>;

Attrs sound_attrs(const Rig &rig)
{
	auto &m = rig.bpf->skel->maps;
	auto fd = [](bpf_map *map) { return (uint32_t)bpf_map__fd(map); };

	return {{SSI_DIP_A_IFINDEX, rig.wire},
		{SSI_DIP_A_ROLE, SSI_DIP_INTERFACE},
		{SSI_DIP_A_EXPECTS_AT, 0},
		{SSI_DIP_A_CONF, fd(m.bss_conf)},
		{SSI_DIP_A_PORTS, fd(m.bss_ports)},
		{SSI_DIP_A_FLOWS, fd(m.bss_flows)},
		{SSI_DIP_A_GROUPS, fd(m.bss_groups)},
		{SSI_DIP_A_WANTS, fd(m.bss_wants)},
		{SSI_DIP_A_STATS, fd(m.dip_stats)},
		{SSI_DIP_A_PORT_STATS, fd(m.dip_port_stats)},
		{SSI_DIP_A_ASKED, fd(m.dip_asked)},
		{SSI_DIP_A_PENDING, fd(m.dip_pending)},
		{SSI_DIP_A_EXPECTS, fd(m.bss)}};
}

int attach(const Attrs &attrs, std::string *why = nullptr)
{
	genl *g;
	int err = genl_open(SSI_DIP_FAMILY, SSI_DIP_VERSION, &g);

	if (err)
		return err;
	nlmsghdr *nlh = genl_message(g, SSI_DIP_CMD_ATTACH, 0);
	for (auto [type, value] : attrs)
		type == SSI_DIP_A_ROLE ? mnl_attr_put_u8(nlh, type, value)
				       : mnl_attr_put_u32(nlh, type, value);
	err = genl_talk(g, nlh, nullptr, nullptr);
	if (why)
		*why = genl_why(g);
	genl_close(g);
	return err;
}

int users()
{
	int n = -1;

	std::ifstream("/sys/module/dip/refcnt") >> n;
	return n;
}

TEST_F(Module, WrongRequestsChangeNothing)
{
	const Attrs sound = sound_attrs(rig);
	auto with = [&](int type, uint32_t value) {
		Attrs a = sound;
		std::string why;

		a[type] = value;
		int err = attach(a, &why);
		EXPECT_NE(why, "") << "attribute " << type;
		return err;
	};

	ASSERT_EQ(attach(sound), 0);
	for (auto [type, value] : sound) {
		Attrs a = sound;

		a.erase(type);
		EXPECT_EQ(attach(a), -EINVAL) << "without attribute " << type;
		if (type < SSI_DIP_A_FIRST_MAP)
			continue;
		EXPECT_EQ(with(type, 9999), -EBADF);
		EXPECT_EQ(with(type, 0), -EINVAL);
		EXPECT_EQ(with(type, bpf_map__fd(rig.bpf->skel->maps.dip_frags)), -EPROTO);
	}
	EXPECT_EQ(with(SSI_DIP_A_PORTS, sound.at(SSI_DIP_A_CONF)), -EPROTO);
	EXPECT_EQ(with(SSI_DIP_A_FLOWS, sound.at(SSI_DIP_A_CONF)), -EPROTO) << "no power of two";
	EXPECT_EQ(with(SSI_DIP_A_EXPECTS_AT, 0xfffffffc), -EPROTO);
	EXPECT_EQ(with(SSI_DIP_A_IFINDEX, 9999), -ENODEV);
	EXPECT_EQ(with(SSI_DIP_A_IFINDEX, 1), -EINVAL) << "lo";
	EXPECT_EQ(with(SSI_DIP_A_ROLE, SSI_DIP_QUEUE), -EBUSY);
	EXPECT_EQ(with(SSI_DIP_A_ROLE, 9), -ERANGE);
	rig.mem->conf->abi++;
	EXPECT_EQ(with(SSI_DIP_A_IFINDEX, rig.wire), -EPROTO) << "tables of another release";
	rig.mem->conf->abi--;
	EXPECT_EQ(users(), 2);
	EXPECT_TRUE(steers());
}

TEST_F(Module, OnlyForRoot)
{
	int status;

	if (!fork())
		_exit(setuid(65534) || dip_module_detach_device(0) != -EPERM ||
		      attach(sound_attrs(rig)) != -EPERM);
	wait(&status);
	EXPECT_EQ(status, 0);
	EXPECT_TRUE(steers());
}

TEST_F(Module, TellsOfAWatchedFlow)
{
	auto keep = [](void *arg, void *trace, size_t) {
		static_cast<std::vector<dip_trace> *>(arg)->push_back(*static_cast<dip_trace *>(trace));
		return 0;
	};
	std::vector<dip_trace> told;
	nl *traces = nullptr;
	dip_want want{};

	want.raddr.a4 = htonl(0x0a4d00fa);
	want.laddr.a4 = htonl(0x0a4d0064);
	want.lport = htons(80);
	want.family = DIP_INET;
	want.proto = DIP_PROTO_TCP;
	want.on = 7;
	dip_module_read_trace_events(&traces, keep, &told);
	dip_bpf_set_flow_trace_filter(rig.bpf, 0, &want);
	rig.run(From::WIRE, {frame_for(6379), frame_for(80)});
	dip_bpf_set_flow_trace_filter(rig.bpf, 0, nullptr);
	rig.run(From::WIRE, {frame_for(80)});
	dip_module_read_trace_events(&traces, keep, &told);
	nl_close(traces);
	ASSERT_EQ(told.size(), 1u);
	EXPECT_EQ(std::make_tuple(told[0].want, told[0].reason, told[0].node, told[0].seq, told[0].tcp_flags),
		  std::make_tuple(7u, DIP_R_REMOTE, 3, 1u, 0x10));
}

// ---- hook lifetime ----

TEST_F(Module, HooksEndWithTheirDevice)
{
	auto hook = [&] {
		sh("ip link add v0 type veth peer name v1");
		ASSERT_EQ(dip_module_attach_device(rig.bpf, if_nametoindex("v0"), SSI_DIP_INTERFACE), 0);
		ASSERT_EQ(users(), 3);
	};
	int ifindex[4];

	hook();
	EXPECT_EQ(dip_module_list_attached_devices(SSI_DIP_INTERFACE, ifindex, 4), 2);
	sh("ip link del v0");
	EXPECT_EQ(users(), 2);
	hook();
	sh("ip netns add dip-test && ip link set v0 netns dip-test");
	EXPECT_EQ(users(), 2);
	sh("ip netns del dip-test");
	ASSERT_EQ(dip_module_list_attached_devices(SSI_DIP_INTERFACE, ifindex, 4), 1);
	EXPECT_EQ(ifindex[0], rig.wire);
}

TEST_F(Module, EachNamespaceHasItsOwn)
{
	std::thread([&] {
		int ifindex[4];

		ASSERT_EQ(unshare(CLONE_NEWNET), 0);
		sh("ip link add v0 type veth peer name v1");
		EXPECT_EQ(dip_module_list_attached_devices(SSI_DIP_INTERFACE, ifindex, 4), 0);
		EXPECT_EQ(dip_module_detach_device(0), 0);
		EXPECT_EQ(dip_module_attach_device(rig.bpf, rig.wire, SSI_DIP_INTERFACE), 0)
			<< "same ifindex in another namespace";
		EXPECT_EQ(users(), 3);
	}).join();
	for (int ms = 0; users() != 2 && ms < 60000; ms += 10) /* namespace cleanup is asynchronous */
		usleep(10000);
	EXPECT_EQ(users(), 2);
	EXPECT_TRUE(steers());
}

/*
 * Replaces the maps and reloads the module while the tc programs are attached. No frame may be lost or
 * delivered twice.
 */
TEST_F(Module, ComesAndGoesUnderTraffic)
{
	Frames frames;
	std::atomic<bool> over{false};
	unsigned batches = 0;

	for (int i = 0; i < 20; i++)
		frames.push_back(frame_for(i & 1 ? 6379 : 80));
	EXPECT_NE(system("rmmod dip 2>/dev/null"), 0) << "rmmod must fail while in use";
	rig.use(TC);
	std::thread changes([&] {
		for (int i = 0; i < 3; i++) {
			sh("rmmod dip");
			for (int swap = 0; swap < 4; swap++)
				EXPECT_EQ(dip_module_attach_device(rig.bpf, rig.wire, SSI_DIP_INTERFACE), 0);
			EXPECT_EQ(dip_module_detach_device(rig.wire), 0);
		}
		over = true;
	});
	for (; !over; batches++)
		EXPECT_EQ(rig.run(From::WIRE, frames).taken, 10u);
	changes.join();
	EXPECT_GT(batches, 3u);
	EXPECT_EQ(users(), 0);
}

/* Fails each allocation in turn. Needs a kernel with fault injection. */
TEST_F(Module, NoMemory)
{
	auto fail_each = [](const std::function<void()> &fn) {
		int fd = open("/proc/thread-self/fail-nth", O_RDWR), n = 0;

		fn(); /* let ASan allocate first; it aborts if its own allocation fails */
		for (char left[16] = "0"; left[0] == '0' && fd >= 0;) {
			std::string text = std::to_string(++n);

			EXPECT_GT(pwrite(fd, text.c_str(), text.size(), 0), 0);
			fn();
			EXPECT_GT(pread(fd, left, sizeof(left) - 1, 0), 0);
			EXPECT_GT(pwrite(fd, "0", 1, 0), 0);
		}
		close(fd);
		EXPECT_GT(n, 2) << "nothing was made to fail";
	};

	fail_each([&] {
		dip_module_detach_device(rig.wire);
		dip_module_attach_device(rig.bpf, rig.wire, SSI_DIP_INTERFACE);
	});
	EXPECT_EQ(users(), 2);
	for (bool six : {false, true})
		for (From from : {From::WIRE, From::STACK})
			fail_each([&] {
				try {
					for (auto &f : datagram(six, 54, " dmac=02:00:00:00:00:02").fragments)
						rig.put(from, f);
				} catch (const std::runtime_error &) { /* allocating the frame failed */
				}
			});
	EXPECT_TRUE(steers());
}

} // namespace
