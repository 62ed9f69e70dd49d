// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the rules for port claims: when a node acquires, keeps or is refused a port, and how socket events
 * are interpreted.
 */
#include <errno.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <string.h>

extern "C" {
#include "userland/netd/claims/claims_rules.h"
}

namespace {

constexpr uint32_t SELF = 2, OTHER = 3, THIRD = 4;

ipaddr addr(const char *text)
{
	ipaddr a = {};

	EXPECT_TRUE(ipaddr_parse(text, &a)) << text;
	return a;
}

/* ---- a port of a VIP ---- */

port_claim_decision_input free_port()
{
	port_claim_decision_input p = {};

	p.self = SELF;
	return p;
}

/* Adds a local application socket that is bound to the port. */
port_claim_decision_input bound(port_claim_decision_input p)
{
	p.bound = true;
	return p;
}

port_claim_decision_input claimed_by(uint32_t node)
{
	port_claim_decision_input p = free_port();

	p.claimed = true;
	p.owner = node;
	p.claim.node = node;
	p.claim.state = PORT_OWNED;
	return p;
}

/* Returns a port that is being migrated between two nodes. */
port_claim_decision_input held(uint32_t from, uint32_t to)
{
	port_claim_decision_input p = claimed_by(from);

	p.claim.state = PORT_HOLD;
	p.claim.next = to;
	return p;
}

port_claim_decision_input pinned_to(uint32_t node, bool dead)
{
	port_claim_decision_input p = claimed_by(node);

	p.claim.flags = PORT_PINNED;
	if (dead)
		p.owner = 0;
	return p;
}

enum claims_verdict rule(const port_claim_decision_input &p)
{
	return claims_decide_take_renew_or_release(&p);
}

TEST(ClaimsPort, FirstListenerWins)
{
	EXPECT_EQ(CLAIMS_LEAVE, rule(free_port()));
	EXPECT_EQ(CLAIMS_TAKE, rule(bound(free_port())));
	EXPECT_EQ(CLAIMS_RENEW, rule(bound(claimed_by(SELF))));
	EXPECT_EQ(CLAIMS_LOST, rule(bound(claimed_by(OTHER))));
	EXPECT_EQ(CLAIMS_LEAVE, rule(claimed_by(OTHER)));
}

TEST(ClaimsPort, ReleasedWithoutListener)
{
	port_claim_decision_input p = claimed_by(SELF);

	EXPECT_EQ(CLAIMS_END_SERVED, rule(p));
	p.claim.flags = PORT_SOURCE;
	EXPECT_EQ(CLAIMS_END_OUTGOING, rule(p));
	p.claim.flags = 0;
	p.local = true;
	EXPECT_EQ(CLAIMS_END, rule(p)) << "a loopback port has no remote connections";
	p.claim_moves = true;
	EXPECT_EQ(CLAIMS_LEAVE, rule(p)) << "the target may not have claimed the loopback port yet";
	p.claim_moves = false;
	p.unreplaced = true;
	EXPECT_EQ(CLAIMS_RECHECK, rule(p)) << "the target's claim may follow the end of the migration";
}

TEST(ClaimsPort, KeptWhileSocketsAreUnknown)
{
	for (uint8_t flags : {0, PORT_SOURCE}) {
		for (bool local : {false, true}) {
			port_claim_decision_input p = claimed_by(SELF);

			p.claim.flags = flags;
			p.local = local;
			p.unread = true;
			EXPECT_EQ(CLAIMS_LEAVE, rule(p));
		}
	}
}

TEST(ClaimsPort, PinnedPortIsKept)
{
	EXPECT_EQ(CLAIMS_LEAVE, rule(pinned_to(SELF, false)));
	EXPECT_EQ(CLAIMS_LEAVE, rule(bound(pinned_to(SELF, false))));
	EXPECT_EQ(CLAIMS_LOST, rule(bound(pinned_to(OTHER, false))));
}

TEST(ClaimsPort, RejoinedNodeReclaimsPinnedPort)
{
	EXPECT_EQ(CLAIMS_RETAKE, rule(pinned_to(SELF, true)));
	EXPECT_EQ(CLAIMS_RETAKE, rule(bound(pinned_to(SELF, true))));
	EXPECT_EQ(CLAIMS_LEAVE, rule(pinned_to(OTHER, true)));
	EXPECT_EQ(CLAIMS_LOST, rule(bound(pinned_to(OTHER, true)))) << "the port is reserved for its node";
}

TEST(ClaimsPort, UntouchedDuringMigration)
{
	port_claim_decision_input source = claimed_by(SELF), target = held(OTHER, SELF);

	source.claim_moves = true;
	EXPECT_EQ(CLAIMS_LEAVE, rule(source)) << "the sockets migrate before the claim";
	EXPECT_EQ(CLAIMS_LEAVE, rule(held(SELF, OTHER)));
	EXPECT_EQ(CLAIMS_LEAVE, rule(bound(held(SELF, OTHER))));
	EXPECT_EQ(CLAIMS_LEAVE, rule(bound(target))) << "restored before the port is here";
	EXPECT_EQ(CLAIMS_LOST, rule(bound(held(OTHER, THIRD)))) << "the port migrates to another node";
}

TEST(ClaimsPort, SourceSocketIsLeftToMigration)
{
	port_claim_decision_input p = bound(claimed_by(OTHER));

	p.sock_moves = true;
	EXPECT_EQ(CLAIMS_LEAVE, rule(p));
}

TEST(ClaimsPort, HeldUntilCheckpointEnds)
{
	port_claim_decision_input p = held(SELF, SELF);

	p.claim_busy = true;
	EXPECT_FALSE(claims_checkpoint_port_hold_is_stale(&p));
	EXPECT_EQ(CLAIMS_LEAVE, rule(p));
	EXPECT_EQ(CLAIMS_LEAVE, rule(bound(p)));
	p.claim_busy = false;
	EXPECT_TRUE(claims_checkpoint_port_hold_is_stale(&p));
	EXPECT_EQ(CLAIMS_END_SERVED, rule(p));
	EXPECT_EQ(CLAIMS_RENEW, rule(bound(p)));
}

/* ---- the result for a program that waits for its claim ---- */

int answer(const port_claim_decision_input &p, bool lent_used = false)
{
	return claims_decide_bind_result(&p, lent_used);
}

TEST(ClaimsAnswer, WaitsUntilTheOutcomeIsKnown)
{
	port_claim_decision_input p = bound(free_port());

	EXPECT_EQ(EINPROGRESS, answer(p));
	p = bound(claimed_by(SELF));
	p.opening = true;
	EXPECT_EQ(EINPROGRESS, answer(p)) << "the default responder would still reset clients";
	p.opening = false;
	EXPECT_EQ(0, answer(p));
}

TEST(ClaimsAnswer, RefusesPortOfAnotherNode)
{
	EXPECT_EQ(EADDRINUSE, answer(bound(claimed_by(OTHER))));
	EXPECT_EQ(EADDRINUSE, answer(bound(free_port()), true))
		<< "a program uses the port as its source port";
}

TEST(ClaimsAnswer, AllowsRestoredSocket)
{
	port_claim_decision_input p = bound(claimed_by(OTHER));

	EXPECT_EQ(0, answer(bound(held(OTHER, SELF))));
	p.sock_strange = true;
	EXPECT_EQ(0, answer(p));
	p.sock_strange = false;
	p.sock_moves = true;
	EXPECT_EQ(0, answer(p));
}

/*
 * A program whose claim succeeds must not lose its socket afterwards, and a refused program must not keep
 * the port.
 */
TEST(ClaimsAnswer, ConsistentWithPortVerdict)
{
	for (unsigned int bits = 0; bits < 1 << 10; bits++) {
		port_claim_decision_input p = bound(free_port());

		p.claimed = bits & 1;
		if (p.claimed) {
			p.owner = bits & 2 ? SELF : OTHER;
			p.claim.node = p.owner;
			p.claim.state = bits & 4 ? PORT_HOLD : PORT_OWNED;
			p.claim.next = bits & 4 ? bits & 8 ? SELF : THIRD : 0;
			p.claim.flags = bits & 16 ? PORT_PINNED : 0;
		}
		p.claim_busy = bits & 32;
		p.claim_moves = bits & 64;
		p.sock_moves = bits & 128;
		p.opening = bits & 256;
		p.unread = bits & 512;
		EXPECT_EQ(rule(p) == CLAIMS_LOST, answer(p) == EADDRINUSE) << bits;
		EXPECT_EQ(rule(p) == CLAIMS_TAKE || (p.owner == SELF && p.opening), answer(p) == EINPROGRESS)
			<< bits;
	}
}

/* ---- the claim record of a socket ---- */

claims_listening_socket sock(const char *text, uint16_t port, uint8_t proto = IPPROTO_TCP)
{
	claims_listening_socket s = {};

	s.addr = addr(text);
	s.loopback = ipaddr_loopback(&s.addr);
	s.port = port;
	s.proto = proto;
	s.pid = 77;
	strcpy(s.comm, "server");
	strcpy(s.app, "web");
	return s;
}

TEST(ClaimsValue, KeepsFieldsUnrelatedToSocket)
{
	claims_listening_socket s = sock("::", 80);
	port_claim_record v = {};

	v.since_ms = 5;
	v.share = 6;
	v.state = PORT_HOLD;
	v.next = SELF;
	v.addr[0] = 10;
	v.flags = PORT_SOURCE | PORT_TOLD;
	claims_fill_claim_from_socket(&v, &s, SELF);
	EXPECT_EQ(5u, v.since_ms);
	EXPECT_EQ(6u, v.share);
	EXPECT_EQ(PORT_OWNED, v.state);
	EXPECT_EQ(0u, v.next);
	EXPECT_EQ(0u, v.addr[0]);
	EXPECT_EQ(SELF, v.node);
	EXPECT_EQ(77u, v.pid);
	EXPECT_STREQ("web", v.app);
	EXPECT_EQ(0u, v.flags) << "the source port has become a listening port";
}

TEST(ClaimsValue, UdpSocketKeepsSourceFlag)
{
	claims_listening_socket s = sock("10.0.0.9", 5000, IPPROTO_UDP);
	port_claim_record v = {};

	v.flags = PORT_SOURCE;
	claims_fill_claim_from_socket(&v, &s, SELF);
	EXPECT_EQ(PORT_SOURCE, v.flags);
	EXPECT_EQ(0, memcmp(v.addr, s.addr.addr, 4));
}

/* ---- the ports that a socket covers ---- */

bool covers(const claims_listening_socket &s, const char *vip, uint16_t port = 80,
	    uint8_t proto = IPPROTO_TCP)
{
	port_claim_key k = {};
	ipaddr a = addr(vip);

	k.proto = proto;
	k.port = port;
	return claims_decide_socket_covers_port(&s, &k, &a, SELF);
}

TEST(ClaimsSocket, CoversItsAddresses)
{
	claims_listening_socket six = sock("::", 80), only6 = six;

	only6.only6 = true;
	EXPECT_TRUE(covers(sock("0.0.0.0", 80), "10.0.0.9"));
	EXPECT_FALSE(covers(sock("0.0.0.0", 80), "fd00::9"));
	EXPECT_TRUE(covers(six, "10.0.0.9"));
	EXPECT_TRUE(covers(six, "fd00::9"));
	EXPECT_FALSE(covers(only6, "10.0.0.9"));
	EXPECT_TRUE(covers(only6, "fd00::9"));
	EXPECT_TRUE(covers(sock("10.0.0.9", 80), "10.0.0.9"));
	EXPECT_FALSE(covers(sock("10.0.0.8", 80), "10.0.0.9"));
	EXPECT_FALSE(covers(sock("0.0.0.0", 81), "10.0.0.9"));
	EXPECT_FALSE(covers(sock("0.0.0.0", 80, IPPROTO_UDP), "10.0.0.9"));
}

TEST(ClaimsSocket, LoopbackSocketIsNodeLocal)
{
	claims_listening_socket s = sock("127.0.0.1", 80), all = sock("0.0.0.0", 80);
	port_claim_key k = {};

	k.vip = PORT_VIP_LOCAL;
	k.proto = IPPROTO_TCP;
	k.port = 80;
	k.node = SELF;
	EXPECT_TRUE(claims_decide_socket_covers_port(&s, &k, NULL, SELF));
	EXPECT_FALSE(claims_decide_socket_covers_port(&all, &k, NULL, SELF));
	k.node = OTHER;
	EXPECT_FALSE(claims_decide_socket_covers_port(&s, &k, NULL, SELF));
	k.vip = 0;
	EXPECT_FALSE(claims_decide_socket_covers_port(&s, &k, NULL, SELF)) << "there is no such address";
}

dip_event event(const char *text, uint8_t proto = IPPROTO_TCP, uint8_t flags = 0)
{
	ipaddr a = addr(text);
	dip_event ev = {};

	ev.type = proto == IPPROTO_TCP ? DIP_EV_LISTEN : DIP_EV_BIND;
	ev.family = a.family;
	ev.proto = proto;
	ev.flags = flags;
	ev.port = 80;
	ev.cookie = 12;
	ev.pid = 77;
	ev.addr = ipaddr_dip(&a);
	memset(ev.comm, 'x', sizeof(ev.comm)); /* not NUL-terminated */
	return ev;
}

TEST(ClaimsSocket, CreatedFromEvent)
{
	dip_event ev = event("10.0.0.9");
	claims_listening_socket s;

	ASSERT_TRUE(claims_parse_listener_from_socket_event(&ev, NULL, false, &s));
	EXPECT_TRUE(covers(s, "10.0.0.9"));
	EXPECT_EQ(12u, s.cookie);
	EXPECT_EQ(77u, s.pid);
	EXPECT_EQ(sizeof(s.comm) - 1, strlen(s.comm));
	EXPECT_FALSE(s.resolve);
	ASSERT_TRUE(claims_parse_listener_from_socket_event(&ev, NULL, true, &s));
	EXPECT_EQ(0u, s.pid) << "the PID belongs to another namespace";
	EXPECT_TRUE(s.resolve);
	ev = event("::1");
	ASSERT_TRUE(claims_parse_listener_from_socket_event(&ev, NULL, false, &s));
	EXPECT_TRUE(s.loopback);
}

TEST(ClaimsSocket, NoIPv4UntilKnownDualStack)
{
	dip_event ev = event("::");
	claims_listening_socket s, asked = sock("::", 80);

	ASSERT_TRUE(claims_parse_listener_from_socket_event(&ev, NULL, false, &s));
	EXPECT_FALSE(covers(s, "10.0.0.9"));
	EXPECT_TRUE(covers(s, "fd00::9"));
	EXPECT_TRUE(s.resolve);
	asked.expected_ms = 1;
	ASSERT_TRUE(claims_parse_listener_from_socket_event(&ev, &asked, false, &s));
	EXPECT_TRUE(covers(s, "10.0.0.9")) << "the claim request showed a dual-stack socket";
	EXPECT_FALSE(s.resolve);
	EXPECT_EQ(0u, s.expected_ms);
}

TEST(ClaimsSocket, IgnoresEphemeralClientSocket)
{
	dip_event ev = event("0.0.0.0", IPPROTO_UDP, DIP_EV_EPHEMERAL);
	claims_listening_socket s;

	EXPECT_FALSE(claims_parse_listener_from_socket_event(&ev, NULL, false, &s));
	ev = event("10.0.0.9", IPPROTO_UDP, DIP_EV_EPHEMERAL);
	EXPECT_TRUE(claims_parse_listener_from_socket_event(&ev, NULL, false, &s))
		<< "it is bound to the address";
	ev = event("0.0.0.0", IPPROTO_UDP);
	EXPECT_TRUE(claims_parse_listener_from_socket_event(&ev, NULL, false, &s))
		<< "it asked for this port";
}

/* ---- a port that another node has leased ---- */

TEST(ClaimsLent, AskedOnceThenAnswered)
{
	claims_lessee_request l = {};

	EXPECT_EQ(EAGAIN, claims_decide_leased_port_access(NULL, OTHER, 0));
	l.lessee = OTHER;
	l.state = LENT_ASKED;
	EXPECT_EQ(EINPROGRESS, claims_decide_leased_port_access(&l, OTHER, 1000000))
		<< "the request has its own timeout";
	EXPECT_EQ(EINPROGRESS, claims_decide_leased_port_access(&l, THIRD, 0)) << "the answer decides";
	claims_lessee_request_record_reply(&l, 0, true, 1000);
	EXPECT_EQ(0, claims_decide_leased_port_access(&l, OTHER, 1000));
	EXPECT_EQ(EAGAIN, claims_decide_leased_port_access(&l, THIRD, 1000))
		<< "it has another lessee by now";
	claims_lessee_request_record_reply(&l, 0, false, 1000);
	EXPECT_EQ(EADDRINUSE, claims_decide_leased_port_access(&l, OTHER, 1000));
	claims_lessee_request_record_reply(&l, -ETIMEDOUT, false, 1000);
	EXPECT_EQ(EINPROGRESS, claims_decide_leased_port_access(&l, OTHER, 1000));
}

TEST(ClaimsLent, AnswerExpires)
{
	for (int status : {0, -ETIMEDOUT}) {
		for (bool given : {false, true}) {
			claims_lessee_request l = {};

			l.lessee = OTHER;
			claims_lessee_request_record_reply(&l, status, given, 1000);
			EXPECT_FALSE(claims_lessee_request_has_expired(&l, l.until_ms));
			EXPECT_TRUE(claims_lessee_request_has_expired(&l, l.until_ms + 1));
			EXPECT_EQ(EAGAIN, claims_decide_leased_port_access(&l, OTHER, l.until_ms + 1));
			EXPECT_LT(l.until_ms, 1000u + 10000)
				<< "after OUTPORTS_GIVEN_MS the lessee reuses the port";
		}
	}
}

/* ---- sockets that share a UDP port (SO_REUSEPORT) ---- */

reuseport_group_decision_input group(reuseport_chooser chooser, size_t n = 4)
{
	reuseport_group_decision_input g = {};

	g.n = n;
	g.app = true;
	g.chooser = chooser;
	g.settled = true;
	return g;
}

claims_group_action chosen(const reuseport_group_decision_input &g)
{
	return claims_decide_reuseport_selector_action(&g);
}

TEST(ClaimsShared, AttachesSelectorForApplications)
{
	reuseport_group_decision_input g = group(REUSEPORT_KERNEL);

	EXPECT_EQ(GROUP_REBUILD, chosen(g));
	g.app = false;
	EXPECT_EQ(GROUP_LEAVE, chosen(g));
	EXPECT_EQ(GROUP_LEAVE, chosen(group(REUSEPORT_KERNEL, 1))) << "there is nothing to choose";
	EXPECT_EQ(GROUP_JOINS, chosen(group(REUSEPORT_OURS)));
}

TEST(ClaimsShared, KeepsApplicationsOwnSelector)
{
	for (bool settled : {false, true}) {
		for (bool came : {false, true}) {
			reuseport_group_decision_input g = group(REUSEPORT_OWN);

			g.settled = settled;
			g.came = came;
			EXPECT_EQ(GROUP_LEAVE, chosen(g));
		}
	}
}

TEST(ClaimsShared, WaitsForApplicationsOwnSelector)
{
	reuseport_group_decision_input g = group(REUSEPORT_KERNEL), ours = group(REUSEPORT_OURS);

	g.settled = ours.settled = false;
	EXPECT_EQ(GROUP_WAITS, chosen(g));
	EXPECT_EQ(GROUP_JOINS, chosen(ours)) << "a joining socket must receive traffic immediately";
}

TEST(ClaimsShared, RebuiltAfterMigration)
{
	reuseport_group_decision_input g = group(REUSEPORT_OURS);

	g.came = true;
	EXPECT_EQ(GROUP_REBUILD, chosen(g));
}

TEST(ClaimsShared, GroupSizeLimit)
{
	for (reuseport_chooser c : {REUSEPORT_KERNEL, REUSEPORT_OURS}) {
		EXPECT_NE(GROUP_TOO_BIG, chosen(group(c, REUSEPORT_MEMBERS)));
		EXPECT_EQ(GROUP_TOO_BIG, chosen(group(c, REUSEPORT_MEMBERS + 1)));
	}
}

TEST(ClaimsShared, ChecksImmediatelyAndAfterSettling)
{
	reuseport_check_schedule s = {};

	EXPECT_FALSE(claims_reuseport_check_is_due(&s, 1000)) << "nothing changed";
	claims_reuseport_note_change(&s, 1000);
	EXPECT_TRUE(claims_reuseport_check_is_due(&s, 1000)) << "a managed group gained or lost a socket";
	EXPECT_GT(s.settled_ms, 1000u);
	claims_reuseport_note_check_done(&s, true);
	EXPECT_FALSE(claims_reuseport_check_is_due(&s, s.settled_ms - 1));
	EXPECT_TRUE(claims_reuseport_check_is_due(&s, s.settled_ms));
	claims_reuseport_note_check_done(&s, false);
	EXPECT_FALSE(claims_reuseport_check_is_due(&s, s.settled_ms));
}

TEST(ClaimsShared, SettlesDespiteContinuousBinds)
{
	reuseport_check_schedule s = {};
	uint64_t now = 1000;

	for (; now < 1000 + 10000; now++) {
		claims_reuseport_note_change(&s, now);
		if (now >= s.settled_ms)
			break;
		claims_reuseport_note_check_done(&s, true);
	}
	EXPECT_LT(now, 1000u + 1000);
	claims_reuseport_note_check_done(&s, false);
	claims_reuseport_note_change(&s, now);
	EXPECT_GT(s.settled_ms, now) << "later binds start a new settling period";
}

} // namespace
