/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests loopback connections whose ends are on different nodes: tracking where each end is, and routing its
 * packets. No real packets are sent.
 */
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <map>
#include <netinet/tcp.h>
#include <set>
#include <string>
#include <sys/mman.h>
#include <unistd.h>

extern "C" {
#include "bpf/loopback/loopback_call.h"
#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/protocol/datagram.h"
#include "userland/streams/loopback/state/end_rules.h"
#include "userland/streams/protocol/packet_frame.h"
#include "userland/streams/loopback/tcp/split.h"
#include "userland/streams/loopback/state/split_list.h"
#include "userland/streams/loopback/link/tunnel.h"
}

static std::set<std::string> taken; /* flows diverted from lo */

extern "C" int loopback_take(const loopback_pair *p, bool on)
{
	std::string key((const char *)p, sizeof(*p));

	if (on)
		taken.insert(key);
	else
		taken.erase(key);
	return 0;
}

extern "C" int loopback_room(size_t)
{
	return 0;
}

/* Mock state: the tc program's entry for each direction, and the kernel tunnel to each node. */
static std::map<std::string, struct loopback_way> ways;
static std::map<std::string, tunnel_way> tunnels;

extern "C" bool loopback_way(const loopback_pair *p, struct loopback_way *out)
{
	const std::string key((const char *)p, sizeof(*p));

	if (!taken.count(key))
		return false;
	*out = ways[key];
	return true;
}

extern "C" int loopback_carry(const loopback_pair *p, uint32_t interface, uint32_t room)
{
	const std::string key((const char *)p, sizeof(*p));

	ways[key].interface = interface;
	ways[key].room = room;
	return 0;
}

extern "C" int loopback_renew(const loopback_pair *p, uint32_t interface, uint32_t room)
{
	return loopback_take(p, true) ?: loopback_carry(p, interface, room);
}

extern "C" void tunnel_calls_pause()
{
}

extern "C" tunnel_way tunnel_to(const char *node)
{
	return tunnels[node];
}

static loopback_pair pair_of(const char *own, const char *other)
{
	json_t *entry = json_pack("{ss ss}", "own", own, "other", other);
	loopback_pair p;

	EXPECT_EQ(split_list_pair(entry, &p), 0) << own << " " << other;
	json_decref(entry);
	return p;
}

/* ---- packets ---- */

static packet packet_of(const char *from, const char *to, uint8_t flags, uint32_t seq, uint32_t ack)
{
	packet p = {};

	p.pair = pair_of(from, to);
	p.flags = flags;
	p.seq = seq;
	p.ack = ack;
	return p;
}

TEST(Packet, RoundTrip)
{
	for (const char *addr : {"127.0.0.1", "[::1]"}) {
		const std::string own = addr + std::string(":40000"), other = addr + std::string(":5432");
		const packet p = packet_of(own.c_str(), other.c_str(), TH_ACK | TH_PUSH, 1, 2);
		char data[PACKET_SHORT];
		size_t len = packet_write(&p, data);
		packet is;

		ASSERT_LE(len, sizeof(data));
		ASSERT_EQ(packet_read(data, len, &is), 0) << addr;
		EXPECT_EQ(is.seq, 1U);
		EXPECT_EQ(is.next, 1U);
		EXPECT_EQ(is.ack, 2U);
		EXPECT_EQ(is.flags, TH_ACK | TH_PUSH);
		EXPECT_EQ(memcmp(&is.pair, &p.pair, sizeof(p.pair)), 0);
		for (size_t n = 0; n < len; n++)
			EXPECT_EQ(packet_read(data, n, &is), -EPROTO) << n << " bytes of " << len;
	}
}

TEST(Packet, ResetUsesExpectedSequenceNumber)
{
	const packet p = packet_of("127.0.0.1:1", "127.0.0.1:2", TH_ACK, 100, 200), r = packet_reset(&p);

	EXPECT_EQ(r.seq, 200U);
	EXPECT_EQ(r.flags, TH_RST);
	EXPECT_EQ(memcmp(&r.pair.from, &p.pair.to, sizeof(r.pair.from)), 0);
	EXPECT_EQ(memcmp(&r.pair.to, &p.pair.from, sizeof(r.pair.to)), 0);
}

/* A SYN carries no ACK, so the reset must acknowledge the sequence number of the SYN. */
TEST(Packet, ResetOfSynAcknowledgesIt)
{
	const packet p = packet_of("127.0.0.1:1", "127.0.0.1:2", TH_SYN, 100, 0);
	char data[PACKET_SHORT];
	packet is, r;

	ASSERT_EQ(packet_read(data, packet_write(&p, data), &is), 0);
	r = packet_reset(&is);
	EXPECT_EQ(r.ack, 101U);
	EXPECT_EQ(r.flags, TH_RST | TH_ACK);
}

/* ---- datagrams ---- */

/* Writes a UDP datagram with the headers that the kernel would add. */
static size_t write_datagram(const loopback_pair &p, char *out)
{
	const uint16_t udp[] = {p.from.port, p.to.port, htons(12), 0, 0x6161, 0x6161};
	size_t at = packet_write_head(&p, IPPROTO_UDP, sizeof(udp), 6, out);

	memcpy(out + at, udp, sizeof(udp));
	return at + sizeof(udp);
}

TEST(Datagram, ParsedAndRefusedToSender)
{
	for (bool four : {true, false}) {
		char text[256] = {}, answer[DATAGRAM_REFUSAL];
		loopback_pair p = {};
		datagram d;

		p.from.addr[15] = p.to.addr[15] = 1;
		if (four)
			p.from.addr[10] = p.from.addr[11] = p.to.addr[10] = p.to.addr[11] = 0xff;
		p.from.addr[12] = p.to.addr[12] = four ? 127 : 0;
		p.from.port = htons(40000);
		p.to.port = htons(5353);
		size_t len = write_datagram(p, text);

		ASSERT_EQ(datagram_read(text, len, &d), 0);
		EXPECT_FALSE(d.refusal);
		EXPECT_EQ(memcmp(&d.pair, &p, sizeof(p)), 0);
		for (size_t n = 0; n < len; n++)
			EXPECT_EQ(datagram_read(text, n, &d), -EPROTO) << n << " bytes of " << len;

		size_t short_len = datagram_refuse(text, len, answer);
		ASSERT_LE(short_len, sizeof(answer));
		ASSERT_EQ(datagram_read(answer, short_len, &d), 0);
		EXPECT_TRUE(d.refusal);
		EXPECT_EQ(memcmp(&d.pair.from, &p.to, sizeof(p.to)), 0);
		EXPECT_EQ(memcmp(&d.pair.to, &p.from, sizeof(p.to)), 0);
	}
}

TEST(Localhost, ProgramsOfOneNodeMeetOnlyWithTheSameHomeOrAtPerNodePorts)
{
	const __u32 first = 1 | 1 << LOOPBACK_SLOT_SHIFT, second = 1 | 2 << LOOPBACK_SLOT_SHIFT;
	const loopback_listener none = {}, ours = {true, false, 0}, guest = {true, false, first},
				open = {true, true, first};

	EXPECT_TRUE(loopback_connect_is_local(second, false, guest));
	EXPECT_FALSE(loopback_connect_is_local(first, false, ours));
	EXPECT_TRUE(loopback_connect_is_local(first, true, ours));
	EXPECT_FALSE(loopback_connect_is_local(first, true, none)) << "the home may have the service";
	EXPECT_FALSE(loopback_connect_is_local(2, true, guest));
	EXPECT_FALSE(loopback_connect_is_local(0, false, guest));
	EXPECT_TRUE(loopback_connect_is_local(0, false, open));
	EXPECT_FALSE(loopback_connect_is_local(2, false, open));

	EXPECT_TRUE(loopback_datagram_is_local(second, false, false, guest));
	EXPECT_FALSE(loopback_datagram_is_local(0, false, false, open));
	EXPECT_FALSE(loopback_datagram_is_local(first, false, false, ours));
	EXPECT_TRUE(loopback_datagram_is_local(first, false, true, ours));
	EXPECT_TRUE(loopback_datagram_is_local(0, true, false, guest)) << "the reply of a per-node service";
	EXPECT_FALSE(loopback_datagram_is_local(2, true, false, guest));
}

/* ---- frames ---- */

TEST(PacketFrame, RoundTrip)
{
	packet_frame f = {3, "n1", "home", "packet", 6}, is;
	char text[PACKET_FRAME_MAX];
	size_t len = packet_frame_write(text, &f);

	for (size_t n = 0; n < len; n++)
		EXPECT_EQ(packet_frame_read(text, n, &is), 0) << n << " bytes of " << len;
	ASSERT_EQ(packet_frame_read(text, len + 1, &is), (int)len);
	EXPECT_STREQ(is.origin, "n1");
	EXPECT_STREQ(is.home, "home");
	EXPECT_EQ(is.hops, 3);
	EXPECT_EQ(std::string(is.data, is.len), "packet");
}

TEST(PacketFrame, RejectsInvalidLengths)
{
	char text[256] = {};
	packet_frame f;

	EXPECT_EQ(packet_frame_read(text, sizeof(text), &f), -EPROTO); /* shorter than the header */
	text[3] = 10;
	text[5] = 9; /* an origin name longer than the frame */
	EXPECT_EQ(packet_frame_read(text, sizeof(text), &f), -EPROTO);
	text[3] = 100;
	text[5] = STREAMS_NODE_MAX;
	EXPECT_EQ(packet_frame_read(text, sizeof(text), &f), -EPROTO);
	text[1] = 2;
	EXPECT_EQ(packet_frame_read(text, sizeof(text), &f), -EPROTO);
}

/* ---- endpoint locations ---- */

static end_place after(end_place p, std::initializer_list<streams_op> ops)
{
	for (streams_op op : ops)
		p = end_after(p, op);
	return p;
}

TEST(End, FollowsItsApplication)
{
	EXPECT_EQ(after(END_FROZEN, {STREAMS_STAYS}), END_HERE);
	EXPECT_EQ(after(END_FROZEN, {STREAMS_WENT}), END_ELSEWHERE);
	EXPECT_EQ(after(END_COMES, {STREAMS_RUNS}), END_HERE);
	EXPECT_EQ(after(END_COMES, {STREAMS_UNDONE}), END_ELSEWHERE);
}

TEST(End, IgnoresIrrelevantOperations)
{
	EXPECT_EQ(after(END_HERE, {STREAMS_WENT, STREAMS_UNDONE, STREAMS_STAYS, STREAMS_RUNS}), END_HERE);
	EXPECT_EQ(after(END_ELSEWHERE, {STREAMS_RUNS, STREAMS_STAYS, STREAMS_UNDONE}), END_ELSEWHERE);
	EXPECT_EQ(after(END_FROZEN, {STREAMS_RUNS, STREAMS_UNDONE}), END_FROZEN);
	EXPECT_EQ(after(END_COMES, {STREAMS_STAYS, STREAMS_WENT}), END_COMES);
}

TEST(End, PacketsGoWhereTheReceiverIs)
{
	for (bool by_lo : {false, true}) {
		EXPECT_EQ(packet_way(END_HERE, END_HERE, by_lo), WAY_HERE);
		EXPECT_EQ(packet_way(END_HERE, END_ELSEWHERE, by_lo), WAY_THERE);
		EXPECT_EQ(packet_way(END_HERE, END_FROZEN, by_lo), WAY_WAITS);
		EXPECT_EQ(packet_way(END_HERE, END_COMES, by_lo), WAY_WAITS);
		EXPECT_EQ(packet_way(END_HERE, END_GONE, by_lo), WAY_REFUSED);
	}
}

/*
 * The kernel keeps sending for a frozen socket. These packets are valid only if the application ends up
 * running on this node.
 */
TEST(End, PacketsFromMigratingEndAreQueued)
{
	for (end_place p : {END_FROZEN, END_COMES})
		EXPECT_EQ(packet_way(p, END_ELSEWHERE, true), WAY_WAITS);
	EXPECT_EQ(packet_way(END_ELSEWHERE, END_HERE, true), WAY_NOWHERE);
	EXPECT_EQ(packet_way(END_ELSEWHERE, END_HERE, false), WAY_HERE);
}

/* The client must not complete a handshake with one node while its repeated SYN goes to another. */
TEST(End, LateRepliesAreDroppedDuringALookup)
{
	EXPECT_EQ(packet_way(END_SOUGHT, END_HERE, false), WAY_NOWHERE);
	EXPECT_EQ(packet_way(END_HERE, END_SOUGHT, true), WAY_WAITS);
}

/* ---- the table of split connections ---- */

struct SplitConnection : testing::Test {
	loopback_pair forth = pair_of("127.0.0.1:40000", "127.0.0.1:5432"), back = {forth.to, forth.from};
	end *own = nullptr, *other = nullptr;
	split_conn *c = split_get(&forth, &own, &other);

	~SplitConnection()
	{
		if (split_find(&forth, &own, &other))
			split_forget(c);
		EXPECT_EQ(split_count(), 0U);
		EXPECT_EQ(split_taken(), 0U);
		EXPECT_TRUE(taken.empty());
	}
};

TEST_F(SplitConnection, OneEntryForBothDirections)
{
	end *a, *b;

	EXPECT_EQ(split_get(&back, &a, &b), c);
	EXPECT_EQ(a, other);
	EXPECT_EQ(b, own);
	EXPECT_EQ(split_count(), 1U);
}

TEST_F(SplitConnection, DivertedFromLoWhileEndsAreApart)
{
	other->place = END_HERE;
	own->place = END_FROZEN;
	EXPECT_EQ(split_settle(c), 0);
	EXPECT_EQ(taken.size(), 2U);
	EXPECT_EQ(split_taken(), 1U);
	own->place = END_ELSEWHERE;
	strcpy(own->node, "n2");
	split_settle(c);
	EXPECT_EQ(taken.size(), 2U);
	other->place = END_ELSEWHERE;
	split_settle(c); /* No end is local, but other nodes may still look one up. */
	EXPECT_EQ(taken.size(), 0U);
	EXPECT_EQ(split_count(), 1U);
	EXPECT_EQ(split_taken(), 0U);
	own->place = other->place = END_HERE;
	split_settle(c);
	EXPECT_EQ(split_count(), 0U);
}

/* The kernel tunnel is used only from a local end that is not migrating to an end on a reachable node. */
TEST_F(SplitConnection, UsesKernelTunnelUnlessMigrating)
{
	const auto by = [](const loopback_pair &p) {
		struct loopback_way way = {};
		loopback_way(&p, &way);
		return way.interface;
	};

	tunnels["n2"] = {7, 1400};
	own->place = END_HERE;
	strcpy(other->node, "n2");
	split_settle(c);
	EXPECT_EQ(by(forth), 7U);
	EXPECT_EQ(by(back), 0U);
	EXPECT_TRUE(redirect_count(c).is);
	for (end_place moves : {END_FROZEN, END_COMES, END_GONE}) {
		own->place = moves;
		split_settle(c);
		EXPECT_EQ(by(forth), 0U) << moves;
		own->place = END_HERE;
		split_settle(c);
		EXPECT_EQ(by(forth), 7U);
	}
	strcpy(other->node, "n3");
	split_settle(c);
	EXPECT_EQ(by(forth), 0U) << "there is no tunnel to n3";
	tunnels["n3"] = {8, 1300};
	redirect_way_changed("n3");
	EXPECT_EQ(by(forth), 8U);
	other->place = END_SOUGHT;
	split_settle(c);
	EXPECT_EQ(by(forth), 0U) << "the location of the other end is unknown";
	ways.clear();
	tunnels.clear();
}

TEST_F(SplitConnection, CountsTunneledBytesOnce)
{
	const std::string key((const char *)&forth, sizeof(forth));

	own->place = END_HERE;
	strcpy(other->node, "n2");
	split_settle(c);
	EXPECT_FALSE(redirect_heard(c));
	ways[key].sent = 10;
	ways[key].received = 20;
	ways[key].came = 1;
	EXPECT_TRUE(redirect_heard(c));
	EXPECT_FALSE(redirect_heard(c));
	EXPECT_EQ(redirect_count(c).from, 10U);
	EXPECT_EQ(redirect_count(c).to, 20U);
	own->place = END_ELSEWHERE;
	strcpy(own->node, "n3");
	split_settle(c);
	EXPECT_EQ(own->sent, 10U);
	EXPECT_EQ(other->sent, 20U);
	EXPECT_EQ(redirect_count(c).from, 0U);
	ways.clear();
}

static std::string came;

static void note(const packet_frame *f, bool by_lo)
{
	came += std::string(f->data, f->len) + (by_lo ? "." : " ");
}

TEST_F(SplitConnection, QueueIsOrderedAndBounded)
{
	packet_frame f = {0, "n2", "", "a", 1};

	split_keep(c, &f, false);
	f.data = "b";
	split_keep(c, &f, true);
	split_release(c, note);
	EXPECT_EQ(came, "a b.");
	for (int i = 0; i < 2 * PACKET_QUEUE_MAX; i++)
		split_keep(c, &f, false);
	came.clear();
	split_release(c, note);
	EXPECT_EQ(came.size(), 2U * PACKET_QUEUE_MAX);
	came.clear();
	split_release(c, note);
	EXPECT_EQ(came, "");
}

/* ---- the JSON list of connections ---- */

TEST(SplitConnectionList, ParsesSupervisorAddressFormat)
{
	loopback_pair p = pair_of("[::1]:1", "[::ffff:127.0.0.1]:65535"),
		      four = pair_of("127.0.0.1:65535", "127.0.0.1:1");

	EXPECT_EQ(p.from.addr[15], 1);
	EXPECT_EQ(memcmp(&p.to, &four.from, sizeof(p.to)), 0); /* an IPv4-mapped IPv6 socket */
	for (const char *bad : {"", "127.0.0.1", "127.0.0.1:0", "127.0.0.1:65536", "127.0.0.1:1x", "[::1]",
				"::1:5", "localhost:1"}) {
		json_t *entry = json_pack("{ss ss}", "own", "127.0.0.1:1", "other", bad);

		EXPECT_EQ(split_list_pair(entry, &p), -EINVAL) << bad;
		json_decref(entry);
	}
}

TEST(SplitConnectionList, LengthIsBounded)
{
	json_t *list = json_array(), *is;
	int file = memfd_create("list", MFD_CLOEXEC), err;

	for (int i = 0; i < 4096; i++)
		json_array_append_new(list, json_pack("{ss ss}", "own", "127.0.0.1:40000", "other",
						      "127.0.0.1:5432"));
	ASSERT_EQ(split_list_write(file, list), 0);
	is = split_list_read(file, &err);
	EXPECT_EQ(json_array_size(is), 4096U);
	json_decref(is);
	json_array_append(list, json_array_get(list, 0));
	ASSERT_EQ(split_list_write(file, list), 0);
	EXPECT_EQ(split_list_read(file, &err), nullptr);
	EXPECT_EQ(err, -E2BIG);
	json_decref(list);
	close(file);
}
