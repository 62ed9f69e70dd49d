// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the DIP target against the dip module's ingress hook, which verdicts_test.cc verifies. NFLOG rules
 * report each packet before the DIP rule, after it, and where the stack would route it. Runs in a guest.
 */
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_log.h>
#include <net/if.h>

#include <array>
#include <atomic>
#include <thread>

#include "tests/vm/dip/rig.h"
#include "userland/lib/kernel/net/nl.h"

using namespace dip_rig;

namespace {

enum Place { BEFORE, AFTER, DELIVERED, PLACES }; /* NFLOG groups */

struct Outcome {
	std::string where;
	Fate fate;
	std::array<unsigned, PLACES> seen;
};

void join_group(nl *log, int group)
{
	alignas(nlmsghdr) char request[128];
	nlmsghdr *nlh = mnl_nlmsg_put_header(request);
	auto *head = static_cast<nfgenmsg *>(mnl_nlmsg_put_extra_header(nlh, sizeof(nfgenmsg)));
	const nfulnl_msg_config_cmd bind = {NFULNL_CFG_CMD_BIND};

	nlh->nlmsg_type = NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_CONFIG;
	nlh->nlmsg_flags = NLM_F_REQUEST;
	head->res_id = htons(group);
	mnl_attr_put(nlh, NFULA_CFG_CMD, sizeof(bind), &bind);
	mnl_attr_put_u32(nlh, NFULA_CFG_QTHRESH, htonl(1));
	ASSERT_EQ(nl_talk(log, nlh, nullptr, nullptr), 0);
}

/* IP removes the Ethernet padding before PREROUTING. */
void trim(Frames &frames)
{
	for (Bytes &f : frames) {
		if (f.size() >= 34 && f[12] == 0x08 && f[13] == 0)
			f.resize(std::min<size_t>(f.size(), 14 + (f[16] << 8 | f[17])));
		else if (f.size() >= 54 && f[12] == 0x86)
			f.resize(std::min<size_t>(f.size(), 54 + (f[18] << 8 | f[19])));
	}
}

struct Target : testing::Test {
	Rig &rig = Rig::get();
	nl *log = nullptr;

	static void SetUpTestSuite()
	{
		Rig::get();
		sh("ip link set wire addrgenmode none; echo 0 >/proc/sys/net/ipv6/conf/wire/disable_ipv6; "
		   "nft 'add table inet t; add chain inet t c { type filter hook prerouting priority -100; "
		   "}; "
		   "add rule inet t c iifname wire log group 2 drop'");
	}
	void SetUp() override
	{
		ASSERT_EQ(nl_open(NETLINK_NETFILTER, 0, SOCK_NONBLOCK, &log), 0);
		for (int group : {BEFORE, AFTER, DELIVERED})
			join_group(log, group);
		rig.use(MODULE);
	}
	void TearDown() override
	{
		rig.use(0);
		nl_close(log);
	}
	/* Replaces the rules of a table in both families. The chain "steer" is defined too. */
	static void restore(const std::string &backend, const std::string &table, const std::string &rules)
	{
		for (std::string tool : {"iptables-", "ip6tables-"})
			sh("printf '*" + table + "\\n:steer - [0:0]\\n" + rules + "COMMIT\\n' | " + tool +
			   backend + "-restore");
	}
	Outcome run(From from, const Frames &frames)
	{
		auto count = [](const nlmsghdr *nlh, void *seen) -> int {
			if (nlh->nlmsg_type == (NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_PACKET))
				static_cast<unsigned *>(seen)[ntohs(
					static_cast<nfgenmsg *>(mnl_nlmsg_get_payload(nlh))->res_id)]++;
			return MNL_CB_OK;
		};
		Outcome o{"", rig.run(from, frames), {}};
		char data[8192];

		for (ssize_t n; (n = mnl_socket_recvfrom(log->sock, data, sizeof(data))) > 0;)
			mnl_cb_run(data, n, 0, 0, count, o.seen.data());
		o.fate.taken = o.seen[DELIVERED];
		trim(o.fate.sent);
		trim(o.fate.held);
		return o;
	}
	std::vector<Outcome> run_vectors();
};

/* Fragments are left out: the ingress hook always steers them, and their fate depends on earlier ones. */
std::vector<Outcome> Target::run_vectors()
{
	static const std::vector<steer::Vector> all = steer::load_all();
	std::vector<Outcome> outcomes;

	for (auto &v : all) {
		rig.tables(v);
		for (auto &s : v.steps) {
			const From from = s.released	    ? From::QUEUE
					  : s.dir == DIP_IN ? From::WIRE
							    : From::STACK;
			dip_flow flow;

			steer::Adapter().decide(rig.view(), DIP_IN, s.frame.data(), s.frame.size(), 1, &flow);
			if (s.frame.size() < 20 || flow.flags & DIP_F_FRAG)
				continue;
			outcomes.push_back(run(from, {summed(s.frame)}));
			outcomes.back().where = v.file + ":" + std::to_string(s.line) + ":" + s.text;
		}
	}
	return outcomes;
}

const std::string LOGGED = "-A PREROUTING -j NFLOG --nflog-group 0\\n"
			   "-A PREROUTING -j steer\\n"
			   "-A PREROUTING -j NFLOG --nflog-group 1\\n";
const std::string STEERED = LOGGED + "-A steer -j DIP\\n";
const std::string SKIPPED = LOGGED + "-A steer -j ACCEPT\\n-A steer -j DIP\\n";

TEST_F(Target, Vectors)
{
	const std::vector<Outcome> plain = run_vectors();
	const struct {
		std::string backend, table, rules;
	} rulesets[] = {{"nft", "raw", STEERED}, {"legacy", "mangle", STEERED}, {"nft", "mangle", SKIPPED}};

	ASSERT_GT(plain.size(), 200u);
	for (auto &r : rulesets) {
		unsigned taken_later = 0;

		restore(r.backend, r.table, r.rules);
		const std::vector<Outcome> got = run_vectors();
		restore(r.backend, r.table, "");
		for (size_t i = 0; i < plain.size(); i++) {
			SCOPED_TRACE(r.backend + ", " + r.table + ", " + plain[i].where);
			EXPECT_EQ(got[i].fate, plain[i].fate);
			EXPECT_EQ(got[i].seen[AFTER], r.rules == STEERED ? got[i].seen[DELIVERED] : 0);
			taken_later += got[i].seen[BEFORE] > got[i].seen[DELIVERED];
		}
		printf("%s, %s: %zu frames, %u of them dropped, forwarded or held in PREROUTING\n",
		       r.backend.c_str(), r.table.c_str(), got.size(), taken_later);
		EXPECT_GT(taken_later, 50u);
	}
}

/* Returns 10 frames for this node and 10 for another. */
Frames mixed_frames()
{
	Frames frames;

	for (int i = 0; i < 20; i++)
		frames.push_back(summed(steer::build_frame("tcp 10.77.0.250:40000 > 10.77.0.100:" +
							   std::to_string(i & 1 ? 6379 : 80))));
	return frames;
}

TEST_F(Target, RulesChangeUnderTraffic)
{
	const Frames frames = mixed_frames();
	std::atomic<bool> over{false};
	unsigned deferred = 0;

	rig.tables(vector_of("ipv4"));
	std::thread changes([&] {
		for (std::string backend : {"nft", "legacy"})
			for (const std::string &rules :
			     {STEERED, std::string(), SKIPPED, STEERED, std::string()})
				restore(backend, "raw", rules);
		over = true;
	});
	while (!over) {
		const Outcome o = run(From::WIRE, frames);

		EXPECT_EQ(o.seen[DELIVERED], 10u);
		deferred += o.seen[BEFORE] == 20;
	}
	changes.join();
	EXPECT_GT(deferred, 0u);
	EXPECT_EQ(run(From::WIRE, frames).seen[DELIVERED], 10u);
}

/* With the tc programs alone, the rule has no effect. */
TEST_F(Target, TheDataPathChangesUnderARule)
{
	const Frames frames = mixed_frames();
	std::atomic<bool> over{false};

	rig.tables(vector_of("ipv4"));
	rig.use(TC);
	restore("nft", "raw", STEERED);
	std::thread changes([&] {
		for (int i = 0; i < 10; i++) {
			EXPECT_EQ(dip_module_attach_device(rig.bpf, rig.wire, SSI_DIP_INTERFACE), 0);
			EXPECT_EQ(dip_module_detach_device(rig.wire), 0);
		}
		over = true;
	});
	do {
		EXPECT_EQ(run(From::WIRE, frames).seen[DELIVERED], 10u);
	} while (!over);
	changes.join();
	EXPECT_EQ(run(From::WIRE, frames).seen[AFTER], 10u);
	restore("nft", "raw", "");
}

/* A macvlan device may take a frame past this namespace's PREROUTING, so the ingress hook must steer it. */
TEST_F(Target, NotBelowAnotherDevice)
{
	rig.tables(vector_of("ipv4"));
	restore("nft", "raw", STEERED);
	EXPECT_EQ(run(From::WIRE, mixed_frames()).seen[BEFORE], 20u);
	sh("ip link add upper link wire type macvlan");
	EXPECT_EQ(run(From::WIRE, mixed_frames()).seen[BEFORE], 10u);
	sh("ip link del upper");
	restore("nft", "raw", "");
}

/* With br_netfilter, a frame passes PREROUTING before the bridge's ingress hook, and not again after it. */
TEST_F(Target, NotAfterBridgeNetfilter)
{
	rig.tables(vector_of("ipv4"));
	rig.use(0);
	restore("nft", "raw", STEERED);
	sh("ip link add name br0 up type bridge mcast_snooping 0 nf_call_iptables 1 && ip link set wire "
	   "master br0");
	ASSERT_EQ(dip_module_attach_device(rig.bpf, if_nametoindex("br0"), SSI_DIP_INTERFACE), 0);
	EXPECT_EQ(run(From::WIRE, mixed_frames()).fate.counted["in REMOTE"], 10u);
	sh("ip link del br0");
	restore("nft", "raw", "");
}

} // namespace
