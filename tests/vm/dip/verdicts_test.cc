// SPDX-License-Identifier: GPL-2.0
/*
 * Sends the same frames through dip_steer() and through each data path on a real device. All must count the
 * same reason and deliver, transmit and hold the same frames. PACKETS=N and SEED=N control the random
 * packets.
 *
 * By default the test compares XDP plus tc with tc alone. With DIP_MODULE=1 it compares XDP plus tc with
 * the module, and with tc and the module attached together.
 */
#include <gtest/gtest.h>

#include <arpa/inet.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <set>
#include <tuple>

#include "tests/vm/dip/rig.h"

using namespace dip_rig;

namespace {

std::vector<int> paths()
{
	return with_module() ? std::vector<int>{XDP | TC, MODULE} : std::vector<int>{XDP | TC, TC};
}

bool is_tagged(const Bytes &f)
{
	return (f[12] == 0x81 && f[13] == 0) || (f[12] == 0x88 && f[13] == 0xa8);
}

/*
 * A device rejects frames shorter than an Ethernet header, and the kernel drops frames that end at the VLAN
 * tag.
 */
bool can_travel(const Bytes &f)
{
	return f.size() >= 14 && (!is_tagged(f) || f.size() >= 20);
}

struct Decision {
	dip_result r;
	dip_flow flow;
};

/* On ingress, the kernel strips the outer VLAN tag before the hooks run. */
Decision decide(const Rig &rig, dip_dir dir, Bytes frame)
{
	Decision d;

	if (dir == DIP_IN && is_tagged(frame))
		frame.erase(frame.begin() + 12, frame.begin() + 16);
	d.r = steer::Adapter().decide(rig.view(), dir, frame.data(), frame.size(), 1, &d.flow);
	return d;
}

/*
 * Returns false if the final verdict depends on a socket lookup or on neighbour discovery handling in the
 * data path.
 */
bool is_final(const Decision &d, dip_dir dir)
{
	if (dir == DIP_OUT)
		return !(d.flow.flags & DIP_F_ND);
	return d.r.verdict != DIP_LOOK && d.r.reason != DIP_R_GROUP_HERE && d.r.reason != DIP_R_FLOW_HERE &&
	       !(d.flow.flags & DIP_F_ND);
}

uint64_t counted(const Fate &f, dip_dir dir, int reason)
{
	auto it = f.counted.find((dir == DIP_IN ? "in " : "out ") + std::string(steer::reason_name(reason)));

	return it == f.counted.end() ? 0 : it->second;
}

// ---- vectors ----

struct Seen {
	std::string where;
	Fate fate;
	bool host;
};

/* The module steers a fragmented datagram only after reassembly, which module_test.cc covers. */
bool is_reassembled(const Rig &rig, const steer::Step &s)
{
	Decision d = decide(rig, DIP_IN, s.frame);

	return d.flow.flags & DIP_F_FRAG && !d.flow.malformed && d.r.verdict != DIP_PASS &&
	       d.r.reason != DIP_R_LEASE_EXPIRED && !s.released;
}

std::vector<Seen> run_vectors(Rig &rig, int path)
{
	static const std::vector<steer::Vector> all = steer::load_all();
	std::vector<Seen> seen;

	rig.use(path);
	for (auto &v : all) {
		rig.tables(v);
		for (auto &s : v.steps) {
			Seen one{v.file + ":" + std::to_string(s.line) + ":" + s.text, {}, false};

			if (!can_travel(s.frame) || (with_module() && is_reassembled(rig, s)))
				continue;
			one.fate = rig.run(s.released	     ? From::QUEUE
					   : s.dir == DIP_IN ? From::WIRE
							     : From::STACK,
					   {summed(s.frame)});
			rig.last_taken(&one.host);
			Decision d = decide(rig, s.dir, s.frame);
			bool silent = s.dir == DIP_OUT && s.verdict == DIP_PASS;

			if (path != (TC | MODULE) && !s.released && !silent && is_final(d, s.dir) &&
			    s.reason != DIP_R_VLAN_DEEP) {
				EXPECT_EQ(counted(one.fate, s.dir, s.reason), 1u)
					<< "path " << path << ", " << one.where << ": " << one.fate;
			}
			seen.push_back(one);
		}
	}
	return seen;
}

TEST(Verdicts, Vectors)
{
	Rig &rig = Rig::get();
	std::vector<Seen> first = run_vectors(rig, paths()[0]), other = run_vectors(rig, paths()[1]);

	ASSERT_EQ(first.size(), other.size());
	for (size_t i = 0; i < first.size(); i++) {
		EXPECT_EQ(first[i].fate, other[i].fate) << first[i].where;
		EXPECT_EQ(first[i].host, other[i].host) << first[i].where;
	}
	EXPECT_GT(first.size(), 200u);
	printf("%zu frames of vectors\n", first.size());
	if (!with_module())
		return;
	/*
	 * While the data path is being switched, a packet passes through both. The only allowed differences
	 * are that it is counted twice, and that an ICMP error forwarded to the other backends of a port is
	 * sent twice.
	 */
	other = run_vectors(rig, TC | MODULE);
	for (size_t i = 0; i < first.size(); i++) {
		Frames &sent = other[i].fate.sent;

		other[i].fate.counted = first[i].fate.counted;
		if (first[i].where.find("icmp-error") != std::string::npos)
			sent.erase(std::unique(sent.begin(), sent.end()), sent.end());
		if (first[i].where.find("released") == std::string::npos) {
			EXPECT_EQ(first[i].fate, other[i].fate) << "both at once, " << first[i].where;
		}
	}
}

// ---- random tables, random frames ----

constexpr unsigned PORTS = 400, ROUND = 50000;
constexpr unsigned GROUP_PORT = 8001, GROUP_PORTS = 7; /* as in vectors/groups.txt */

unsigned long setting(const char *name, unsigned long otherwise)
{
	return getenv(name) ? strtoul(getenv(name), nullptr, 0) : otherwise;
}

/* A frame template in test vector syntax, with the offsets of the client address and the ports. */
struct Mould {
	dip_dir dir;
	Bytes frame;
	std::vector<size_t> client; /* offsets of the address's last byte */
	size_t rport = 0, lport = 0;
};

size_t place_of(const Bytes &f, const Bytes &what, size_t from = 14)
{
	auto at = std::search(f.begin() + from, f.end(), what.begin(), what.end());

	return at == f.end() ? 0 : at - f.begin();
}

Mould mould(dip_dir dir, const std::string &text)
{
	Mould m{dir, steer::build_frame(text), {}};

	for (size_t at = 13; (at = place_of(m.frame, {0x00, 0xfa}, at + 1));)
		m.client.push_back(at + 1);
	m.rport = place_of(m.frame, {0xab, 0xcd});
	m.lport = place_of(m.frame, {0xbc, 0xde});
	return m;
}

void add_moulds(std::vector<Mould> &all, const std::string &vip, const std::string &client, bool six)
{
	std::string local = vip + ":0xbcde", remote = client + ":0xabcd";
	std::string in = remote + " > " + local, out = local + " > " + remote;

	for (std::string kind : {"tcp ", "udp "}) {
		for (std::string more :
		     {"", "", "", "", " syn", " payload=100", " vlan=7", six ? " ext=hbh,dst" : " opts=12"}) {
			all.push_back(mould(DIP_IN, kind + in + more));
			all.push_back(mould(DIP_IN, kind + in + more));
			all.push_back(mould(DIP_OUT, kind + out + more));
		}
		all.push_back(mould(DIP_OUT, kind + in)); /* a local program connects to the VIP */
		all.push_back(mould(DIP_OUT, kind + in + " syn"));
		all.push_back(mould(DIP_IN, "icmp-error " + client + " > " + vip + " quote " + kind + out));
		all.push_back(mould(DIP_OUT, "icmp-error " + vip + " > " + client + " quote " + kind + in));
	}
	all.push_back(mould(DIP_IN, "icmp " + client + " > " + vip));
	all.push_back(mould(DIP_OUT, "icmp " + vip + " > " + client));
	all.push_back(mould(DIP_IN, "ip " + client + " > " + vip + " proto=132 payload=20"));
}

void random_tables(Rig &rig, std::mt19937 &rnd, bool front)
{
	steer::Vector v = vector_of("groups");
	const uint16_t nodes[] = {1, 2, 3, 4};

	v.tables.push_back("vip fd77::100 03:53:53:49:00:64");
	if (front)
		v.tables.insert(v.tables.end(),
				{"front 10.77.0.101 10.77.0.2", "front fd77::100 fd77::2 speaks"});
	for (std::string node : {"1", "2", "3"})
		v.tables.push_back("peer " + node + " 02:00:00:00:00:0" + node);
	for (unsigned port = 0; port < PORTS; port++) {
		for (std::string vip : {"10.77.0.100", "10.77.0.101", "fd77::100"}) {
			std::string slot = vip + (rnd() % 2 ? " tcp " : " udp ") + std::to_string(port) + " ";
			std::string a = std::to_string(1 + rnd() % 4), b = std::to_string(1 + rnd() % 4);
			std::string client = vip[0] == 'f' ? "[fd77::f" + a + "]:" : "10.77.0.24" + a + ":";
			const char *const states[] = {" node ", " hold ", " drop "};

			if (rnd() % 4 == 0)
				v.tables.push_back("move " + slot + a + " " + b);
			else if (rnd() % 4)
				v.tables.push_back("own " + slot + a + (rnd() % 4 ? "" : " releasing"));
			if (rnd() % 2)
				v.tables.push_back("flow " + slot + client + a + states[rnd() % 3] + b);
		}
	}
	rig.tables(v);
	dip_assign_default_responders(rig.mem, nodes, 4);
}

void put16(Bytes &f, size_t at, unsigned value)
{
	f[at] = value >> 8;
	f[at + 1] = value;
}

Bytes random_frame(const Mould &m, std::mt19937 &rnd)
{
	static const uint8_t own[6] = {2, 0, 0, 0, 0, 2}, other_vip[6] = {2, 0x53, 0x53, 0x49, 0, 0x65};
	bool group = rnd() % 8 == 0;
	uint8_t client = 240 + rnd() % 5;
	Bytes f = m.frame;

	if (m.dir == DIP_IN && rnd() % 3 == 0)
		memcpy(&f[0], rnd() % 4 ? own : other_vip, 6);
	if (m.dir == DIP_OUT || rnd() % 4 == 0)
		f[11] = m.dir == DIP_OUT ? 2 : 1 + rnd() % 3;
	for (size_t at : m.client)
		f[at] = client;
	if (m.rport) {
		put16(f, m.rport, 1 + rnd() % 4);
		put16(f, m.lport, group ? GROUP_PORT + rnd() % GROUP_PORTS : rnd() % PORTS);
	}
	if (rnd() % 8 == 0)
		f[18 + rnd() % (f.size() - 18)] ^= 1 << rnd() % 8;
	else if (rnd() % 32 == 0)
		f[14 + rnd() % 4] ^= !is_tagged(f) << rnd() % 8;
	else if (rnd() % 32 == 0)
		f.resize(20 + rnd() % (f.size() - 20));
	return summed(f);
}

/* A batch of frames with the same dip_steer() result, so that the counters verify every frame in it. */
struct Heap {
	Decision decision;
	Frames frames;
	Fate fate;
};
using Heaps = std::map<std::tuple<dip_dir, int, int, int>, Heap>;

Heaps random_heaps(const Rig &rig, const std::vector<Mould> &moulds, std::mt19937 &rnd, unsigned n)
{
	std::set<std::string> asked;
	Heaps heaps;

	while (n) {
		const Mould &m = moulds[rnd() % moulds.size()];
		Bytes f = random_frame(m, rnd);
		Decision d = decide(rig, m.dir, f);
		std::string flow((const char *)&d.flow.raddr, 16);

		/*
		 * Skip fragments and repeated backend lookups for a flow, whose handling depends on earlier
		 * packets and on timing.
		 */
		if (d.flow.flags & DIP_F_FRAG ||
		    (m.dir == DIP_IN && d.r.reason == DIP_R_GROUP_FIRST &&
		     !asked.insert(flow + std::to_string(d.flow.rport << 16 | d.flow.lport)).second))
			continue;
		Heap &h = heaps[{m.dir, d.r.reason, d.r.node | d.r.also << 16, d.flow.flags}];

		h.decision = d;
		h.frames.push_back(std::move(f));
		n--;
	}
	return heaps;
}

void expect_as_decided(dip_dir dir, const Heap &h)
{
	const dip_result &r = h.decision.r;
	size_t n = h.frames.size();

	if (!is_final(h.decision, dir) || (dir == DIP_OUT && r.verdict == DIP_PASS))
		return;
	EXPECT_EQ(counted(h.fate, dir, r.reason), n);
	if (dir == DIP_OUT) {
		EXPECT_TRUE(r.verdict == DIP_ACCEPT ? h.fate.sent.size() + h.fate.taken == n
						    : h.fate.sent.empty());
		return;
	}
	EXPECT_EQ(h.fate.taken, r.verdict == DIP_ACCEPT || r.verdict == DIP_PASS ? n : 0);
	EXPECT_EQ(h.fate.sent.size(), r.verdict == DIP_FORWARD || (r.also && r.also <= 3) ? n : 0);
	EXPECT_EQ(h.fate.held.size(), r.verdict == DIP_HOLD ? n : 0);
}

TEST(Verdicts, RandomPackets)
{
	unsigned long packets = setting("PACKETS", 20000), seed = setting("SEED", 2026);
	std::vector<Mould> moulds;
	std::mt19937 rnd(seed);
	Rig &rig = Rig::get();
	std::set<int> reasons;

	add_moulds(moulds, "10.77.0.100", "10.77.0.250", false);
	add_moulds(moulds, "10.77.0.101", "10.77.0.250", false);
	add_moulds(moulds, "[fd77::100]", "[fd77::fa]", true);
	for (unsigned long done = 0; done < packets && !HasFailure(); done += ROUND) {
		random_tables(rig, rnd, done / ROUND % 2 == 0);
		Heaps heaps = random_heaps(rig, moulds, rnd, std::min<unsigned long>(ROUND, packets - done));

		for (int path : paths()) {
			rig.use(path);
			for (auto &[key, h] : heaps) {
				dip_dir dir = std::get<0>(key);
				Fate fate = rig.run(dir == DIP_IN ? From::WIRE : From::STACK, h.frames);

				SCOPED_TRACE(testing::Message()
					     << "SEED=" << seed << ", path " << path << ", "
					     << h.frames.size() << (dir == DIP_IN ? " in, " : " out, ")
					     << steer::reason_name(h.decision.r.reason) << ": " << fate);
				if (path != paths()[0]) {
					EXPECT_EQ(fate, h.fate);
				}
				h.fate = std::move(fate);
				expect_as_decided(dir, h);
				reasons.insert(h.decision.r.reason);
			}
		}
	}
	EXPECT_GT(reasons.size(), 35u) << "the random packets cover too few reasons";
	printf("%lu packets, %zu reasons\n", packets, reasons.size());
}

} // namespace
