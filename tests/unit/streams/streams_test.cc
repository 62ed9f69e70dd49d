/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the I/O-free logic of connections that follow a migrating application: framing, data in flight, the
 * saved state for the target node, and the states of proxy endpoints.
 */
#include <deque>
#include <gtest/gtest.h>
#include <random>
#include <string>
#include <variant>
#include <vector>

extern "C" {
#include "userland/streams/protocol/frame.h"
#include "userland/streams/unix/io/endpoint_rules.h"
#include "userland/streams/protocol/map.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/protocol/saved_state.h"
}

/* ---- frames ---- */

TEST(Frame, RoundTrip)
{
	const frame data = {FRAME_DATA_IS, 7, 0, "bytes", 5},
		    have = {FRAME_START, ~0ULL, 1ULL << 40, nullptr, 0};
	char text[2 * (FRAME_HEAD + 8)];
	size_t first = frame_write(text, &data), all = first + frame_write(text + first, &have);
	frame f;

	for (size_t n = 0; n < first; n++)
		EXPECT_EQ(frame_read(text, n, &f), 0) << n << " bytes of " << first;
	ASSERT_EQ(frame_read(text, all, &f), (int)first);
	EXPECT_EQ(std::string(f.data, f.len), "bytes");
	EXPECT_EQ(f.number, 7U);
	ASSERT_EQ(frame_read(text + first, all - first, &f), (int)(all - first));
	EXPECT_EQ(f.kind, FRAME_START);
	EXPECT_EQ(f.number, ~0ULL);
	EXPECT_EQ(f.value, 1ULL << 40);
}

TEST(Frame, InvalidLengthsAreRejected)
{
	char text[FRAME_HEAD + 8] = {};
	frame f;

	EXPECT_EQ(frame_read(text, sizeof(text), &f), -EPROTO);
	memset(text, 0xff, 4);
	EXPECT_EQ(frame_read(text, sizeof(text), &f), -EPROTO);
}

/* ---- authors ---- */

TEST(Authors, EachByteKeepsItsAuthor)
{
	bytes list = {};
	user newest = {1, 1};
	size_t len = 100;

	authors_change(&list, &newest, 10, {2, 2});
	authors_change(&list, &newest, 10, {3, 3}); /* the second user has written nothing */
	authors_change(&list, &newest, 15, {3, 3});
	authors_change(&list, &newest, 20, {4, 4});
	EXPECT_EQ(authors_find(&list, newest, 10, &len).uid, 3U);
	EXPECT_EQ(len, 10U);
	EXPECT_EQ(authors_find(&list, newest, 9, &len).uid, 1U);
	EXPECT_EQ(len, 1U);
	EXPECT_EQ(authors_find(&list, newest, 20, &len).uid, 4U);
	authors_drop(&list, 19);
	EXPECT_EQ(authors_find(&list, newest, 19, &len).uid, 3U);
	authors_drop(&list, 20);
	EXPECT_EQ(list.len, 0U);
}

/* ---- saved connection state ---- */

TEST(SavedState, RoundTripsAndRejectsTruncation)
{
	saved_state p = {}, is;
	bytes text = {};

	p.id = 2;
	p.epoch = 3;
	p.in_author = {4, 5};
	p.peer_party.name.len = 1;
	bytes_add(&p.own_party.groups, "abcd", 4);
	strcpy(p.peer, "db");
	p.in.base = 10;
	bytes_add(&p.unread, "read me", 7);
	bytes_add(&p.in.waits, "later", 5);
	bytes_add(&p.out.kept, "sent", 4);
	strcpy(p.node, "n1");
	p.in.end = p.out.end = true;
	ASSERT_EQ(saved_state_write(&text, &p), 0);
	for (size_t n = 0; n < text.len; n++) {
		EXPECT_EQ(saved_state_read(text.data, n, &is), -EPROTO);
		saved_state_free(&is);
	}
	ASSERT_EQ(saved_state_read(text.data, text.len, &is), 0);
	EXPECT_EQ(std::string(is.unread.data, is.unread.len), "read me");
	EXPECT_EQ(std::string(is.in.waits.data, is.in.waits.len), "later");
	EXPECT_EQ(std::string(is.out.kept.data, is.out.kept.len), "sent");
	EXPECT_TRUE(is.in.end && is.out.end && !is.in.end_gone && !is.out.closed);
	EXPECT_STREQ(is.node, "n1");
	EXPECT_STREQ(is.peer, "db");
	EXPECT_TRUE(is.peer_party.name.len == 1 && is.own_party.groups.len == 4);
	EXPECT_TRUE(is.id == 2 && is.epoch == 3 && is.in_author.gid == 5 && is.in.read == 3);
	saved_state_free(&is);
	saved_state_free(&p);
	bytes_free(&text);
}

/* The magic, four numbers, a node, seven 32-bit fields with the length of the unread data as the fourth, and padding. */
TEST(SavedState, ThatOfAnOldCheckpointKeepsItsData)
{
	std::string text = "SSISTRM1" + std::string(32 + STREAMS_NODE_MAX + 32, '\0') + "abc";
	saved_state is;

	text[8 + 23] = text[8 + 32 + STREAMS_NODE_MAX + 15] = 3;
	text.replace(8 + 32, 2, "n1");
	ASSERT_EQ(saved_state_read(text.data(), text.size(), &is), 0);
	EXPECT_EQ(std::string(is.unread.data, is.unread.len), "abc");
	EXPECT_STREQ(is.node, "") << "its peer must not be sought";
	saved_state_free(&is);
}

TEST(SavedState, APipeFlowsOneWay)
{
	saved_state p = {}, is;
	bytes text = {};

	p.pipe = PIPE_READ;
	p.out.closed = true;
	ASSERT_EQ(saved_state_write(&text, &p), 0);
	ASSERT_EQ(saved_state_read(text.data, text.len, &is), 0);
	EXPECT_EQ(is.pipe, PIPE_READ);
	EXPECT_TRUE(is.out.closed && !is.in.closed);
	bytes_free(&text);
	p.pipe = PIPE_WRITTEN; /* invalid: the only open direction is closed */
	ASSERT_EQ(saved_state_write(&text, &p), 0);
	EXPECT_EQ(saved_state_read(text.data, text.len, &is), -EPROTO);
	bytes_free(&text);
}

/* ---- one direction of a connection, with a failing transport and a migrating reader ---- */

class Way {
	flow_out out = {};
	flow_in in = {};
	flow_in back = {};   /* unused reverse direction on the writer's node */
	flow_out forth = {}; /* unused reverse direction on the reader's node */
	std::deque<std::variant<std::string, uint64_t>>
		there; /* data in flight or its position; "" marks EOF */
	std::deque<uint64_t> taken;
	uint8_t next_in = 0, next_out = 0;

      public:
	size_t wrote = 0, read = 0;
	bool ended = false;

	~Way()
	{
		bytes_free(&out.kept);
		bytes_free(&in.waits);
	}
	void write(size_t n)
	{
		std::string s;

		for (n = std::min(n, flow_out_room(&out)); s.size() < n;)
			s += (char)next_in++;
		flow_out_add(&out, s.data(), s.size());
		wrote += s.size();
	}
	void end()
	{
		out.end = true;
	}
	void send(size_t max)
	{
		const char *data;
		uint64_t upto, from;

		if (flow_out_next_start(&out, &from))
			there.emplace_back(from);
		if (size_t n = flow_out_next(&out, &data, max))
			there.emplace_back(std::string(data, n));
		if (flow_out_ends(&out))
			there.emplace_back(std::string());
		if (flow_in_next_ack(&in, &upto))
			taken.push_back(upto);
	}
	void arrive()
	{
		for (; !there.empty() && there.front().index(); there.pop_front())
			ASSERT_TRUE(flow_in_resume(&in, std::get<uint64_t>(there.front())));
		if (!there.empty()) {
			const std::string s = std::get<std::string>(there.front());

			there.pop_front();
			if (s.empty())
				flow_in_end(&in);
			ASSERT_EQ(flow_in_add(&in, s.data(), s.size()), 0);
		}
		if (!taken.empty()) {
			ASSERT_EQ(flow_out_acked(&out, taken.front()), 0);
			taken.pop_front();
		}
	}
	void take(size_t n)
	{
		n = std::min(n, in.waits.len);
		size_t right = 0;

		while (right < n && (uint8_t)in.waits.data[right] == next_out) {
			next_out++;
			right++;
		}
		ASSERT_EQ(right, n) << "after byte " << read + right;
		read += n;
		flow_in_delivered(&in, n);
		in.read = in.base;
		if (flow_in_ends(&in))
			ended = in.end_gone = true;
	}
	void breaks()
	{
		there.clear();
		taken.clear();
		flow_reset_carrier(&out, &back);
		flow_reset_carrier(&forth, &in);
		/* The greeting may be old, so the sender repeats all that is not acknowledged. */
		ASSERT_EQ(flow_out_resume(&out, out.end_taken ? flow_in_have(&in) : out.base), 0);
		ASSERT_TRUE(flow_in_resume(&in, out.base));
	}
	void moves()
	{
		saved_state p = {}, is;
		bytes text = {};

		p.in = in;
		ASSERT_EQ(saved_state_write(&text, &p), 0);
		ASSERT_EQ(saved_state_read(text.data, text.len, &is), 0);
		bytes_free(&in.waits);
		in = is.in;
		bytes_free(&text);
		breaks();
	}
	bool over() const
	{
		return ended && flow_out_over(&out) && flow_in_over(&in);
	}
};

TEST(Flow, NothingIsLostOrDuplicated)
{
	for (unsigned int seed = 0; seed < 60; seed++) {
		std::mt19937 random(seed);
		Way w;

		for (int i = 0; i < 600 && !HasFatalFailure(); i++)
			switch (random() % 12) {
			case 0:
				random() % 4 ? w.breaks() : w.moves();
				break;
			case 1:
			case 2:
			case 3:
				w.write(random() % 40000);
				break;
			case 4:
			case 5:
				w.take(random() % 50000);
				break;
			case 6:
			case 7:
			case 8:
				w.arrive();
				break;
			default:
				w.send(random() % FRAME_DATA + 1);
			}
		w.end();
		for (int i = 0; i < 2000 && !w.over() && !HasFatalFailure(); i++) {
			w.send(FRAME_DATA);
			w.arrive();
			w.take(FLOW_WINDOW);
		}
		ASSERT_TRUE(w.over()) << "seed " << seed;
		ASSERT_EQ(w.read, w.wrote);
	}
}

TEST(Flow, AReaderThatDoesNotReadStopsTheWriter)
{
	Way w;

	for (int i = 0; i < 1000; i++) {
		w.write(10000);
		w.send(FRAME_DATA);
		w.arrive();
		if (i % 100 == 0)
			w.moves();
	}
	EXPECT_EQ(w.wrote, (size_t)FLOW_WINDOW);
}

TEST(Flow, DataIsDiscardedAfterReaderCloses)
{
	flow_out o = {};
	const char *data;

	flow_out_add(&o, "lost", 4);
	flow_out_close(&o);
	EXPECT_EQ(flow_out_room(&o), 0U);
	EXPECT_EQ(flow_out_next(&o, &data, 9), 0U);
	EXPECT_TRUE(flow_out_over(&o));
}

/* ---- messages ---- */

TEST(Messages, KeepTheirLengths)
{
	bytes b = {};

	messages_add(&b, "one", 3);
	messages_add(&b, nullptr, 0);
	EXPECT_EQ(messages_first(b.data, 3), 0U);
	EXPECT_EQ(messages_first(b.data, MESSAGE_HEAD), MESSAGE_HEAD + 3U);
	bytes_drop(&b, MESSAGE_HEAD + 3);
	EXPECT_EQ(messages_first(b.data, b.len), (size_t)MESSAGE_HEAD);
	bytes_free(&b);
}

/*
 * A message larger than the window must arrive in full, because the receiver cannot consume part of it.
 * Later messages wait.
 */
TEST(Messages, MaximumSizeMessageIsDelivered)
{
	const std::string large(MESSAGE_MAX, 'x');
	flow_out o = {};
	flow_in i = {};
	const char *data;
	uint64_t upto;

	o.messages = i.messages = true;
	messages_add(&o.kept, "small", 5);
	messages_add(&o.kept, large.data(), large.size());
	messages_add(&o.kept, "next", 4);
	for (int n = 0; n < 3; n++) {
		while (size_t len = flow_out_next(&o, &data, FRAME_DATA))
			ASSERT_EQ(flow_in_add(&i, data, len), 0);
		size_t whole = messages_first(i.waits.data, i.waits.len);
		ASSERT_LE(whole, i.waits.len) << "message " << n;
		flow_in_delivered(&i, whole);
		i.read = i.base;
		ASSERT_TRUE(flow_in_next_ack(&i, &upto)) << "the remaining data needs this acknowledgement";
		ASSERT_EQ(flow_out_acked(&o, upto), 0);
	}
	EXPECT_EQ(o.kept.len + i.waits.len, 0U);
}

/* ---- proxy endpoint states ---- */

static endpoint_state after(endpoint_state s, std::initializer_list<streams_op> ops)
{
	for (streams_op op : ops)
		s = endpoint_after(s, op);
	return s;
}

TEST(Endpoint, StatesWhenApplicationLeavesAndReturns)
{
	EXPECT_EQ(after(ENDPOINT_TAKEN, {STREAMS_STAYS}), ENDPOINT_OVER);
	EXPECT_EQ(after(ENDPOINT_TAKEN, {STREAMS_WENT, STREAMS_WENT, STREAMS_RUNS}), ENDPOINT_FLOWS);
	EXPECT_EQ(after(ENDPOINT_LENT, {STREAMS_UNDONE}), ENDPOINT_FLOWS);
	EXPECT_EQ(after(ENDPOINT_LENT, {STREAMS_RUNS}), ENDPOINT_OVER);
}

TEST(Endpoint, StatesWhileApplicationRunsOnThisNode)
{
	EXPECT_EQ(after(ENDPOINT_MADE, {STREAMS_UNDONE}), ENDPOINT_OVER);
	EXPECT_EQ(after(ENDPOINT_MADE, {STREAMS_RUNS, STREAMS_STAYS}), ENDPOINT_FLOWS);
	EXPECT_EQ(after(ENDPOINT_STILL, {STREAMS_STAYS}), ENDPOINT_FLOWS);
	EXPECT_EQ(after(ENDPOINT_STILL, {STREAMS_WENT}), ENDPOINT_OVER);
	for (int s = 0; s <= ENDPOINT_OVER; s++)
		EXPECT_EQ(endpoint_flows((endpoint_state)s), s == ENDPOINT_FLOWS);
	EXPECT_TRUE(endpoint_undecided(ENDPOINT_TAKEN) && endpoint_undecided(ENDPOINT_MADE) &&
		    !endpoint_undecided(ENDPOINT_FLOWS));
}

/* ---- hash table ---- */

TEST(Map, AddRemoveAndFind)
{
	constexpr uint64_t n = 5000;
	std::vector<map_entry> all(2 * n);
	map m = {};
	int same = 0;

	for (size_t i = 0; i < all.size(); i++) {
		all[i].of = &all[i];
		map_add(&m, &all[i], i % n << 40);
	}
	for (size_t i = 0; i < n; i += 2)
		map_remove(&m, &all[i]);
	EXPECT_EQ(m.n, 2 * n - n / 2);
	EXPECT_EQ(map_find(&m, 0), &all[n]);
	EXPECT_EQ(map_next(&all[n]), nullptr);
	for (map_entry *e = map_find(&m, 1ULL << 40); e; e = map_next(e), same++)
		EXPECT_TRUE(e == &all[1] || e == &all[n + 1]);
	EXPECT_EQ(same, 2);
	EXPECT_EQ(map_find(&m, 1), nullptr);
	free(m.at);
}
