// SPDX-License-Identifier: GPL-2.0
/*
 * Compares the loaded BPF programs with the user-space build of the steering function. Under
 * BPF_PROG_TEST_RUN, all test vectors and 20,000 random flows must yield the same verdict and reason. Also
 * tests the loader: pinning, links and restarts. Needs root; run by check-net.
 */
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <fcntl.h>
#include <linux/pkt_cls.h>
#include <net/if.h>
#include <sched.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>
#include <ctime>
#include <random>
#include <set>

#include "tests/unit/steer/steer_vectors.h"
#include "userland/netd/system/bpf/dip_bpf.h"

using namespace steer;

static const uint64_t FOREVER = ~0ull;

/* The BPF programs, loaded with private, unpinned maps. */
struct Loaded {
	dip_bpf *d = nullptr;

	explicit Loaded(unsigned flow_bits = 4)
	{
		dip_bpf_opts o{};

		o.flow_bits = flow_bits;
		o.no_pin = true;
		if (dip_bpf_load(&d, &o, 2, nullptr))
			throw std::runtime_error(dip_bpf_last_error());
	}
	~Loaded()
	{
		dip_bpf_close(d);
	}
	dip_table_pointers *mem()
	{
		return dip_bpf_get_tables(d);
	}
	struct dip_tables view()
	{
		return {mem()->conf, mem()->ports, mem()->flows, mem()->flow_mask, mem()->groups};
	}
};

static dip_stats stats(Loaded &l)
{
	dip_stats s{};

	EXPECT_EQ(dip_bpf_read_total_stats(l.d, &s), 0);
	return s;
}

/* Return the reason whose counter changed between two readings, and store the increase in *times. */
static int counted(const dip_stats &a, const dip_stats &b, dip_dir dir, unsigned *times)
{
	int reason = DIP_R_NONE;

	*times = 0;
	for (int r = 0; r < DIP_REASONS_MAX; r++) {
		if (a.reason[dir][r] == b.reason[dir][r])
			continue;
		*times += b.reason[dir][r] - a.reason[dir][r];
		reason = r;
	}
	return reason;
}

struct Ran {
	int err = 0;
	uint32_t retval = 0;
	uint32_t mark = 0;
	Bytes frame;
};

static Ran run_skb(Loaded &l, dip_prog prog, const Bytes &in, uint32_t mark = 0)
{
	LIBBPF_OPTS(bpf_test_run_opts, o);
	Ran r;
	__sk_buff ctx{};

	ctx.mark = mark;
	r.frame.resize(in.size() + 256);
	o.data_in = in.data();
	o.data_size_in = in.size();
	o.data_out = r.frame.data();
	o.data_size_out = r.frame.size();
	o.ctx_in = o.ctx_out = &ctx;
	o.ctx_size_in = o.ctx_size_out = sizeof(ctx);
	r.err = bpf_prog_test_run_opts(dip_bpf_prog_fd(l.d, prog), &o);
	r.retval = o.retval;
	r.mark = ctx.mark;
	r.frame.resize(o.data_size_out);
	return r;
}

static Ran run_xdp(Loaded &l, const Bytes &in)
{
	LIBBPF_OPTS(bpf_test_run_opts, o);
	Ran r;

	r.frame.resize(in.size() + 256);
	o.data_in = in.data();
	o.data_size_in = in.size();
	o.data_out = r.frame.data();
	o.data_size_out = r.frame.size();
	r.err = bpf_prog_test_run_opts(dip_bpf_prog_fd(l.d, DIP_PROG_XDP), &o);
	r.retval = o.retval;
	return r;
}

static uint32_t tc_action(int verdict, dip_dir dir)
{
	switch (verdict) {
	case DIP_DROP:
		return TC_ACT_SHOT;
	case DIP_HOLD:
	case DIP_FORWARD:
		return dir == DIP_IN ? TC_ACT_REDIRECT : TC_ACT_SHOT;
	}
	return (uint32_t)TC_ACT_UNSPEC;
}

/* Return true if XDP drops the packet. All other packets are left to tc. */
static bool xdp_drops(const dip_result &r, const dip_flow &f)
{
	return r.verdict == DIP_DROP && !(f.flags & DIP_F_FRAG) && r.reason != f.malformed &&
	       r.reason != DIP_R_PROBE;
}

static void expect_xdp(Loaded &l, const Bytes &frame, const dip_result &r, const dip_flow &f)
{
	unsigned times;
	dip_stats before = stats(l);
	Ran x = run_xdp(l, frame);
	int reason = counted(before, stats(l), DIP_IN, &times);

	ASSERT_EQ(x.err, 0);
	if (xdp_drops(r, f)) {
		EXPECT_EQ(x.retval, (uint32_t)XDP_DROP);
		EXPECT_STREQ(reason_name(reason), reason_name(r.reason));
		EXPECT_EQ(times, 1u);
	} else {
		EXPECT_EQ(x.retval, (uint32_t)XDP_PASS);
		EXPECT_EQ(times, 0u) << "passed packets are counted by tc";
	}
}

static void expect_tc(Loaded &l, dip_dir dir, const Bytes &frame, int verdict, int reason, uint32_t mark)
{
	unsigned times;
	dip_stats before = stats(l);
	Ran t = run_skb(l, dir == DIP_IN ? DIP_PROG_TC_IN : DIP_PROG_TC_OUT, frame, mark);
	int said = counted(before, stats(l), dir, &times);

	ASSERT_EQ(t.err, 0);
	EXPECT_EQ(t.retval, tc_action(verdict, dir));
	if (dir == DIP_OUT && verdict == DIP_PASS) {
		EXPECT_EQ(times, 0u) << "non-VIP traffic must not be counted";
		return;
	}
	EXPECT_STREQ(reason_name(said), reason_name(reason));
	EXPECT_EQ(times, 1u);
	if (mark) {
		EXPECT_EQ(t.mark, 0u) << "the mark must be cleared";
	}
	if (dir == DIP_IN && verdict == DIP_FORWARD) {
		EXPECT_EQ(t.frame[11], 2) << "from this node";
		EXPECT_EQ(t.frame[5], 3) << "to node 3";
	}
}

/*
 * BPF_PROG_TEST_RUN rejects frames that end within the Ethernet header. For skb programs, it also rejects
 * frames that end within the IP header.
 */
static bool runnable(const Bytes &f, bool skb)
{
	if (f.size() < 15)
		return false;
	if (skb && f[12] == 0x08 && f[13] == 0x00)
		return f.size() >= 34;
	if (skb && f[12] == 0x86 && f[13] == 0xdd)
		return f.size() >= 54;
	return true;
}

/* Return the expected result for a load-balanced port, given that the socket lookup finds nothing. */
static dip_result looked(Loaded &l, const Step &s)
{
	bool begins = (s.frame[14 + 20 + 13] & 0x12) == 0x02;
	Adapter a;
	dip_result r = a.decide(l.view(), s.dir, s.frame.data(), s.frame.size(), 1);

	if (r.verdict == DIP_LOOK)
		r = dip_group_found(r, begins, DIP_FOUND_NONE);
	if (r.reason == DIP_R_GROUP_HERE && begins && s.dir == DIP_IN) /* there is no listener */
		r = {DIP_DROP, DIP_R_GROUP_LEFT, 0, 0};
	return r;
}

TEST(Bpf, VectorsAndEveryReasonIsReached)
{
	std::set<int> seen;
	Loaded l;

	for (auto &v : load_all()) {
		Adapter a;

		ASSERT_EQ(dip_tables_init(l.mem(), 2), 0);
		setup(l.mem(), v);
		dip_set_node_lease_expiry(l.mem(), v.lease ? FOREVER : 0);
		for (auto &s : v.steps) {
			SCOPED_TRACE(v.file + ":" + std::to_string(s.line) + ": " + v.name + ":" + s.text);
			if (!runnable(s.frame, false))
				continue;
			if (runnable(s.frame, true)) {
				dip_result r{(uint8_t)s.verdict, (uint8_t)s.reason, 0, 0};

				if (s.verdict == DIP_LOOK ||
				    (s.reason == DIP_R_GROUP_HERE && s.frame[23] == 6))
					r = looked(l, s);
				expect_tc(l, s.dir, s.frame, r.verdict, r.reason,
					  s.released ? l.mem()->conf->mark : 0);
				seen.merge(std::set<int>{s.reason, r.reason});
			}
			if (s.dir == DIP_IN && !s.released && !adapter_reason(s.reason)) {
				dip_flow f;
				dip_result r =
					a.decide(l.view(), s.dir, s.frame.data(), s.frame.size(), 1, &f);

				expect_xdp(l, s.frame, r, f);
			}
		}
	}
	seen.insert(DIP_R_TUNNEL_STRANGER); /* the tunnel program is tested separately below */
	seen.insert(DIP_R_OWN_SOURCE);	    /* tests/net/security/forged.sh covers this one */
	seen.insert(DIP_R_RESTARTING);	    /* tests/net/services/restart-clients.sh covers this one */
	for (int r = 1; r < DIP_REASON_COUNT; r++)
		EXPECT_TRUE(seen.count(r)) << "no vector reaches " << reason_name(r);
}

TEST(Bpf, ArpFromVipGetsOnlyItsMacRewritten)
{
	Loaded l;
	auto all = load_all();

	setup(l.mem(), all.front());
	dip_set_node_lease_expiry(l.mem(), FOREVER);
	for (int op : {1, 2}) {
		Bytes in = build_frame("arp 10.77.0.100 > 10.77.0.250 smac=02:00:00:00:00:02 "
				       "dmac=02:00:00:00:00:fa op=" +
				       std::to_string(op));
		Bytes want = in;
		const uint8_t mac[6] = {3, 0x53, 0x53, 0x49, 0, 0x64};

		memcpy(&want[14 + 8], mac, 6);
		EXPECT_EQ(run_skb(l, DIP_PROG_TC_OUT, in).frame, want);
	}
	for (auto other : {"arp 10.77.0.2 > 10.77.0.100", "arp 10.77.0.100 > 10.77.0.250 hlen=8",
			   "arp 10.77.0.100 > 10.77.0.250 cut=41"}) {
		Bytes in = build_frame(other);
		Ran r = run_skb(l, DIP_PROG_TC_OUT, in);

		EXPECT_EQ(r.retval, (uint32_t)TC_ACT_UNSPEC) << other;
		EXPECT_EQ(r.frame, in) << other;
	}
}

/* The rewritten frame, including its checksum, must equal one that was built with the VIP's MAC. */
TEST(Bpf, NeighbourDiscoveryFromVipGetsOnlyItsMacRewritten)
{
	const std::string own = "02:00:00:00:00:02", vip = "03:53:53:49:00:64";
	Loaded l;

	for (auto &v : load_all())
		if (v.file.find("/nd.txt") != std::string::npos) {
			setup(l.mem(), v);
			break;
		}
	dip_set_node_lease_expiry(l.mem(), FOREVER);
	for (std::string text : {"nd [fd77::100] > [fd77::250] target=fd77::100 tells ll=",
				 "nd [fe80::2] > [ff02::1] target=fd77::100 tells ll=",
				 "nd [fd77::100] > [ff02::1:ff00:250] target=fd77::250 ll=",
				 "nd [fd77::100] > [ff02::1:ff00:250] target=fd77::250 nonce ll="}) {
		Ran r = run_skb(l, DIP_PROG_TC_OUT, build_frame(text + own));

		EXPECT_EQ(r.retval, (uint32_t)TC_ACT_UNSPEC) << text;
		EXPECT_EQ(r.frame, build_frame(text + vip)) << text;
	}
	for (std::string text : {"nd [fd77::100] > [fd77::250] target=fd77::2 tells ll=",
				 "nd [fd77::2] > [ff02::1:ff00:250] target=fd77::250 ll=",
				 "nd [fd77::2] > [fd77::100] target=fd77::2 tells ll="}) {
		Ran r = run_skb(l, DIP_PROG_TC_OUT, build_frame(text + own));

		EXPECT_EQ(r.retval, (uint32_t)TC_ACT_UNSPEC) << text << ": must be transmitted";
		EXPECT_EQ(r.frame, build_frame(text + own)) << text;
	}
}

struct DirectorMode : testing::Test {
	Loaded l;

	void SetUp() override
	{
		for (auto &v : load_all())
			if (v.name.rfind("other nodes do not reply", 0) == 0)
				setup(l.mem(), v);
		dip_set_node_lease_expiry(l.mem(), FOREVER);
	}
};

/* The rewritten frame, including its checksum, must equal a request sent from the node's own address. */
TEST_F(DirectorMode, NeighbourRequestsUseNodeAddress)
{
	const std::string nd = " > [ff02::1:ff00:250] target=fd77::250 ll=02:00:00:00:00:02";

	EXPECT_EQ(run_skb(l, DIP_PROG_TC_OUT, build_frame("arp 10.77.0.100 > 10.77.0.250")).frame,
		  build_frame("arp 10.77.0.2 > 10.77.0.250"));
	EXPECT_EQ(run_skb(l, DIP_PROG_TC_OUT, build_frame("nd [fd77::100]" + nd)).frame,
		  build_frame("nd [fd77::2]" + nd));
}

TEST_F(DirectorMode, NodeActsAsDirectorForLocalClients)
{
	Ran r = run_skb(l, DIP_PROG_TC_OUT,
			build_frame("tcp 10.77.0.2:40000 > 10.77.0.100:80 smac=02:00:00:00:00:02"));

	EXPECT_EQ(r.retval, (uint32_t)TC_ACT_REDIRECT);
	EXPECT_EQ(r.frame, build_frame("tcp 10.77.0.2:40000 > 10.77.0.100:80 smac=02:00:00:00:00:02 "
				       "dmac=02:00:00:00:00:03"));
}

TEST_F(DirectorMode, TunnelAcceptsOnlyVipTrafficFromNodes)
{
	const std::string node = " smac=aa:00:00:00:00:07", mac = " smac=02:00:00:00:00:01";
	const uint8_t token[6] = {0xaa, 0, 0, 0, 0, 7};

	dip_token_set_in(l.mem(), 1, token);
	Ran r = run_skb(l, DIP_PROG_TC_TUNNEL, build_frame("tcp 10.77.0.250:1 > 10.77.0.100:80" + node));

	EXPECT_EQ(r.retval, (uint32_t)TC_ACT_REDIRECT);
	EXPECT_EQ(r.frame, build_frame("tcp 10.77.0.250:1 > 10.77.0.100:80" + mac));
	for (std::string text :
	     {"tcp 10.77.0.250:1 > 10.77.0.100:80" + mac, "tcp 10.77.0.250:1 > 10.77.0.2:22" + node,
	      "arp 10.77.0.250 > 10.77.0.100" + node, "nd [fd77::250] > [fd77::100] target=fd77::100" + node})
		EXPECT_EQ(run_skb(l, DIP_PROG_TC_TUNNEL, build_frame(text)).retval, (uint32_t)TC_ACT_SHOT)
			<< text;
	EXPECT_EQ(stats(l).reason[DIP_IN][DIP_R_TUNNEL_STRANGER], 4u);
}

TEST(Bpf, ForeignMarkDoesNotBypassSteering)
{
	Loaded l;
	auto all = load_all();
	Bytes f = build_frame("tcp 10.77.0.250:40000 > 10.77.0.100:80");

	setup(l.mem(), all.front());
	dip_set_node_lease_expiry(l.mem(), FOREVER);
	EXPECT_EQ(run_skb(l, DIP_PROG_TC_IN, f, l.mem()->conf->mark).retval, (uint32_t)TC_ACT_UNSPEC);
	EXPECT_EQ(run_skb(l, DIP_PROG_TC_IN, f, l.mem()->conf->mark + 1).retval, (uint32_t)TC_ACT_SHOT);
}

TEST(Bpf, HoldQueueReinjectsOnlyVipTraffic)
{
	Loaded l;
	auto all = load_all();
	Bytes f = build_frame("tcp 10.77.0.250:40000 > 10.77.0.100:7000");

	setup(l.mem(), all.front());
	Ran r = run_skb(l, DIP_PROG_TC_TAP, f);
	EXPECT_EQ(r.retval, (uint32_t)TC_ACT_REDIRECT);
	EXPECT_EQ(r.mark, l.mem()->conf->mark);
	f = build_frame("tcp 10.77.0.250:40000 > 10.77.0.2:7000");
	EXPECT_EQ(run_skb(l, DIP_PROG_TC_TAP, f).retval, (uint32_t)TC_ACT_SHOT);
	f = build_frame("arp 10.77.0.250 > 10.77.0.100");
	EXPECT_EQ(run_skb(l, DIP_PROG_TC_TAP, f).retval, (uint32_t)TC_ACT_SHOT);
	/* This VIP is not assigned to any local interface. */
	dip_vip_spec nowhere{};
	nowhere.family = DIP_INET;
	nowhere.addr.a4 = htonl(0x0a4d0066);
	ASSERT_GE(dip_vip_add(l.mem(), &nowhere), 0);
	f = build_frame("tcp 10.77.0.250:40000 > 10.77.0.102:7000");
	EXPECT_EQ(run_skb(l, DIP_PROG_TC_TAP, f).retval, (uint32_t)TC_ACT_SHOT);
}

/*
 * A local packet to a VIP is redirected to ingress if this node answers for the port. Otherwise it is
 * transmitted.
 */
TEST(Bpf, LocalConnectionsToVip)
{
	Loaded l;
	auto all = load_all();
	auto ran = [&](const char *port) {
		return run_skb(l, DIP_PROG_TC_OUT,
			       build_frame(std::string("tcp 10.77.0.2:40000 > 10.77.0.100:") + port));
	};

	setup(l.mem(), all.front());
	dip_set_node_lease_expiry(l.mem(), FOREVER);
	Ran here = ran("6379");
	EXPECT_EQ(here.retval, (uint32_t)TC_ACT_REDIRECT);
	EXPECT_EQ(here.mark, l.mem()->conf->mark);
	EXPECT_EQ(ran("81").retval, (uint32_t)TC_ACT_REDIRECT) << "this node is the default responder";
	EXPECT_EQ(ran("80").retval, (uint32_t)TC_ACT_UNSPEC);
	EXPECT_EQ(ran("82").retval, (uint32_t)TC_ACT_UNSPEC);
	EXPECT_EQ(ran("80").mark, 0u);
	dip_set_node_lease_expiry(l.mem(), 0);
	EXPECT_EQ(ran("6379").retval, (uint32_t)TC_ACT_UNSPEC) << "no local delivery without a lease";
}

/* random tables and flows */

static std::string random_addr(std::mt19937 &rnd)
{
	return "10.77.0." + std::to_string(240 + rnd() % 16);
}

static void random_tables(dip_table_pointers *m, std::mt19937 &rnd)
{
	for (int port = 0; port < 400; port++) {
		uint16_t a = 1 + rnd() % 4, b = 1 + rnd() % 4;

		switch (rnd() % 4) {
		case 0:
			dip_port_slot_set_owner(m, rnd() % 2, rnd() % 2, port, a, 1, rnd() % 4 == 0);
			break;
		case 1:
			dip_port_slot_set_packet_hold(m, rnd() % 2, rnd() % 2, port, a, b, 1);
			break;
		}
	}
	for (int i = 0; i < 3000; i++) {
		dip_flow_tuple f{};

		f.vip = rnd() % 2;
		f.udp = rnd() % 2;
		f.family = DIP_INET;
		f.raddr.a4 = htonl(0x0a4d0000 + 240 + rnd() % 16);
		f.rport = 1 + rnd() % 8;
		f.lport = rnd() % 400;
		dip_flow_exception_set(m, &f, (dip_flow_state)(1 + rnd() % 3), 1 + rnd() % 4);
	}
}

static std::string random_packet(std::mt19937 &rnd, dip_dir dir)
{
	static const char *const macs[] = {"03:53:53:49:00:64", "02:00:00:00:00:02", "02:53:53:49:00:65"};
	static const char *const from[] = {"02:00:00:00:00:fa", "02:00:00:00:00:01"};
	std::string client = random_addr(rnd), vip = rnd() % 2 ? "10.77.0.100" : "10.77.0.101";
	bool udp = rnd() % 2;
	std::string remote = client + ":" + std::to_string(1 + rnd() % 8);
	std::string local = vip + ":" + std::to_string(rnd() % 400);
	std::string kind = udp ? "udp " : "tcp ";
	std::string macopts = std::string(" dmac=") + macs[rnd() % 3] + " smac=" + from[rnd() % 2];
	std::string there = dir == DIP_IN ? remote + " > " + local : local + " > " + remote;

	switch (rnd() % 16) {
	case 0: {
		std::string back = dir == DIP_IN ? local + " > " + remote : remote + " > " + local;

		return "icmp-error " + (dir == DIP_IN ? "192.0.2.1 > " + vip : vip + " > " + client) +
		       macopts + " quote " + kind + back;
	}
	case 1:
		return "icmp " + (dir == DIP_IN ? client + " > " + vip : vip + " > " + client) + macopts;
	case 2:
		return kind + there + macopts + " opts=" + std::to_string(4 * (rnd() % 10));
	case 3:
		return kind + there + macopts + " vlan=7";
	}
	return kind + there + macopts;
}

TEST(Bpf, RandomFlowsMatchUserSpace)
{
	auto all = load_all();
	std::mt19937 rnd(2026);
	Loaded l(10);
	std::set<int> seen;

	setup(l.mem(), all.front());
	random_tables(l.mem(), rnd);
	dip_set_node_lease_expiry(l.mem(), FOREVER);
	for (int i = 0; i < (getenv("FULL") ? 20000 : 3000); i++) {
		dip_dir dir = rnd() % 4 ? DIP_IN : DIP_OUT;
		std::string text = random_packet(rnd, dir);
		Bytes frame = build_frame(text);
		Adapter a;
		dip_flow f;

		if (rnd() % 8 == 0)
			frame[14 + rnd() % (frame.size() - 14)] ^= 1 << rnd() % 8;
		dip_result r = a.decide(l.view(), dir, frame.data(), frame.size(), 1, &f);
		if (f.flags & DIP_F_FRAG)
			continue; /* fragments are stateful and are tested above */
		if (r.verdict == DIP_FORWARD && r.node != 3)
			continue; /* expect_tc() assumes the MAC of node 3 */
		SCOPED_TRACE(text);
		expect_tc(l, dir, frame, r.verdict, r.reason, 0);
		if (dir == DIP_IN)
			expect_xdp(l, frame, r, f);
		seen.insert(r.reason);
		if (HasFailure())
			return;
	}
	EXPECT_GT(seen.size(), 20u) << "the random flows cover too few reasons";
}

TEST(Bpf, TruncatedFramesCauseNoError)
{
	auto all = load_all();
	std::mt19937 rnd(5);
	Loaded l;

	setup(l.mem(), all.front());
	dip_set_node_lease_expiry(l.mem(), FOREVER);
	for (auto &v : all) {
		for (auto &s : v.steps) {
			for (size_t n = 15; n < s.frame.size(); n += 1 + rnd() % 3) {
				Bytes cut(s.frame.begin(), s.frame.begin() + n);

				ASSERT_EQ(run_xdp(l, cut).err, 0);
				if (!runnable(cut, true))
					continue;
				ASSERT_EQ(run_skb(l, DIP_PROG_TC_IN, cut).err, 0);
				ASSERT_EQ(run_skb(l, DIP_PROG_TC_OUT, cut).err, 0);
			}
		}
	}
}

// ---- clock ----

TEST(Bpf, JiffiesConversionIsNeverLate)
{
	Loaded l;
	timespec t, res;
	uint64_t now, second;

	clock_gettime(CLOCK_MONOTONIC, &t);
	clock_getres(CLOCK_MONOTONIC_COARSE, &res);
	uint64_t ns = t.tv_sec * 1000000000ull + t.tv_nsec;
	ASSERT_EQ(dip_bpf_time_to_jiffies(l.d, ns, &now), 0);
	ASSERT_EQ(dip_bpf_time_to_jiffies(l.d, ns + 1000000000ull, &second), 0);
	EXPECT_LE(second - now, 1000000000ull / res.tv_nsec);
	EXPECT_GE(second - now, 1000000000ull / res.tv_nsec - 5);

	/* Test with an expired lease, then with one that expires in a second. */
	auto all = load_all();
	Bytes f = build_frame("tcp 10.77.0.250:40000 > 10.77.0.100:6379");
	setup(l.mem(), all.front());
	dip_set_node_lease_expiry(l.mem(), now);
	EXPECT_EQ(run_xdp(l, f).retval, (uint32_t)XDP_DROP);
	dip_set_node_lease_expiry(l.mem(), second);
	EXPECT_EQ(run_xdp(l, f).retval, (uint32_t)XDP_PASS);
}

// ---- pins and links ----

struct Pinned : ::testing::Test {
	std::string dir = "/sys/fs/bpf/netssi-test-" + std::to_string(getpid());
	dip_bpf *d = nullptr;

	int load(bool *reused = nullptr, unsigned bits = 6, bool clsact = false)
	{
		dip_bpf_opts o{};

		o.clsact = clsact;
		o.pin_dir = dir.c_str();
		o.flow_bits = bits;
		return dip_bpf_load(&d, &o, 2, reused);
	}
	void SetUp() override
	{
		ASSERT_EQ(unshare(CLONE_NEWNET), 0);
		ASSERT_EQ(system("ip link set lo up && ip link add v0 type veth peer name v1 && "
				 "ip link set v0 up && ip link set v1 up"),
			  0);
	}
	void TearDown() override
	{
		dip_bpf_close(d);
		EXPECT_EQ(dip_bpf_detach_and_unpin_all(dir.c_str()), 0) << dip_bpf_last_error();
		EXPECT_NE(access(dir.c_str(), F_OK), 0) << "nothing is left";
	}
	uint32_t xdp_on_v0()
	{
		LIBBPF_OPTS(bpf_xdp_query_opts, o);

		bpf_xdp_query(if_nametoindex("v0"), 0, &o);
		return o.prog_id;
	}
};

TEST_F(Pinned, RestartReusesTablesAndAttachedProgram)
{
	bool reused = true;
	int v0 = if_nametoindex("v0");

	ASSERT_EQ(load(&reused), 0) << dip_bpf_last_error();
	EXPECT_FALSE(reused);
	dip_set_node_lease_expiry(dip_bpf_get_tables(d), 4711);
	dip_port_slot_set_owner(dip_bpf_get_tables(d), 1, true, 53, 3, 9, false);
	ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_XDP, v0, 0, "xdp-v0"), 0) << dip_bpf_last_error();
	ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_TC_IN, v0, 0, "in-v0"), 0) << dip_bpf_last_error();
	ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_TC_OUT, v0, 0, "out-v0"), 0) << dip_bpf_last_error();
	uint32_t first = xdp_on_v0();
	EXPECT_NE(first, 0u);

	dip_bpf_close(d);
	d = nullptr;
	EXPECT_EQ(xdp_on_v0(), first) << "the data path must keep running without netd";

	ASSERT_EQ(load(&reused, 9), 0) << dip_bpf_last_error();
	EXPECT_TRUE(reused);
	EXPECT_EQ(dip_bpf_get_tables(d)->flow_mask, 63u) << "the pinned table's size takes precedence";
	EXPECT_EQ(dip_get_node_lease_expiry(dip_bpf_get_tables(d)), 4711u);
	EXPECT_EQ(dip_port_slot_get(dip_bpf_get_tables(d), 1, true, 53).owner, 3);
	EXPECT_EQ(xdp_on_v0(), first);
	ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_XDP, v0, 0, "xdp-v0"), 0) << dip_bpf_last_error();
	EXPECT_EQ(xdp_on_v0(), first) << "replacing the program takes the link down on some NICs";

	EXPECT_EQ(dip_bpf_detach_link(d, "xdp-v0"), 0) << dip_bpf_last_error();
	EXPECT_EQ(xdp_on_v0(), 0u);
	EXPECT_EQ(dip_bpf_detach_link(d, "xdp-v0"), -ENOENT);
}

TEST_F(Pinned, ALinkFollowsItsInterface)
{
	ASSERT_EQ(load(), 0) << dip_bpf_last_error();
	ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_XDP, if_nametoindex("v0"), 0, "xdp"), 0)
		<< dip_bpf_last_error();
	ASSERT_EQ(system("ip link del v0 && ip link add v0 type veth peer name v1 && ip link set v0 up"), 0);
	EXPECT_EQ(xdp_on_v0(), 0u);
	ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_XDP, if_nametoindex("v0"), 0, "xdp"), 0)
		<< dip_bpf_last_error();
	EXPECT_NE(xdp_on_v0(), 0u);
	EXPECT_EQ(dip_bpf_attach_prog(d, DIP_PROG_XDP, 9999, 0, "none"), -ENODEV);
}

/* Return the number of tc filters on v0 that run this program. */
static int filters(const char *where, const char *prog)
{
	std::string cmd =
		std::string("test $(tc filter show dev v0 ") + where + " | grep -c " + prog + ") -eq ";

	for (int n = 0; n < 3; n++)
		if (system((cmd + std::to_string(n)).c_str()) == 0)
			return n;
	return -1;
}

TEST_F(Pinned, KernelsWithoutTcxGetFilters)
{
	int v0 = if_nametoindex("v0");

	for (int restart = 0; restart < 2; restart++) {
		ASSERT_EQ(load(nullptr, 6, true), 0) << dip_bpf_last_error();
		ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_TC_IN, v0, 0, "in-v0"), 0) << dip_bpf_last_error();
		ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_TC_OUT, v0, 0, "out-v0"), 0)
			<< dip_bpf_last_error();
		EXPECT_EQ(filters("ingress", "dip_tc_in"), 1);
		EXPECT_EQ(filters("egress", "dip_tc_out"), 1);
		if (!restart) {
			dip_bpf_close(d);
			d = nullptr;
			EXPECT_EQ(filters("ingress", "dip_tc_in"), 1)
				<< "the filter must remain without netd";
		}
	}
	EXPECT_EQ(dip_bpf_detach_link(d, "in-v0"), 0) << dip_bpf_last_error();
	EXPECT_EQ(filters("ingress", "dip_tc_in"), 0);
	EXPECT_EQ(filters("egress", "dip_tc_out"), 1);
	EXPECT_EQ(dip_bpf_detach_link(d, "out-v0"), 0) << dip_bpf_last_error();
	EXPECT_EQ(filters("egress", "dip_tc_out"), 0);
}

TEST_F(Pinned, ToolsReadWithoutNetd)
{
	dip_bpf *ro;

	EXPECT_EQ(dip_bpf_open_tables_readonly(&ro, dir.c_str()), -ENOENT);
	EXPECT_NE(strstr(dip_bpf_last_error(), "netd"), nullptr);
	ASSERT_EQ(load(), 0) << dip_bpf_last_error();
	dip_port_slot_set_owner(dip_bpf_get_tables(d), 0, false, 80, 3, 9, false);
	dip_bpf_close(d);
	d = nullptr;
	ASSERT_EQ(dip_bpf_open_tables_readonly(&ro, dir.c_str()), 0) << dip_bpf_last_error();
	EXPECT_EQ(dip_port_slot_get(dip_bpf_get_tables(ro), 0, false, 80).owner, 3);
	dip_stats s;
	EXPECT_EQ(dip_bpf_read_total_stats(ro, &s), 0);
	dip_bpf_close(ro);
}

TEST_F(Pinned, TablesOfAnotherAbiAreReplaced)
{
	bool reused = true;
	dip_bpf *old, *ro;

	ASSERT_EQ(load(), 0) << dip_bpf_last_error();
	EXPECT_FALSE(dip_bpf_has_replaced_incompatible_tables(d));
	ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_XDP, if_nametoindex("v0"), 0, "xdp-v0"), 0)
		<< dip_bpf_last_error();
	const uint32_t first = xdp_on_v0();
	old = d;
	dip_bpf_get_tables(old)->conf->abi = DIP_ABI - 1;
	dip_set_node_lease_expiry(dip_bpf_get_tables(old), 4711);
	d = nullptr;
	/*
	 * A read-only open reports the ABI mismatch, and the lease is not written to tables of another ABI.
	 */
	EXPECT_EQ(dip_bpf_open_tables_readonly(&ro, dir.c_str()), -EPROTO);
	EXPECT_NE(strstr(dip_bpf_last_error(), "another netssi version"), nullptr);
	dip_bpf_set_lease_in_pinned_tables(dir.c_str(), 0);
	EXPECT_EQ(dip_bpf_get_tables(old)->conf->lease_expiry, 4711u);
	ASSERT_EQ(load(&reused), 0) << dip_bpf_last_error();
	EXPECT_FALSE(reused);
	EXPECT_TRUE(dip_bpf_has_replaced_incompatible_tables(d));
	EXPECT_EQ(dip_bpf_get_tables(d)->conf->abi, (unsigned)DIP_ABI);
	EXPECT_EQ(dip_bpf_get_tables(old)->conf->lease_expiry, 4711u); /* the old programs keep their lease */
	EXPECT_EQ(xdp_on_v0(), first);
	ASSERT_EQ(dip_bpf_attach_prog(d, DIP_PROG_XDP, if_nametoindex("v0"), 0, "xdp-v0"), 0)
		<< dip_bpf_last_error();
	EXPECT_NE(xdp_on_v0(), first) << "the program for the new tables must be attached";
	dip_bpf_close(old);
	ASSERT_EQ(dip_bpf_open_tables_readonly(&ro, dir.c_str()), 0)
		<< dip_bpf_last_error(); /* the new tables are pinned */
	dip_bpf_close(ro);
}

TEST_F(Pinned, IncompletePinsAreRecreated)
{
	bool reused = true;

	ASSERT_EQ(load(), 0) << dip_bpf_last_error();
	dip_bpf_close(d);
	d = nullptr;
	unlink((dir + "/dip_conf").c_str());
	ASSERT_EQ(load(&reused), 0) << dip_bpf_last_error();
	EXPECT_FALSE(reused);
}

TEST_F(Pinned, TablesOfAReleaseWithFewerMapsAreReplaced)
{
	bool reused = true;

	ASSERT_EQ(load(), 0) << dip_bpf_last_error();
	dip_bpf_close(d);
	d = nullptr;
	ASSERT_EQ(unlink((dir + "/dip_sources").c_str()), 0);
	ASSERT_EQ(load(&reused), 0) << dip_bpf_last_error();
	EXPECT_FALSE(reused);
	EXPECT_TRUE(dip_bpf_has_replaced_incompatible_tables(d));
	dip_bpf_close(d);
	d = nullptr;
	ASSERT_EQ(load(&reused), 0) << dip_bpf_last_error();
	EXPECT_TRUE(reused);
}

TEST(Bpf, PinFailureIsReported)
{
	dip_bpf_opts o{};
	dip_bpf *d = nullptr;
	char dir[] = "/tmp/netssi-pin-XXXXXX";

	ASSERT_NE(mkdtemp(dir), nullptr);
	o.pin_dir = dir;
	EXPECT_NE(dip_bpf_load(&d, &o, 2, nullptr), 0);
	EXPECT_NE(strstr(dip_bpf_last_error(), "mount -t bpf"), nullptr) << dip_bpf_last_error();
	EXPECT_NE(access(dir, F_OK), 0) << "the pin directory must be removed";
}

/*
 * Drop privileges and try to load the programs. Return 0 if the error tells the user to run as root. Call
 * this in a child process.
 */
static int load_as_nobody(const char *dir)
{
	dip_bpf_opts o{};
	dip_bpf *d;

	o.no_pin = !dir;
	o.pin_dir = dir;
	if (setresuid(65534, 65534, 65534) || !dip_bpf_load(&d, &o, 2, nullptr))
		return 1;
	return strstr(dip_bpf_last_error(), "run as root") ? 0 : 2;
}

TEST(Bpf, UnprivilegedLoadFailsCleanly)
{
	/* Any user may create directories in a BPF file system, but not in /sys/fs. */
	for (const char *dir :
	     {"/sys/fs/bpf/netssi-nobody", "/sys/fs/netssi-nobody", (const char *)nullptr}) {
		pid_t child = fork();
		int status;

		if (!child)
			_exit(load_as_nobody(dir));
		ASSERT_EQ(waitpid(child, &status, 0), child);
		EXPECT_TRUE(WIFEXITED(status));
		EXPECT_EQ(WEXITSTATUS(status), 0) << (dir ? dir : "not pinned");
		EXPECT_TRUE(!dir || access(dir, F_OK));
	}
}
